// @module-tag nightly
// @module-tag further-case

import { expect, test } from 'vitest';
import { binariesFor } from '../kit/binaries.ts';
import { PromotePair } from '../kit/promote-pair.ts';
import { ReplicaPair } from '../kit/replica-pair.ts';
import { succeed as operate } from '../replica/kit/operator.ts';
import { configFile, run, succeed, untilRecorded, write } from './commands.ts';

const programs = await binariesFor('3.6');

async function expectAdvice(config: string, revision: number): Promise<void> {
  const { code, stdout, stderr } = await run('undo', config);
  expect([code, stdout]).toEqual([2, expect.stringContaining(`revision ${revision} `)]);
  expect(stderr).toMatch(/is in a rehearsal. To end it, run `etcd-syncer rehearse --end/);
  expect(await succeed('undo', config, `--revisions=${revision}`)).toMatch(
    /Warning: the standby is in a rehearsal.*rehearse --end/,
  );
}

test("during a mirror's rehearsal, undo names the command that ends it", async () => {
  const syncerArgs = ['--history-retention=1h'];
  await using promotable = await PromotePair.start({
    source: programs,
    destination: programs,
    syncerArgs,
  });
  const { source, destination, syncer } = promotable.pair;
  syncer.start();
  const revision = await write(source, 'put', '/a', 'good');
  await untilRecorded(syncer);
  expect((await promotable.promote(['--rehearsal', '--yes'])).code).toBe(0);
  const config = configFile(syncer.dataDir, {
    'source-endpoints': source.endpoints,
    'dest-endpoints': destination.endpoints,
  });
  await expectAdvice(config, revision);
});

test("during a replica's rehearsal, undo names the command that ends it", async () => {
  await using pair = await ReplicaPair.start({ programs });
  const { source, syncer } = pair;
  syncer.start(['--history-retention=1h']);
  const revision = await write(source, 'put', '/a', 'good');
  await untilRecorded(syncer);
  await operate(pair, 'promote', '--rehearsal', '--yes');
  const config = configFile(syncer.dataDir, {
    mode: 'replica',
    'source-endpoints': source.endpoints,
    'dest-endpoints': pair.members.map(({ clientUrl }) => clientUrl),
  });
  await expectAdvice(config, revision);
});
