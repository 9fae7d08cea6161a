// @module-tag ci
// @module-tag data-safety

import { truncateSync } from 'node:fs';
import { join } from 'node:path';
import { Etcd3 } from 'etcd3';
import { expect, test } from 'vitest';
import { forkAt, snapshotEvidence } from '../../src/old-source/save.ts';
import { fail, run, succeed } from '../history/commands.ts';
import { binariesFor } from '../kit/binaries.ts';
import { EtcdCluster } from '../kit/cluster.ts';
import { Pair } from '../kit/pair.ts';
import { RegistryPair } from '../mirror/sources/zookeeper/kit/registry-pair.ts';
import { BUMP, backUp, restoredWith } from '../replication/recoveries.ts';
import { ctlOf, dataOf, headerOf, undo, write } from './clusters.ts';
import { line, writeSave } from './folders.ts';

/* In each test, the primary was restored without a bump, so its clients have reused revisions. */

const programs = await binariesFor('3.6');
const BACKUP = ['/a/updated=old', '/a/deleted=old', '/a/removed=old', '/a/same=old'];
const AT_PRIMARY = ['/a/fresh=new', '/a/removed', '/a/both=new'];
const ACTIONS = {
  ...{ created: 'restore', updated: 'revert', deleted: 'delete', leased: 'leased' },
  ...{ removed: 'changed', both: 'changed' },
};
const PUT_BACK = { same: 'old', created: 'lost', updated: 'lost', fresh: 'new', both: 'new' };

test("a mirror's save goes to its source, and spares the keys at reused revisions", async () => {
  const mapping = ['--prefix=/a/', '--dest-prefix=/b/'];
  const options = { source: programs, destination: programs, isWatched: true };
  await using pair = await Pair.start({ ...options, syncerArgs: mapping });
  const { source, destination, syncer } = pair;
  const primary = ctlOf(source);
  await write(primary, ...BACKUP, ...AT_PRIMARY, '/other=new');
  syncer.start();
  await syncer.caughtUp();
  await syncer.kill();
  const [{ id, revision }, standby] = [await headerOf(primary), await headerOf(ctlOf(destination))];
  const summary = {
    kind: 'overwrite',
    cluster_id: standby.id,
    primary_id: id,
    primary_revision: revision,
    evidence: { earliest_fork: 5, latest_fork: 5, primary_reached: revision },
  };
  const atPrimary = (primary_mod_revision: number) => ({ primary_mod_revision });
  const puts = Object.entries({ both: 8, created: 0, removed: 0, updated: 2 }).map(([key, at]) =>
    line(`/b/${key}`, 'lost', atPrimary(at)),
  );
  const others = [
    line('/b/deleted', undefined, atPrimary(3)),
    line('/b/fresh', undefined, atPrimary(6)),
    line('/b/leased', 'x', { lease: '7b', ...atPrimary(0) }),
  ];
  const saved = `--saved=${writeSave(summary, [...puts, ...others])}`;
  // The service has stored its options.
  const flags = [`--data-dir=${syncer.dataDir}`];

  const otherIds = { cluster_id: '1', primary_id: '2' };
  const ofOtherPair = [`--saved=${writeSave({ ...summary, ...otherIds }, puts)}`, ...flags];
  const atStandby = [
    saved,
    `--endpoints=${destination.endpoints}`,
    `--allow-cluster=${standby.id}`,
  ];
  const withoutPrefixes = [saved, `--endpoints=${source.endpoints}`];
  for (const args of [ofOtherPair, atStandby, withoutPrefixes])
    expect(await fail('undo', ...args, '--apply')).toContain('HISTORY_OTHER_CLUSTER');

  expect((await run('undo', saved, ...flags, '--prefix=/b/')).code).toBe(2);

  // Replication did not write the first value, and the primary no longer has the second one's revision.
  const doubtful = [line('/b/updated', 'stray'), line('/b/same', 'lost', atPrimary(4))];
  const { actions } = await undo(3, `--saved=${writeSave(summary, doubtful)}`, ...flags, '--apply');
  expect(actions).toEqual({ updated: 'changed', same: 'changed' });

  // The standby had this value before the fork, so only the primary has written the key since.
  const outdated = writeSave(summary, [line('/b/both', 'old', { revision: 2 })]);
  expect((await undo(0, `--saved=${outdated}`, ...flags, '--apply')).actions).toEqual({});

  expect((await undo(3, saved, ...flags, '--apply')).actions).toEqual(ACTIONS);
  expect(await dataOf(primary, '/a/')).toEqual(PUT_BACK);
});

