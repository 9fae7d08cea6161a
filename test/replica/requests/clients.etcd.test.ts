// @module-tag ci

import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { Etcd3 } from 'etcd3';
import { expect, test } from 'vitest';
import { binariesFor } from '../../kit/binaries.ts';
import { nightlyTest } from '../../kit/nightly.ts';
import { releasesForLongSuites } from '../../kit/releases.ts';
import { ReplicaPair } from '../../kit/replica-pair.ts';
import { until } from '../../kit/until.ts';

const programs = await binariesFor('3.5');

const releases = (await releasesForLongSuites(1)).filter(
  ({ version }) => !version.startsWith('3.4.'),
);

test.concurrent.each(releases)(
  '$version rejects each kind of write with an error, and keeps running',
  async release => {
    await using pair = await ReplicaPair.start({ programs: release });
    const { source, syncer } = pair;
    await source.etcdctl(['put', 'a', '1']);
    syncer.start();
    await until(async () => (await pair.ctl(['get', 'a'])) !== '', 'the standby to answer');
    for (const write of [
      'put a 2',
      'del a',
      'lease grant 60',
      'compact 2 --physical',
      'user add u:p',
    ]) {
      await expect(pair.ctl(write.split(' '))).rejects.toThrow('permission not given');
    }
    for (const change of [
      'user add u:p',
      'user add root:p',
      'user grant-role root root',
      'auth enable',
    ]) {
      await source.etcdctl(change.split(' '));
    }
    source.ctlFlags = ['--user=u:p'];
    await expect(pair.ctl(['put', 'a', '2'])).rejects.toThrow('permission denied');
    source.ctlFlags = ['--user=root:p'];
    await expect(pair.ctl(['put', 'a', '2'])).rejects.toThrow('permission not given');
    const [member] = pair.members;
    await member?.stop('SIGKILL');
    member?.start();
    await source.etcdctl(['put', 'a', '3']);
    await pair.untilEqual();
  },
);

test('users of the source can log in at the standby', async () => {
  await using pair = await ReplicaPair.start({ programs });
  const { source, syncer } = pair;
  await source.etcdctl(['user', 'add', 'root:secret']);
  await source.etcdctl(['user', 'grant-role', 'root', 'root']);
  await source.etcdctl(['put', 'a', '1']);
  await source.etcdctl(['auth', 'enable']);
  source.ctlFlags = ['--user=root:secret'];
  syncer.start(['--source-user=root', `--source-password-file=${pair.secretFile('secret')}`]);
  await until(
    async () => (await pair.ctl(['get', 'a', '--print-value-only'])) === '1\n',
    'a login',
  );
  await pair.untilEqual();
  source.ctlFlags = ['--user=root:wrong'];
  await expect(pair.ctl(['get', 'a'])).rejects.toThrow('invalid user ID or password');
  source.ctlFlags = ['--user=root:secret'];
  const record = readFileSync(join(syncer.dataDir, 'standby.json'), 'utf8');
  const stored = [...record.matchAll(/"([\w+/]{16,}=*)"/g)].map(([, data = '']) => atob(data));
  expect(stored.filter(data => data.includes('root'))).toEqual([]);
  // A restarted member applies the logins again from its own log.
  const [member] = pair.members;
  await member?.stop('SIGKILL');
  member?.start();
  await syncer.kill();
  syncer.start(['--source-user=root', `--source-password-file=${pair.secretFile('secret')}`]);
  await until(
    async () => (await pair.ctl(['get', 'a', '--print-value-only'])) === '1\n',
    'a login',
  );
});

test('a forwarded transaction returns its responses in order, and fails on both sides or on neither', async () => {
  await using pair = await ReplicaPair.start({ programs, syncerArgs: ['--forward-writes'] });
  for (const value of ['1', '2', '3']) await pair.source.etcdctl(['put', 'a', value]);
  await pair.source.etcdctl(['compact', '3']);
  pair.syncer.start();
  await pair.untilEqual();
  const client = new Etcd3({ hosts: pair.members.map(({ clientUrl }) => clientUrl) });
  const readAndPut = (revision: number, value: string) =>
    client.kv.txn({
      success: [
        { request_range: { key: Buffer.from('a'), revision } },
        { request_put: { key: Buffer.from('b'), value: Buffer.from(value) } },
      ],
    });
  const { responses } = await readAndPut(3, 'done');
  expect(responses[0]?.response_range?.kvs[0]?.value.toString()).toBe('2');
  await expect(readAndPut(2, 'refused')).rejects.toThrow('compacted');
  client.close();
  expect(await pair.source.etcdctl(['get', 'b', '--print-value-only'])).toBe('done\n');
  await pair.untilEqual();
});

test('a member can be started with --force-new-cluster when the source and etcd-syncer are both gone', async () => {
  await using pair = await ReplicaPair.start({ programs });
  const granted = await pair.source.etcdctl(['lease', 'grant', '600']);
  const lease = /lease (\w+) granted/.exec(granted)?.[1] ?? '';
  await pair.source.etcdctl(['put', 'a', '1', `--lease=${lease}`]);
  pair.syncer.start();
  await pair.syncer.caughtUp();
  await pair.untilEqual();
  await pair.syncer.kill();
  await pair.source.members[0]?.stop('SIGKILL');
  const [member] = pair.members;
  await member?.stop('SIGTERM');
  member?.start(['--force-new-cluster']);
  await until(async () => (await pair.ctl(['put', 'b', '2'])) === 'OK\n', 'a write');
  expect(await pair.ctl(['get', 'a', '--print-value-only'])).toBe('1\n');
  expect(await pair.ctl(['lease', 'list'])).toContain(lease);
  expect((await pair.ctl(['member', 'list'])).trim().split('\n')).toHaveLength(1);
});

nightlyTest('variant')(
  'a dead standby is reported as unhealthy even when the source is idle',
  async () => {
    await using pair = await ReplicaPair.start({ programs });
    const { syncer } = pair;
    syncer.start();
    await until(async () => (await pair.ctl(['get', 'a'])) === '', 'the standby to answer');
    await syncer.until(({ verdict }) => verdict?.state === 'good');
    // Without this metric, EtcdSyncerStalled fires whenever an entry is in flight.
    expect(await syncer.get('/metrics')).toMatch(
      /^etcd_syncer_last_confirmed_timestamp_seconds [1-9]/m,
    );
    await pair.members[0]?.stop('SIGKILL');
    await syncer.until(({ verdict }) => verdict?.state === 'bad' && verdict.side === 'destination');
    expect(await syncer.get('/metrics')).toContain('etcd_syncer_replica_members_absent 1');
  },
);
