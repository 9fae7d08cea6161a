// @module-tag data-safety

import { copyFile, cp, rename, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { NEW_AUTH_STATE } from '../../../src/base/model/auth.ts';
import type { ByteString } from '../../../src/base/model/bytes.ts';
import type { AuthState, Permission, User } from '../../../src/base/model/changes.ts';
import { LogTap } from '../../../src/history/record/log-tap.ts';
import { ENDED_LEASE_TTL } from '../../../src/history/restore/restore.ts';
import { pathOf } from '../../../src/history/store/layout.ts';
import { SnapshotFile } from '../../../src/storage/snapshot/snapshot-file.ts';
import { leaseTtlsIn } from '../../../src/storage/snapshot/snapshot-leases.ts';
import { downloadDatabase } from '../../../src/watch/downloaded-database.ts';
import { encodeRevisionEntry, type LeaseTtl } from '../../../src/watch/entry-codec.ts';
import { readWatchMessage } from '../../../src/watch/messages.ts';
import { Journal } from '../../../src/watch/record/journal.ts';
import { CLUSTER_ID, put, Recording } from '../../history/recording.ts';
import { type TestEvent, watchResponse } from '../../mirror/sources/watch/kit.ts';

/** A journal and its history. The base has the key `a`, at revision 2. */
class Watched {
  readonly history = new Recording();
  journal!: Journal;

  get dir(): string {
    return this.history.dataDir.watchRecord;
  }

  static async start(): Promise<Watched> {
    const watched = new Watched();
    await watched.#open();
    await watched.takeBase();
    return watched;
  }

  async takeBase(): Promise<void> {
    await using source = await new Recording().open();
    await source.append([put('a')]);
    await source.close();
    const file = join(this.journal.snapshots.dir, 'downloaded');
    await copyFile((await source.restore({ kind: 'revision', at: 2 })).out, file);
    await this.journal.reset(await downloadDatabase(async () => ({ file, rows: 1 }), 2));
    const { dir, received } = await this.history.folder();
    for (const each of received)
      await rename(each.path, pathOf.base(dir, { ...each, revision: 2 }));
  }

  /** Adds the next revision. An event without a version is a put. */
  add(events: readonly Partial<TestEvent>[], leases: readonly LeaseTtl[] = []): void {
    const revision = this.journal.last + 1;
    const complete = events.map(event => ({ key: 'k', version: 1, revision, ...event }));
    const parts = readWatchMessage(watchResponse(complete)).parts.map(part => ({
      ...part,
      bytes: encodeRevisionEntry(part.bytes, leases),
    }));
    this.journal.append(parts, revision);
  }

  /** @param isKilled undoes the summary that the journal writes as it closes */
  async reopen({ isKilled = false } = {}): Promise<void> {
    const summary = join(this.dir, 'summary.json');
    await cp(summary, `${summary}.before`);
    await this.journal[Symbol.asyncDispose]();
    if (isKilled) await rename(`${summary}.before`, summary);
    await this.#open();
  }

  async restore(at = Number.POSITIVE_INFINITY) {
    await this.reopen();
    const { out, keys } = await this.history.restore({ kind: 'revision', at });
    await using snapshot = await SnapshotFile.open(out);
    return { ...snapshot.meta, keys, leases: await leaseTtlsIn(snapshot) };
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await using _ = this.history;
    await this.journal[Symbol.asyncDispose]();
    expect(this.history.failures).toEqual([]);
  }

  async #open(): Promise<void> {
    this.journal = await Journal.open(this.dir, CLUSTER_ID, {});
    const source = {
      kind: 'watch' as const,
      log: this.journal.log,
      snapshots: this.journal.snapshots,
      clusterId: CLUSTER_ID,
      minLeaseTtl: 0,
      versions: async () => [],
      download: () => Promise.reject(new Error('there is no source')),
    };
    const { dataDir, failures } = this.history;
    const onFailed = (error: unknown) => failures.push(error);
    const tap = new LogTap(dataDir.timelines, source, onFailed, () => undefined);
    tap.start();
    await tap.idle();
  }
}

function authOf(enabled: boolean, users: Record<string, string[]>, keys: string[]): AuthState {
  const user = (name: ByteString): User => ({
    name,
    password: Buffer.from(name === 'cert' ? '' : `hash of ${name} with ${keys}`),
    roles: users[name] as ByteString[],
    noPassword: name === 'cert',
  });
  const permissions = keys.map(key => ({ permType: 2, key, rangeEnd: 'y~' }) as Permission);
  const name = 'app' as ByteString;
  return {
    ...NEW_AUTH_STATE,
    enabled,
    users: new Map((Object.keys(users) as ByteString[]).map(each => [each, user(each)])),
    roles: new Map(keys.length === 0 ? [] : [[name, { name, permissions }]]),
  };
}

