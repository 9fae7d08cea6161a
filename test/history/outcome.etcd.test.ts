// @module-tag ci
// @module-tag data-safety

import { dirname, join } from 'node:path';
import { expect, test } from 'vitest';
import { binariesFor } from '../kit/binaries.ts';
import { EtcdCluster } from '../kit/cluster.ts';
import { fail, run, skip, succeed, write } from './commands.ts';
import { put, Recording } from './recording.ts';

const programs = await binariesFor('3.6');

async function start() {
  const cluster = await EtcdCluster.start({ programs });
  const dir = dirname(cluster.members[0]?.dataDir ?? '');
  const target = [`--endpoints=${cluster.endpoints}`, `--work-dir=${dir}`];
  return {
    cluster,
    dir,
    live: ['--from-cluster', ...target],
    backup: [`--snapshot=${join(dir, 'backup.db')}`, ...target],
    saveBackup: () => cluster.etcdctl(['snapshot', 'save', join(dir, 'backup.db')]),
    compact: async () =>
      await cluster.etcdctl(['compact', '--physical', `${await write(cluster, 'put', 'x', 'x')}`]),
    contents: async () => (await cluster.etcdctl(['get', '--prefix', '/'])).replaceAll('\n', ' '),
    [Symbol.asyncDispose]: () => cluster[Symbol.asyncDispose](),
  };
}

test('without a selection, undo lists the recent writes and offers no plan', async () => {
  await using etcd = await start();
  for (let i = 0; i < 12; i += 1) await write(etcd.cluster, 'put', `/${i}`, 'good');
  const good = await etcd.contents();
  for (const flags of [[], ['--exclude=/1', '--apply']]) {
    const { code, stdout, stderr } = await run('undo', ...etcd.live, ...flags);
    expect([code, stdout.match(/put +"\/\d+"/g)?.length]).toEqual([2, 10]);
    expect(stdout).toMatch(/"\/11"\n$/);
    expect(stderr).toMatch(/etcd-syncer rehearse --end.*etcd-syncer promote --undo/);
    expect(stdout + stderr).not.toContain('etcd-syncer undo');
  }
  expect(await etcd.contents()).toBe(good);
});

test("undo puts back a backup's keys, and overwrites a newer value only when asked", async () => {
  await using etcd = await start();
  const { cluster } = etcd;
  for (const name of ['lost', 'changed', 'same', 'retired'])
    await write(cluster, 'put', `/app/${name}`, 'good');
  await write(cluster, 'put', '/other', 'good');
  await write(cluster, 'del', '/app/retired');
  await etcd.saveBackup();
  for (const key of ['/app/lost', '/other']) await write(cluster, 'del', key);
  for (const key of ['/app/changed', '/app/new']) await write(cluster, 'put', key, 'newer');
  await etcd.compact();

  const undo = ['undo', ...etcd.backup, '--prefix=/app/'];
  const plan = await succeed(...undo);
  expect(plan).toMatch(
    /restore "\/app\/lost".*1 selected key as deleted.*--prefix=\/app\/ --apply/s,
  );
  const { code, stdout } = await run(...undo, '--apply', '--json');
  const counts = { restore: 1, changed: 1, undone: 1, delete: 0 };
  expect([code, JSON.parse(stdout)]).toMatchObject([3, { applied: true, complete: false, counts }]);
  expect(await etcd.contents()).toBe(
    '/app/changed newer /app/lost good /app/new newer /app/same good ',
  );
  await succeed(...undo, '--apply', '--overwrite-changed');
  expect(await etcd.contents()).toBe(
    '/app/changed good /app/lost good /app/new newer /app/same good ',
  );
  const named = ['undo', ...etcd.backup, '--key=/other', '--key=/never', '--apply'];
  expect(await fail(...named)).toMatch(/HISTORY_NOT_RESTORED: .*"\/never"/);
  expect(await fail('undo', ...etcd.backup, '--prefix=/app/new')).toMatch(
    /HISTORY_NOT_RESTORED: .*backup\.db/,
  );
});

test("a backup has the TTL of its keys' ended leases", async () => {
  await using etcd = await start();
  const { cluster } = etcd;
  const lease = (await cluster.etcdctl(['lease', 'grant', '600'])).split(' ')[1] ?? '';
  await write(cluster, 'put', '/leased', 'good', `--lease=${lease}`);
  await etcd.saveBackup();
  await cluster.etcdctl(['lease', 'revoke', lease]);
  await etcd.compact();
  const undo = ['undo', ...etcd.backup, '--prefix=/', '--apply'];
  expect(JSON.parse(await skip(...undo, '--json')).counts).toMatchObject({
    'lease-ended': 1,
    restore: 0,
  });
  await succeed(...undo, '--ended-leases=regrant');
  expect(await cluster.etcdctl(['lease', 'timetolive', '--keys', lease])).toMatch(/600s.*leased/);
});

