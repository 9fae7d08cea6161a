// @module-tag ci
// @module-tag data-safety

import { cpSync, readdirSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { expect, onTestFinished, test, vi } from 'vitest';
import { digestSnapshot } from '../../src/check/snapshot-digest.ts';
import { binariesFor } from '../kit/binaries.ts';
import { fill } from '../kit/bulk.ts';
import { EtcdCluster } from '../kit/cluster.ts';
import { readContents } from '../kit/compare.ts';
import { nightlyTest } from '../kit/nightly.ts';
import { Program } from '../kit/program.ts';
import { until } from '../kit/until.ts';
import { fail, run, skip, startRestored, succeed, write } from './commands.ts';

const programs = await binariesFor('3.6');

function flagsOf({ endpoints, members }: EtcdCluster): string[] {
  return [`--endpoints=${endpoints}`, `--work-dir=${dirname(members[0]?.dataDir ?? '')}`];
}

test('the cluster continues a backup that ends before the selected writes', async () => {
  await using cluster = await EtcdCluster.start({ programs });
  for (const key of ['a', 'b']) await write(cluster, 'put', key, 'good');
  const good = await readContents(cluster.endpoints);
  const first = await write(cluster, 'del', 'a');
  const backup = join(dirname(cluster.members[0]?.dataDir ?? ''), 'backup.db');
  await cluster.etcdctl(['snapshot', 'save', backup]);
  await cluster.etcdctl(['compact', '--physical', `${first}`]);
  await write(cluster, 'del', 'b');
  await succeed('undo', `--snapshot=${backup}`, ...flagsOf(cluster), '--deletes', '--apply');
  expect(await readContents(cluster.endpoints)).toEqual(good);
});

test("a snapshot's digest has etcd's hash, and the old values that the hash leaves out", async () => {
  await using cluster = await EtcdCluster.start({ programs });
  for (const key of ['kept', 'replaced', 'deleted', 'gone'])
    await write(cluster, 'put', key, 'old');
  await cluster.etcdctl(['compact', '--physical', `${await write(cluster, 'del', 'gone')}`]);
  await write(cluster, 'put', 'replaced', 'new');
  await write(cluster, 'del', 'deleted');
  const file = join(dirname(cluster.members[0]?.dataDir ?? ''), 'backup.db');
  await cluster.etcdctl(['snapshot', 'save', file]);
  const { hash, replaced } = await digestSnapshot(file, new AbortController().signal);
  expect(await cluster.etcdctl(['endpoint', 'hashkv'])).toContain(`, ${hash},`);
  expect(replaced.map(({ read }) => read.start)).toEqual(['replaced', 'deleted']);
});

test('only a complete undo deletes its download', async () => {
  await using cluster = await EtcdCluster.start({ programs });
  const folder = dirname(cluster.members[0]?.dataDir ?? '');
  const copies = () => readdirSync(folder).filter(name => name.endsWith('.db'));
  await write(cluster, 'put', 'a', 'good');
  const bad = await write(cluster, 'del', 'a');
  await write(cluster, 'put', 'a', 'later');
  const undo = ['undo', '--from-cluster', ...flagsOf(cluster), `--revisions=${bad}`, '--apply'];
  await fail(...undo);
  expect(copies()).toHaveLength(1);
  await succeed(...undo, '--overwrite-changed');
  expect(copies()).toEqual([]);
});

test('restore finds the file that history has saved in the temporary folder', async () => {
  await using cluster = await EtcdCluster.start({ programs });
  const dataDir = cluster.members[0]?.dataDir ?? '';
  vi.stubEnv('TMPDIR', dirname(dataDir));
  onTestFinished(() => void vi.unstubAllEnvs());
  const input = ['--from-cluster', `--endpoints=${cluster.endpoints}`];
  const good = await write(cluster, 'put', 'a', 'good');
  const bad = await write(cluster, 'del', 'a');
  await succeed('history', ...input);
  await cluster.etcdctl(['compact', '--physical', `${bad}`]);
  const out = `--out=${join(dataDir, 'restored.db')}`;
  expect(await succeed('restore', ...input, `--revision=${good}`, out)).toContain('1 key,');
});

test('--deletes does not bring a namespace back as terminating', async () => {
  await using cluster = await EtcdCluster.start({ programs });
  const key = '/registry/namespaces/shop';
  await write(cluster, 'put', key, '{"metadata":{}}');
  const good = await readContents(cluster.endpoints);
  await write(cluster, 'put', key, '{"metadata":{"deletionTimestamp":"2026-03-01T14:05:00Z"}}');
  await write(cluster, 'del', key);
  const selection = ['--namespace=shop', '--deletes'];
  const listed = await run('history', '--from-cluster', ...flagsOf(cluster), '--deletes');
  expect(listed.stderr).toContain('only its audit log knows their authors');
  await succeed('undo', '--from-cluster', ...flagsOf(cluster), ...selection, '--apply');
  expect(await readContents(cluster.endpoints)).toEqual(good);
});

test("a namespace that was deleted after the input's end comes back from the cluster", async () => {
  await using cluster = await EtcdCluster.start({ programs });
  await write(cluster, 'put', '/registry/namespaces/shop', '{"metadata":{}}');
  await write(cluster, 'put', '/registry/pods/shop/old', 'x');
  await write(cluster, 'del', '/registry/pods/shop/old');
  const good = await readContents(cluster.endpoints);
  const dataDir = cluster.members[0]?.dataDir ?? '';
  cpSync(join(dataDir, 'member', 'wal'), `${dataDir}.copy`, { recursive: true });
  await write(cluster, 'del', '/registry/namespaces/shop');
  const input = [`--from-wal=${dataDir}.copy`, ...flagsOf(cluster)];
  await succeed('undo', ...input, '--namespace=shop', '--deletes', '--apply');
  expect(await readContents(cluster.endpoints)).toEqual(good);
});

nightlyTest('large-size')(
  'a compaction at any moment gives all keys or a refusal',
  async () => {
    const outcomes = new Set<number | null>();
    for (const moment of ['before', 'download', 'replay']) {
      await using cluster = await EtcdCluster.start({ programs });
      await fill({ endpoints: cluster.endpoints, from: 0, to: 20_000 }, n => `${n}`.padEnd(1_000));
      const good = await readContents(cluster.endpoints);
      const bad = await write(cluster, 'del', '--prefix', '');
      const compact = () => cluster.etcdctl(['compact', `${bad}`]);
      // It runs in the background, so the snapshot may catch it half done.
      if (moment === 'before') await compact();
      const args = ['undo', '--from-cluster', ...flagsOf(cluster), `--revisions=${bad}`, '--apply'];
      await using undo = new Program(args);
      const folder = dirname(cluster.members[0]?.dataDir ?? '');
      const hasFile = () =>
        readdirSync(folder, { recursive: true }).some(name => /etcd-syncer.*\.db$/.test(`${name}`));
      if (moment === 'download') await until(hasFile, 'the download').then(compact);
      if (moment === 'replay')
        await until(() => undo.stderr.includes('safe'), 'the copy').then(compact);
      const code = await undo.exited();
      outcomes.add(code);
      if (code === 0) expect(await readContents(cluster.endpoints)).toEqual(good);
      else {
        expect(undo.stderr).toContain('etcd has compacted it');
        expect(await write(cluster, 'get', 'any')).toBe(bad);
      }
    }
    expect([...outcomes]).toEqual([3, 0]);
  },
  600_000,
);

test('the overrides bring back expired and changed keys, and a restore their leases', async () => {
  await using cluster = await EtcdCluster.start({ programs });
  const lease = (await cluster.etcdctl(['lease', 'grant', '600'])).split(' ')[1] ?? '';
  const goodRevision = await write(cluster, 'put', 'leased', 'good', `--lease=${lease}`);
  await cluster.etcdctl(['lease', 'revoke', lease]);
  const input = ['--from-cluster', ...flagsOf(cluster)];
  const undo = ['undo', `--revisions=${goodRevision + 1}`, '--apply'];
  const leaseOf = (at: EtcdCluster) => at.etcdctl(['lease', 'timetolive', '--keys', lease]);

  await using restored = await startRestored(programs, [...input, `--revision=${goodRevision}`]);
  expect(await leaseOf(restored)).toMatch(/TTL\(60s\).*leased/);
  expect(await skip(...undo, ...input)).toContain('add --ended-leases');
  expect((await run(...undo, ...input, '--ended-leases=regrant')).stderr).toContain('give one');
  expect(await succeed(...undo, ...input, '--ended-leases=detach')).toContain('1 restored');
  const repeated = JSON.parse(await succeed(...undo, ...input, '--ended-leases=detach', '--json'));
  expect(repeated.counts).toMatchObject({ undone: 1, restore: 0 });

  const wal = [`--from-wal=${cluster.members[0]?.dataDir}`, ...flagsOf(cluster)];
  expect(await skip(...undo, ...wal, '--ended-leases=regrant')).toContain('changed since');
  await succeed(...undo, ...wal, '--ended-leases=regrant', '--overwrite-changed');
  expect(await leaseOf(cluster)).toMatch(/TTL\(600s\).*leased/);
});

test("a tenant undoes one user's writes step by step, within its permissions and etcd's limits", async () => {
  const ctlFlags = ['--user=root:secret'];
  await using cluster = await EtcdCluster.start({ programs, ctlFlags, flags: ['--max-txn-ops=8'] });
  await fill({ endpoints: cluster.endpoints, from: 0, to: 5 }, String);
  for (let i = 0; i < 30; i += 1) await write(cluster, 'put', `app/${i}`, 'good');
  for (const command of [
    'user add root:secret',
    'user add tenant:secret',
    'role add app',
    'role grant-permission app readwrite app/ --prefix',
    'user grant-role tenant app',
    'auth enable',
  ])
    await cluster.etcdctl(command.split(' '));
  const bad = await write(cluster, 'put', 'app/0', 'bad', '--user=tenant:secret');
  const deleted = await write(cluster, 'del', '--prefix', '');
  const tenant = [...flagsOf(cluster), '--source-user=tenant:secret'];
  const undo = ['undo', `--from-wal=${cluster.members[0]?.dataDir}`, ...tenant, '--apply'];

  expect(await fail('history', '--from-cluster', ...tenant)).toContain('needs the root role');
  const { code, stdout } = await run(...undo, `--revisions=${deleted}`, '--exclude=app/29');
  expect([code, stdout]).toEqual([
    3,
    expect.stringContaining('29 restored, 5 left alone (refused)'),
  ]);
  const plan = await succeed(...undo, '--user=tenant', `--revisions=${bad}..${deleted}`);
  expect(plan).toContain('1 reverted');
  expect(await cluster.etcdctl(['get', 'app/0'])).toBe('app/0\ngood\n');
});
