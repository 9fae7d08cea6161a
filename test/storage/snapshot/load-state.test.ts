import { readFileSync } from 'node:fs';
import { gunzipSync } from 'node:zlib';
import { expect, test } from 'vitest';
import type { ByteString } from '../../../src/base/model/bytes.ts';
import type { KeyRecord, LeaseRecord } from '../../../src/base/model/changes.ts';
import { checkPosition, loadSorted, loadState } from '../../../src/storage/snapshot/load-state.ts';
import { SnapshotFile } from '../../../src/storage/snapshot/snapshot-file.ts';
import { encodeAuth } from '../../../src/storage/state/meta-codec.ts';
import { storeReader } from '../../../src/storage/state/state-tables.ts';
import { Store } from '../../../src/storage/state/store.ts';
import { Folder, readAll, SAVED_BY_ETCD } from './file.ts';

const NEVER = new AbortController().signal;
const saved = (folder: Folder): string => folder.write(gunzipSync(readFileSync(SAVED_BY_ETCD)));

/** Builds the expected state by applying the rows in order to a plain map. */
async function plain(path: string) {
  const { rows, leases, meta, counts } = await readAll(path);
  const keys = new Map<ByteString, KeyRecord>();
  for (const { key, record } of rows) {
    if (record === undefined) keys.delete(key);
    else keys.set(key, record);
  }
  return { keys, leases: new Map<bigint, LeaseRecord>(leases), meta, counts };
}

function textOf([key, { value, ...rest }]: readonly [ByteString, KeyRecord]): unknown {
  return [Buffer.from(key, 'latin1').toString('hex'), Buffer.from(value).toString('hex'), rest];
}

async function expectEqual(store: Store, path: string): Promise<void> {
  const { keys, leases, meta, counts } = await plain(path);
  expect(counts.tombstones).toBeGreaterThan(0);
  expect(keys.size).toBeGreaterThan(5);
  expect(leases.size).toBeGreaterThan(5);
  const reader = storeReader(store);
  const sorted = [...keys].sort(([a], [b]) => (a < b ? -1 : 1));
  expect([...reader.scanKeys('' as ByteString, undefined)].map(textOf)).toEqual(sorted.map(textOf));
  expect(new Map(reader.leases())).toEqual(leases);
  const { revision, compactRevision, auth, alarms } = store.meta;
  expect({ revision, compactRevision }).toEqual({
    revision: meta.revision,
    compactRevision: meta.compactRevision,
  });
  expect(encodeAuth(auth)).toBe(encodeAuth(meta.auth));
  expect(alarms.alarms).toEqual(meta.alarms);
  let bound = 0;
  for (const [key, { lease }] of keys) {
    if (lease === 0n) continue;
    const isLive = leases.has(lease);
    expect(reader.isAttached(lease, key)).toBe(isLive);
    if (isLive) bound += 1;
  }
  expect(bound).toBeGreaterThan(0);
  let attached = 0;
  for (const id of leases.keys()) attached += [...reader.scanAttachments(id)].length;
  expect(attached).toBe(bound);
}

test.for([loadState, loadSorted])(
  'a loaded snapshot matches a plain map, and an interrupted load is detected and repeated (%$)',
  async load => {
    using folder = new Folder();
    const path = saved(folder);
    await using snapshot = await SnapshotFile.open(path);
    const position = { index: snapshot.meta.index, term: snapshot.meta.term };
    const store = await Store.open(folder.path('state'), 5n);
    const abort = new AbortController();
    const reported: number[] = [];
    const aborted = load(snapshot, store, {
      position,
      membership: undefined,
      onProgress: rows => {
        reported.push(rows);
        abort.abort(new Error('broken off'));
      },
      signal: abort.signal,
    });
    await expect(aborted).rejects.toThrow('broken off');
    expect(store.meta.position.index).toBe(0);
    await store.close();

    const again = await Store.open(folder.path('state'), 5n);
    expect(again.meta.position.index).toBe(0);
    const options = { position, membership: undefined, onProgress: () => undefined, signal: NEVER };
    await load(snapshot, again, options);
    expect(again.meta.position).toEqual(position);
    await expectEqual(again, path);
    await again.close();

    const reopened = await Store.open(folder.path('state'), 5n);
    expect(reopened.meta.position).toEqual(position);
    await expectEqual(reopened, path);
    expect(reopened.meta.membership.members).toEqual(snapshot.meta.membership.members);
    await reopened.close();
  },
);

test('prefers the membership from the snapshot message when it has one', async () => {
  using folder = new Folder();
  await using snapshot = await SnapshotFile.open(saved(folder));
  const store = await Store.open(folder.path('state'), 5n);
  const membership = { members: new Map(), removed: new Set([3n]), clusterVersion: '3.4.0' };
  await loadState(snapshot, store, {
    position: { index: 7, term: 1 },
    membership,
    onProgress: () => undefined,
    signal: NEVER,
  });
  expect(store.meta.membership).toEqual(membership);
  expect(store.meta.position).toEqual({ index: 7, term: 1 });
  await store.close();
});

test("refuses a snapshot whose index differs from the message's", async () => {
  using folder = new Folder();
  await using snapshot = await SnapshotFile.open(saved(folder));
  const { index, term } = snapshot.meta;
  expect(() => checkPosition(snapshot, { index, term })).not.toThrow();
  for (const other of [index - 1, index + 1]) {
    expect(() => checkPosition(snapshot, { index: other, term })).toThrow(
      'the database is at index',
    );
  }
});
