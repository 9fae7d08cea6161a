// @module-tag ci

import { readFileSync, truncateSync, writeFileSync } from 'node:fs';
import { gzipSync } from 'node:zlib';
import type { Etcd3 } from 'etcd3';
import { describe, expect, test } from 'vitest';
import { applyEntry } from '../../../src/apply/apply-entry.ts';
import { sourceProfile } from '../../../src/apply/semantics.ts';
import { utf8ToByteString } from '../../../src/base/model/bytes.ts';
import { exportSnapshot } from '../../../src/storage/snapshot/export.ts';
import { SnapshotFile } from '../../../src/storage/snapshot/snapshot-file.ts';
import { survey } from '../../../src/storage/snapshot/survey.ts';
import { MemoryState } from '../../apply/memory-state.ts';
import { EtcdCluster } from '../../kit/cluster.ts';
import { releasesForLongSuites } from '../../kit/releases.ts';
import { runCommand } from '../../kit/run-command.ts';
import { until } from '../../kit/until.ts';
import { type Follower, joinAsLearner } from '../../transport/follower.ts';
import {
  keysOf,
  type PlainState,
  stateOfFile,
  stateOfLog,
  withoutClientUrls,
  withoutPasswords,
} from './compare.ts';
import { crc32c } from './crc32c.ts';
import { Folder, readAll, SAVED_BY_ETCD } from './file.ts';
import { ANN_PASSWORD, asUser, History, ROOT_PASSWORD } from './history.ts';
import { RestoredMember, snapshotTool, toolEnvironment } from './restored.ts';

const releases = await releasesForLongSuites(3);
if (releases.length === 0) throw new Error('no etcd release is available: see `npm run etcd`');

const SEED = 20_160_712;
/** Number of random histories per release. */
const HISTORIES = Number(process.env.SNAPSHOT_HISTORIES ?? 1);
/** In seconds, for etcd's default election timeout of 1 s. */
const MIN_LEASE_TTL = 2;

const seeds = Array.from({ length: HISTORIES }, (_, i) => SEED + i);

describe.each(releases)('etcd $version', programs => {
  test.each(seeds)(
    "history %i: a saved snapshot matches the log, the API and etcd's tools, and its export can be restored",
    async seed => {
      using folder = new Folder();
      await using cluster = await EtcdCluster.start({ programs });
      await using follower = await joinAsLearner(cluster);
      const history = new History(cluster.endpoints, seed);
      try {
        // From 3.6 on, a new member that lags by more than 100 entries receives a snapshot instead
        // of the log.
        await history.client.put('start of history').value('v');
        await until(
          async () => (await follower.count('start of history')) > 0,
          'the first entry of the history to arrive',
        );
        await history.run(200);
        await raiseAlarm(history.client);
        // etcd accepts deletes while the alarm is active.
        await history.client.delete().key('end of history');
        await until(
          async () => (await follower.count('end of history')) > 0,
          'the last entry of the history to arrive',
        );
        const path = folder.path('saved.db');
        await cluster.etcdctl([`--user=root:${ROOT_PASSWORD}`, 'snapshot', 'save', path]);
        if (process.env.REWRITE === '1' && seed === SEED && programs.version === '3.5.30') {
          writeFileSync(SAVED_BY_ETCD, gzipSync(readFileSync(path)));
        }
        const contents = await readAll(path);
        const state = stateOfFile(contents);

        expect(contents.meta).toMatchObject({
          hasHash: true,
          term: programs.line === '3.4' ? 0 : 2,
        });
        expect(contents.meta.storageVersion.startsWith(programs.line)).toBe(programs.line >= '3.6');
        const fromLog = stateOfLog(await replay(follower, programs.version));
        expect(comparablePart(programs.version, state)).toEqual(
          comparablePart(programs.version, fromLog),
        );
        // Confirm that the random history covered the cases it is meant to.
        expect(state.compactRevision).toBeGreaterThan(100);
        expect(state.attachments.size).toBeGreaterThan(0);
        expect(contents.counts.tombstones).toBeGreaterThan(0);
        expect(state.auth.roles.get(utf8ToByteString('readers'))?.permissions).toHaveLength(3);
        expect(state.alarms).toHaveLength(1);

        expect(state.keys).toEqual(await keysOf(history.client));
        await expectLeases(history.client, state.leases);
        await expectStatus(programs, path, contents);

        // Remove the hash, as in a snapshot that a member sends.
        truncateSync(path, contents.meta.bytes);
        expect(stateOfFile(await readAll(path))).toEqual(state);
        await exportSnapshot(path, folder.path('exported.db'));
        await using restored = await RestoredMember.start(programs, folder.path('exported.db'));
        await expectRestored(restored.member.clientUrl, state);
        // A member's own database file has preallocated pages at its end.
        await restored.member.stop('SIGKILL');
        const onDisk = await readAll(restored.database);
        expect(onDisk.meta.hasHash).toBe(false);
        expect(stateOfFile(onDisk).keys).toEqual(state.keys);
        expect(stateOfFile(onDisk).auth).toEqual(state.auth);
      } finally {
        history.close();
      }
    },
  );
});

const bumpRelease = releases.find(({ etcdutl }) => etcdutl !== undefined);