test('with --deletes, a key comes from the backup only if the cluster has compacted it', async () => {
  await using etcd = await start();
  const { cluster } = etcd;
  for (const key of ['/early', '/late']) await write(cluster, 'put', key, 'old');
  await etcd.saveBackup();
  await write(cluster, 'del', '/early');
  await write(cluster, 'put', '/late', 'newer');
  await etcd.compact();
  await write(cluster, 'del', '/late');
  const plan = await succeed('undo', ...etcd.backup, '--deletes');
  expect(plan).toContain('come back as they were in revision 3');
  await succeed(...(/etcd-syncer (undo .*)/.exec(plan)?.[1] ?? '').split(' '));
  expect(await etcd.contents()).toBe('/early old /late newer ');
});

test('undo fails if it has not found what was selected', async () => {
  await using etcd = await start();
  const { cluster } = etcd;
  const undo = ['undo', ...etcd.live, '--apply'];
  for (const key of ['/a', '/b', '/c']) await write(cluster, 'put', key, 'good');
  // The file that this saves has the keys' creation, but not their deletion.
  await succeed('history', ...etcd.live);
  const compacted = await write(cluster, 'del', '/a');
  await etcd.compact();
  expect(await fail(...undo, '--key=/a')).toContain('HISTORY_NOT_RESTORED');
  expect(await fail(...undo, '--deletes')).toContain('no key to restore');

  const last = await write(cluster, 'del', '/b');
  expect(await fail(...undo, `--revisions=${compacted}..${last}`, '--deletes')).toContain(
    'could not be searched',
  );
  expect(await etcd.contents()).toBe('/b good /c good ');
  await succeed(...undo, `--revisions=${last}..${last + 99}`, '--deletes');
});

test('an object is not restored into a terminating namespace, or with its mark', async () => {
  await using etcd = await start();
  const { cluster } = etcd;
  const marked = '{"metadata":{"deletionTimestamp":"2026-03-01T14:05:00Z"}}';
  const [pod, claim] = ['/registry/pods/closing/web', '/registry/persistentvolumeclaims/shop/data'];
  await write(cluster, 'put', pod, '{"metadata":{}}');
  for (const key of ['/registry/namespaces/closing', claim])
    for (const value of ['{"metadata":{}}', marked]) await write(cluster, 'put', key, value);
  await etcd.compact();
  for (const key of [pod, claim]) await write(cluster, 'del', key);
  const before = await etcd.contents();
  const { code, stdout } = await run('undo', ...etcd.live, '--deletes', '--apply');
  expect([code, await etcd.contents()]).toEqual([3, before]);
  expect(stdout).toMatch(/its namespace is terminating.*began before the revisions/s);
});

test('an earlier deletion of a namespace does not hide a later loss in it', async () => {
  await using etcd = await start();
  const { cluster } = etcd;
  const [namespace, secret] = ['/registry/namespaces/ci', '/registry/secrets/ci/new'];
  await write(cluster, 'put', namespace, '{"metadata":{}}');
  await write(cluster, 'del', namespace);
  for (const key of [namespace, secret]) await write(cluster, 'put', key, '{"metadata":{}}');
  await etcd.saveBackup();
  await write(cluster, 'del', secret);
  const undo = ['undo', '--namespace=ci', '--apply'];
  expect(await fail(...undo, ...etcd.live, '--deletes')).toContain('HISTORY_NOT_RESTORED');
  await etcd.compact();
  await succeed(...undo, ...etcd.backup);
  expect(await etcd.contents()).toContain(secret);
});

test('restore defaults to the latest revision', async () => {
  await using etcd = await start();
  const revision = await write(etcd.cluster, 'put', '/a', 'good');
  const out = `--out=${join(etcd.dir, 'restored.db')}`;
  expect(JSON.parse(await succeed('restore', ...etcd.live, out, '--json'))).toMatchObject({
    revision,
    keys: 1,
  });
});

test('by default, restore settles for the last revision before a gap', async () => {
  await using recording = await new Recording().open();
  await recording.append([put('a')]);
  await recording.log.reset({ index: 50, term: 1 });
  await recording.append([put('b')]);
  await recording.close();
  const { path } = recording.dataDir;
  const restore = ['restore', `--data-dir=${path}`, `--out=${join(path, 'restored.db')}`];
  expect(await fail(...restore, '--revision=latest')).toMatch(/HISTORY_RANGE: .*--timeline=/);
  const { code, stderr } = await run(...restore);
  expect([code, stderr]).toEqual([0, expect.stringContaining('after revision 2 are missing')]);
});