test("a replica's snapshot is compared with the primary", async () => {
  const [standby, restored] = await EtcdCluster.startBoth({ programs }, { programs });
  await using _standby = standby;
  await using _restored = restored;
  const [lost, primary] = [ctlOf(standby), ctlOf(restored)];
  // Only the snapshot's earlier revisions show that the backup's last write is shared.
  const backup = [...BACKUP, '/a/updated=older'];
  await write(primary, ...backup, ...AT_PRIMARY, '__etcd_syncer__/own=new');
  await write(lost, ...backup, '/a/created=lost', '/a/updated=lost', '/a/deleted', '/a/both=lost');
  await write(lost, '__etcd_syncer__/own=lost');
  const [, lease] = (await lost(['lease', 'grant', '600'])).split(' ');
  await lost(['put', '/a/leased', 'x', `--lease=${lease}`]);
  const { id, revision } = await headerOf(primary);
  const ids = { cluster_id: (await headerOf(lost)).id, primary_id: id };
  const evidence = snapshotEvidence(revision, revision);
  const folder = writeSave({ kind: 'catch-up', ...ids, primary_revision: revision, evidence });
  await lost(['snapshot', 'save', join(folder, 'snapshot.db')]);
  const args = [`--saved=${folder}`, `--endpoints=${restored.endpoints}`, '--apply'];

  expect((await undo(0, ...args, '--key=/a/created')).actions).toEqual({ created: 'restore' });
  await primary(['compact', String(revision)]);
  const { created: _, ...others } = ACTIONS;
  expect((await undo(3, ...args)).actions).toEqual(others);
  expect(await dataOf(primary, '/a/')).toEqual(PUT_BACK);
  expect(await dataOf(primary, '__etcd_syncer__/')).toEqual({ own: 'new' });
  truncateSync(join(folder, 'snapshot.db'), 10_000);
  expect(await fail('undo', ...args)).toContain('SNAPSHOT_');
});

test('a bump shows where the backup ends, also after a compaction', async () => {
  await using cluster = await EtcdCluster.start({ programs });
  const primary = ctlOf(cluster);
  await write(primary, '/a/updated=old', '/a/both=old');
  await restoredWith(programs, undefined, BUMP)(cluster, await backUp(cluster));
  await cluster.ready();
  await write(primary, '/a/both=old');
  const { id, revision } = await headerOf(primary);
  const evidence = { earliest_fork: 0, latest_fork: 9, primary_reached: revision };
  const summary = { kind: 'overwrite', cluster_id: '1', primary_id: id, primary_revision: 9 };
  const lines = Object.entries({ updated: 2, both: revision, created: 0 }).map(([key, at]) =>
    line(`/a/${key}`, 'lost', { primary_mod_revision: at }),
  );
  const folder = writeSave({ ...summary, evidence }, lines);
  const args = [`--saved=${folder}`, `--endpoints=${cluster.endpoints}`, '--mode=replica'];
  const actions = { updated: 'revert', both: 'changed', created: 'restore' };
  expect((await undo(0, ...args)).actions).toEqual(actions);
  await primary(['compact', '--physical', String(revision)]);
  expect((await undo(0, ...args)).actions).toEqual({ ...actions, created: 'changed' });
});

test('a history that is too long for a watch still shows a deleted key', async () => {
  await using cluster = await EtcdCluster.start({ programs });
  const primary = ctlOf(cluster);
  await write(primary, '/a/same=old', '/a/brief=new', '/a/brief');
  const client = new Etcd3({ hosts: cluster.endpoints });
  using _ = { [Symbol.dispose]: () => client.close() };
  for (let round = 0; round < 101; round += 1)
    await Promise.all(Array.from({ length: 100 }, () => client.put('/busy').value('x').exec()));
  const ids = { cluster_id: '1', primary_id: (await headerOf(primary)).id, primary_revision: 2 };
  const lines = [line('/a/brief', 'lost'), line('/a/created', 'lost')];
  const folder = writeSave({ kind: 'failback', ...ids, evidence: forkAt(2) }, lines);
  const { actions, warnings } = await undo(
    0,
    `--saved=${folder}`,
    `--endpoints=${cluster.endpoints}`,
    '--mode=replica',
  );
  expect([actions, warnings]).toEqual([{ brief: 'changed', created: 'restore' }, []]);
});

test("a registry's save is always shown, and applied only after a promotion", {
  tags: ['zookeeper'],
}, async () => {
  await using pair = await RegistryPair.start();
  const { syncer, destination } = pair;
  syncer.start();
  await syncer.caughtUp();
  const { id } = await headerOf(ctlOf(destination));
  const folder = writeSave({ kind: 'overwrite', cluster_id: id }, [line('/a/created', 'lost')]);
  const dataDir = `--data-dir=${syncer.dataDir}`;
  const plan = await succeed('undo', `--saved=${folder}`, dataDir);
  expect(plan).toMatch(/"\/a\/created".*promote the etcd cluster first/s);
  const args = [`--saved=${folder}`, dataDir, '--apply'];
  expect(await fail('undo', ...args)).toContain('HISTORY_OTHER_CLUSTER');
  await succeed('promote', dataDir);
  await undo(3, ...args);
  await undo(0, ...args, '--overwrite-changed');
  expect(await dataOf(ctlOf(destination), '/a/')).toEqual({ created: 'lost' });
});
