// @module-tag ci

import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { binariesFor } from '../kit/binaries.ts';
import { EtcdCluster } from '../kit/cluster.ts';
import { Program } from '../kit/program.ts';
import { ReplicaPair } from '../kit/replica-pair.ts';
import { until } from '../kit/until.ts';

const programs = await binariesFor('3.5');

async function run(...args: string[]) {
  await using command = new Program(args);
  return { code: await command.exited(), output: command.stdout + command.stderr };
}

test('`check` and `probe` work with the configuration file of `run`', async () => {
  await using pair = await ReplicaPair.start({ programs, sourceFlags: ['--bcrypt-cost=4'] });
  const { source, syncer, members } = pair;
  const lease = /lease (\w+)/.exec(await source.etcdctl(['lease', 'grant', '600']))?.[1];
  for (const command of [
    `put a 1 --lease=${lease}`,
    'put b 2',
    'user add root:secret',
    'auth enable',
  ]) {
    await source.etcdctl(command.split(' '));
  }
  source.ctlFlags = ['--user=root:secret'];
  syncer.start(['--source-user=root:secret']);
  await until(async () => (await pair.ctl(['get', 'a'])) !== '', 'the standby to answer');
  const file = join(syncer.dataDir, 'config.yaml');
  const settings = {
    mode: 'replica',
    'source-endpoints': source.endpoints,
    'source-user': 'root',
    'source-password-file': pair.secretFile('secret'),
    'standby-peers': members.map(({ peerUrl }) => peerUrl),
    'http-url': syncer.httpAddress,
  };
  writeFileSync(file, JSON.stringify(settings));
  const config = `--config=${file}`;

  const equal = await run('check', config, '--json');
  expect(equal.code, equal.output).toBe(0);
  expect(equal.output).toMatch(/"source_revision": "?3/);
  expect(await run('probe', config, '--count=3')).toMatchObject({
    code: 0,
    output: expect.stringContaining('sent 3, visible 3'),
  });
  expect((await run('check', config, '--repair')).output).toContain('--mode=mirror');

  await using other = await EtcdCluster.start({ programs });
  const foreign = await run('check', config, `--source-endpoints=${other.endpoints.join()}`);
  expect(foreign.output).toContain('STANDBY_OTHER_SOURCE');
  const notStandby = await run('check', config, `--dest-endpoints=${other.endpoints.join()}`);
  expect(notStandby.output).toContain('CHECK_NO_PAIR');
});