test('each revision is replayed as one, and polls add none', async () => {
  await using watched = await Watched.start();
  watched.add([{ key: 'a', version: 0 }, { key: 'b' }, { key: 'a' }]);
  watched.journal.grant([[5n, 30]]);
  watched.journal.compact(3);
  watched.add([{ key: 'b', version: 0 }]);
  expect(await watched.restore()).toMatchObject({
    revision: 4,
    compactRevision: 3,
    keys: 1,
    leases: new Map([[5n, 30]]),
  });
  expect(await watched.history.list({ isSelected: () => true })).toEqual(['3 a,b,a', '4 b']);
});

test('a selection by user is refused, because a watch shows none', async () => {
  await using watched = await Watched.start();
  watched.add([{}]);
  await watched.reopen();
  const users = ['root' as ByteString];
  await expect(watched.history.list({ users })).rejects.toThrow('leave out --user');
});

test('a lease is granted before its first key, even if it has ended since', async () => {
  await using watched = await Watched.start();
  watched.add(
    [
      { key: 'known', lease: 5 },
      { key: 'ended', lease: 6 },
    ],
    [[5n, 900]],
  );
  const { keys, leases } = await watched.restore();
  expect([keys, Object.fromEntries(leases)]).toEqual([3, { 5: 900, 6: ENDED_LEASE_TTL }]);
});

test('a lease that was used after the poll began is not revoked', async () => {
  await using watched = await Watched.start();
  watched.add([{ lease: 5 }], [[5n, 900]]);
  watched.journal.revoke(5n, 2);
  expect(await watched.restore()).toMatchObject({ revision: 3, leases: new Map([[5n, 900]]) });
  watched.add([{ version: 0 }]);
  watched.journal.revoke(5n, 4);
  expect((await watched.restore()).leases.size).toBe(0);
});

test('users and roles are replayed with their password hashes, and do not restrict later writes', async () => {
  await using watched = await Watched.start();
  for (const auth of [
    authOf(true, { root: ['root'], cert: ['app'], old: ['app'] }, ['x', 'y']),
    authOf(true, { root: ['root'], cert: [] }, ['y', 'z']), // The second range is empty, which 3.4 allows.
    authOf(false, { cert: [] }, []),
  ]) {
    watched.journal.setAuth(auth);
    watched.add([{ key: `k${watched.journal.last}` }]);
    const { revision, auth: restored } = await watched.restore();
    expect(revision).toBe(watched.journal.last);
    const plain = ({ enabled, users, roles }: AuthState) => ({
      enabled,
      roles,
      users: new Set(
        users.values().map(user => ({ ...user, password: `${Buffer.from(user.password)}` })),
      ),
    });
    expect(plain(restored)).toEqual(plain(auth));
  }
});

test('a skipped revision is a gap, and the revisions before it are kept', async () => {
  await using watched = await Watched.start();
  const events = [3, 5].map(revision => ({ key: 'k', version: 1, revision }));
  const { parts } = readWatchMessage(watchResponse(events));
  expect(() => watched.journal.append(parts, 5)).toThrow('the watch skipped revision 4');
  expect(() => watched.journal.append([], 4)).toThrow('the watch skipped revision 4');
  expect((await watched.restore()).revision).toBe(3);
});

test('a replay stops at an event that does not fit the data', async () => {
  await using watched = await Watched.start();
  watched.add([{ key: 'never written', version: 0 }]);
  watched.add([{ key: 'later' }]);
  await expect(watched.restore()).rejects.toThrow('cannot be replayed beyond revision 2');
});

test('after a kill, the entries since the summary are taken into account', async () => {
  await using watched = await Watched.start();
  watched.journal.grant([
    [5n, 30],
    [-6n, 30],
  ]);
  watched.journal.revoke(5n, 2);
  watched.add([{}]);
  watched.journal.compact(3);
  await watched.reopen({ isKilled: true });
  const { last, compacted, leases } = watched.journal;
  expect([last, compacted, [...leases.keys()]]).toEqual([3, 3, [-6n]]);
});

test('after a kill that lost the summary of a change of users, the journal needs a base', async () => {
  await using watched = await Watched.start();
  watched.journal.setAuth(authOf(false, { new: [] }, []));
  await watched.reopen({ isKilled: true });
  expect(watched.journal.last).toBe(0);
});

test('a summary from before the last base is not used', async () => {
  await using watched = await Watched.start();
  watched.add([{}]);
  const summary = join(watched.dir, 'summary.json');
  await cp(summary, `${summary}.old`);
  await watched.takeBase();
  await rm(summary);
  await rename(`${summary}.old`, summary);
  await watched.reopen({ isKilled: true });
  expect(watched.journal.last).toBe(0);
});

test('the journal keeps one segment, and the history keeps all', async () => {
  await using watched = await Watched.start();
  for (const key of ['x', 'y', 'z']) {
    watched.journal.log.endSegment();
    watched.add([{ key }]);
    await watched.journal.trim();
  }
  expect(watched.journal.log.durableSegments).toHaveLength(1);
  expect(await watched.restore()).toMatchObject({ revision: 5, keys: 4 });
});
