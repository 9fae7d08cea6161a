// @module-tag ci
// @module-tag data-safety

import { join } from 'node:path';
import { expect, test } from 'vitest';
import { binariesFor } from '../kit/binaries.ts';
import type { EtcdCluster } from '../kit/cluster.ts';
import { Program } from '../kit/program.ts';
import { PromotePair } from '../kit/promote-pair.ts';
import { ReplicaPair } from '../kit/replica-pair.ts';
import { succeed as operate } from '../replica/kit/operator.ts';
import { startPair } from '../replication/rehearsal-kit.ts';
import { configFile, fail, skip, succeed, untilRecorded, write } from './commands.ts';

const programs = await binariesFor('3.6');

async function keysOf(cluster: EtcdCluster): Promise<string[]> {
  return (await cluster.etcdctl(['get', '/', '--prefix'])).split('\n').filter(Boolean);
}

test("after a failover, undo finds the promoted mirror and its keys' names", async () => {
  const mapping = { prefix: '/app/', 'dest-prefix': '/a/', 'exclude-prefix': '/app/secret' };
  const flags = Object.entries(mapping).map(([name, value]) => `--${name}=${value}`);
  await using promotable = await PromotePair.start({
    source: programs,
    destination: programs,
    syncerArgs: ['--history-retention=1h', ...flags],
  });
  const { source, destination, syncer } = promotable.pair;
  syncer.start();
  await untilRecorded(syncer);
  for (const key of ['/app/x', '/app/y', '/app/secret', '/private'])
    await write(source, 'put', key, 'good');
  const overwritten = await write(source, 'put', '/app/y', 'bad');
  const deleted = await write(source, 'del', '--prefix', '/');
  await untilRecorded(syncer);
  const config = configFile(syncer.dataDir, {
    'source-endpoints': source.endpoints,
    'dest-endpoints': destination.endpoints,
    ...mapping,
  });
  const standby = `--endpoints=${destination.endpoints}`;
  const undo = ['undo', `--revisions=${deleted}`];
  expect(await succeed(...undo, config)).toMatch(/the primary, at.*4 to restore/s);
  expect(await fail(...undo, config, standby)).toContain('is a standby');
  const workDir = `--work-dir=${join(syncer.dataDir, '..')}`;
  const atStandby = ['undo', '--from-cluster', standby, workDir, '--deletes', '--prefix=/a/'];
  expect(await fail(...atStandby)).toContain('which is a standby');
  await write(destination, 'put', '/tenant', 'good');
  await write(destination, 'del', '/tenant');
  expect(await succeed(...atStandby.slice(0, -1), '--key=/tenant')).toContain('1 to restore');

  expect((await promotable.promote(flags)).code).toBe(0);
  expect(await succeed(...undo, config, `--endpoints=${source.endpoints}`)).toContain(
    'OLD primary',
  );
  await source.members[0]?.stop('SIGKILL');
  expect(await skip(...undo, config, '--apply')).toMatch(/new primary.*2 writes.*2 restored/s);
  // The checkpoint has the mapping too.
  await succeed(
    'undo',
    `--data-dir=${syncer.dataDir}`,
    standby,
    `--revisions=${overwritten}`,
    '--apply',
  );
  expect(await keysOf(destination)).toEqual(['/a/x', 'good', '/a/y', 'good']);

  const own = await write(destination, 'del', '/a/x');
  await using unselected = new Program(['undo', config, workDir]);
  expect([await unselected.exited(), unselected.stdout]).toEqual([
    2,
    expect.stringContaining('delete "/a/x"'),
  ]);
  await succeed('undo', config, workDir, `--revisions=${own}`, '--prefix=/app/', '--apply');
  expect(await keysOf(destination)).toEqual(['/a/x', 'good', '/a/y', 'good']);
  expect(await succeed('undo', config, workDir, '--from-cluster', '--revisions=2..')).not.toContain(
    '__etcd_syncer__',
  );
});

test.each(['mirror', 'replica'])(
  'after a failover, --since undoes the later writes first, and names the rest: %s',
  async mode => {
    await using pair = await startPair([`--mode=${mode}`, '--history-retention=1h']);
    const { source, standby, syncer, command } = pair;
    for (const key of ['/old', '/data', '/other']) await write(source, 'put', key, 'good');
    syncer.start();
    await syncer.caughtUp();
    await untilRecorded(syncer);
    const since = `--since=${new Date().toISOString()}`;
    await untilRecorded(syncer);
    await write(source, 'del', '/old');
    await untilRecorded(syncer);
    await source.members[0]?.stop('SIGKILL');
    await command(['promote', '--accept-loss']);
    const config = configFile(syncer.dataDir, {
      mode,
      'source-endpoints': source.endpoints,
      'dest-endpoints': standby.endpoints,
    });
    const undo = ['undo', config, `--work-dir=${join(syncer.dataDir, '..')}`, '--deletes'];
    const late = `--since=${new Date().toISOString()}`;
    await write(standby, 'del', '/data');

    // The new primary cannot tell which of its writes are after that time.
    expect(await fail(...undo, late, '--apply')).toMatch(/HISTORY_RANGE.*--revisions=/s);
    expect(await keysOf(standby)).toEqual(['/other', 'good']);
    const [, earlier = ''] = /`etcd-syncer (.*)`/.exec(await skip(...undo, since, '--apply')) ?? [];
    expect(await keysOf(standby)).toEqual(['/data', 'good', '/other', 'good']);
    await skip(...undo, '--apply');
    await succeed(...earlier.split(' '), '--apply');
    expect(await keysOf(standby)).toEqual(['/data', 'good', '/old', 'good', '/other', 'good']);
    await succeed(...undo, since, '--key=/old', '--apply');
  },
);

test('in replica mode, undo follows a failover, and reads later writes from the cluster', async () => {
  await using pair = await ReplicaPair.start({ programs });
  const { source, syncer } = pair;
  const endpoints = pair.members.map(({ clientUrl }) => clientUrl);
  const standby = {
    endpoints,
    etcdctl: (args: string[]) => pair.ctl(args),
  } as unknown as EtcdCluster;
  syncer.start(['--history-retention=1h']);
  await untilRecorded(syncer);
  for (const key of ['/x', '/y']) await write(source, 'put', key, 'good');
  const before = await write(source, 'del', '/x');
  await untilRecorded(syncer);
  await source.members[0]?.stop('SIGKILL');
  await operate(pair, 'promote', '--accept-loss');
  const after = await write(standby, 'del', '/y');
  const config = configFile(syncer.dataDir, {
    mode: 'replica',
    'source-endpoints': source.endpoints,
    'dest-endpoints': standby.endpoints,
  });
  for (const revision of [before, after]) {
    const flags = [`--revisions=${revision}`, `--work-dir=${join(syncer.dataDir, '..')}`];
    expect(await succeed('undo', config, ...flags, '--apply')).toContain('the new primary');
  }
  expect(await keysOf(standby)).toEqual(['/x', 'good', '/y', 'good']);
});