test.runIf(bumpRelease !== undefined)('reads a revision that was bumped by a restore', async () => {
  if (bumpRelease === undefined) return;
  using folder = new Folder();
  await using cluster = await EtcdCluster.start({ programs: bumpRelease });
  for (const key of ['a', 'b']) await cluster.etcdctl(['put', key, 'v']);
  await cluster.etcdctl(['snapshot', 'save', folder.path('first.db')]);
  await using restored = await RestoredMember.start(bumpRelease, folder.path('first.db'), [
    '--bump-revision=1000',
    '--mark-compacted',
  ]);
  const endpoint = `--endpoints=${restored.member.clientUrl}`;
  const etcdctl = (...args: string[]) =>
    runCommand(bumpRelease.etcdctl, [endpoint, ...args], { env: toolEnvironment() });
  await until(
    () =>
      etcdctl('put', 'c', 'v').then(
        () => true,
        () => false,
      ),
    'the restored member to accept writes',
  );
  await etcdctl('snapshot', 'save', folder.path('second.db'));
  const { rows, meta } = await readAll(folder.path('second.db'));
  expect([...new Set(rows.map(({ key }) => key))]).toEqual(['a', 'b', 'c']);
  expect(meta.revision).toBe(1_004);
  expect(rows.at(-1)?.revision).toBe(1_004);
});

/** Removes the fields that a release omits from its log or its buckets. */
function comparablePart(version: string, state: PlainState): PlainState {
  if (version.startsWith('3.4.')) return withoutPasswords(state);
  // This patch release writes published member attributes only to its v2 store, and reads them from
  // there.
  return version === '3.5.16' ? withoutClientUrls(state) : state;
}

async function raiseAlarm(client: Etcd3): Promise<void> {
  const { header } = await client.maintenance.status();
  await client.maintenance.alarm({
    action: 'Activate',
    memberID: header.member_id,
    alarm: 'Nospace',
  });
}

/** Replays the log with the apply rules of the given release. */
async function replay(follower: Follower, version: string): Promise<MemoryState> {
  const state = new MemoryState();
  const profile = sourceProfile([version], 1, MIN_LEASE_TTL);
  const { log } = follower;
  for (let next = log.base.index + 1; next <= log.lastIndex;) {
    const entries = await log.read(next, log.lastIndex, 1024 * 1024);
    for (const entry of entries) state.advance(applyEntry(entry, state, profile).changes);
    next += entries.length;
  }
  return state;
}

async function expectLeases(
  client: Etcd3,
  leases: ReadonlyMap<bigint, { readonly ttl: number }>,
): Promise<void> {
  const listed = await client.leaseClient.leaseLeases();
  expect(listed.leases.map(({ ID }) => BigInt(ID)).sort()).toEqual([...leases.keys()].sort());
  for (const [id, { ttl }] of leases) {
    const { grantedTTL } = await client.leaseClient.leaseTimeToLive({ ID: String(id) });
    expect(Number(grantedTTL)).toBe(ttl);
  }
}

/**
 * `snapshot status` hashes the names, keys and values of all buckets. It counts all elements, or
 * only live keys from 3.6 on.
 */
async function expectStatus(
  programs: Parameters<typeof snapshotTool>[0],
  path: string,
  { meta, counts, rows }: Awaited<ReturnType<typeof readAll>>,
): Promise<void> {
  const printed = await runCommand(
    snapshotTool(programs),
    ['snapshot', 'status', path, '--write-out=json'],
    { env: toolEnvironment() },
  );
  const status = JSON.parse(printed) as Record<
    'hash' | 'revision' | 'totalKey' | 'totalSize',
    number
  >;
  let hash = 0;
  await using file = await SnapshotFile.open(path);
  for (const name of counts.buckets.keys()) {
    hash = crc32c(hash, Buffer.from(name, 'latin1'));
    for await (const leaf of file.leaves(name)) {
      for (let i = 0; i < leaf.count; i += 1) {
        hash = crc32c(crc32c(hash, leaf.key(i)), leaf.value(i));
      }
    }
  }
  const { liveKeys } = await survey(file, counts, 1);
  const elements = [...counts.buckets.values()].reduce((sum, count) => sum + count, 0);
  expect(status.hash).toBe(hash);
  expect(status.revision).toBe(rows.at(-1)?.revision);
  expect(status.totalKey).toBe(programs.line >= '3.6' ? liveKeys : elements);
  expect(status.totalSize).toBe(meta.bytes);
}

async function expectRestored(
  endpoint: string,
  state: ReturnType<typeof stateOfFile>,
): Promise<void> {
  const root = asUser([endpoint], 'root', ROOT_PASSWORD);
  const ann = asUser([endpoint], 'ann', ANN_PASSWORD);
  const annWithOldPassword = asUser([endpoint], 'ann', 'ann password');
  try {
    await until(
      () =>
        root.get('ready').then(
          () => true,
          () => false,
        ),
      'the restored member to respond',
    );
    expect(await keysOf(root)).toEqual(state.keys);
    expect((await root.leaseClient.leaseLeases()).leases).toHaveLength(state.leases.size);
    expect((await ann.getAll().exec()).kvs).toHaveLength(state.keys.size);
    await expect(annWithOldPassword.get('k')).rejects.toThrow(/authentication failed/);
    const { users } = await root.auth.userList();
    expect(users).toEqual([...state.auth.users.keys()]);
  } finally {
    for (const client of [root, ann, annWithOldPassword]) client.close();
  }
}
