// @module-tag ci

import { execFile } from 'node:child_process';
import { copyFileSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { afterEach, expect, test, vi } from 'vitest';
import { applyInTurns } from '../../../src/apply/apply-in-turns.ts';
import { sourceProfile } from '../../../src/apply/semantics.ts';
import type { ByteString } from '../../../src/base/model/bytes.ts';
import type { Change } from '../../../src/base/model/changes.ts';
import { Writer } from '../../../src/etcd/wire/cursor.ts';
import type { Entry } from '../../../src/etcd/wire/types.ts';
import { TooManyKeys } from '../../../src/storage/state/live-key-reader.ts';
import type { TableWrite } from '../../../src/storage/state/redo.ts';
import { State } from '../../../src/storage/state/state.ts';
import { Store } from '../../../src/storage/state/store.ts';
import { MemoryState } from '../../apply/memory-state.ts';
import { nightlyTest } from '../../kit/nightly.ts';

const CLUSTER = 5n;
const LEASE = 7n;
const KEYS = 45_000;
const PROFILE = sourceProfile(['3.5.30'], 3, 2);
const FIRST = '' as ByteString;
const dirs: string[] = [];

function folder(): string {
  const dir = mkdtempSync(join(tmpdir(), 'etcd-syncer-many-keys-'));
  dirs.push(dir);
  return dir;
}

afterEach(() => {
  for (const dir of dirs.splice(0)) rmSync(dir, { recursive: true, force: true });
});

/** A few of these keys exceed the store's key length limit. */
function keyOf(number: number): ByteString {
  const name = `k/${String(number).padStart(6, '0')}`;
  return (number % 10_000 === 1 ? name.padEnd(1_950, '-') : name) as ByteString;
}

function puts(from: number, to: number): Change[] {
  const changes: Change[] = [];
  for (let number = from; number < to; number += 1) {
    const lease = number % 3 === 0 ? LEASE : 0n;
    const value = Buffer.from(String(number));
    const record = { createRevision: 2, modRevision: 2, version: 1, lease, value };
    changes.push({ kind: 'put', key: keyOf(number), record, previousLease: 0n });
  }
  return changes;
}

/**
 * Returns a state with many keys, a third of them unconfirmed, and an in-memory model with the same
 * contents.
 */
async function openFilledState(): Promise<{ state: State; model: MemoryState }> {
  const state = await State.open(folder(), CLUSTER);
  const model = new MemoryState();
  const entries: Change[][] = [
    [{ kind: 'lease-grant', id: LEASE, ttl: 60 }, ...puts(0, 30_000)],
    [...puts(30_000, KEYS), { kind: 'revision', revision: 2 }],
  ];
  for (const [i, changes] of entries.entries()) {
    state.advance({ index: i + 1, term: 1 }, changes);
    model.advance(changes);
    if (i === 0) await state.confirm(1, 0);
  }
  return { state, model };
}

/** InternalRaftRequest fields: 100 header, 5 delete_range, 6 txn, 9 lease_revoke. */
function entryOf(field: number, request: Uint8Array): Entry {
  const header = new Writer(16).int64Field(1, 9n).finish();
  const data = new Writer().bytesField(field, request).bytesField(100, header).finish();
  return { type: 0, term: 1, index: 3, data };
}

const deleteRange = (start: string, end: string): Uint8Array =>
  new Writer()
    .byteStringField(1, start as ByteString)
    .byteStringField(2, end as ByteString)
    .finish();

/** A transaction that puts a key, deletes a range that contains it, and puts it again. */
function txn(): Uint8Array {
  const put = new Writer().byteStringField(1, keyOf(5)).bytesField(2, Buffer.from('new')).finish();
  const op = (field: number, request: Uint8Array): Uint8Array =>
    new Writer().bytesField(field, request).finish();
  return new Writer()
    .bytesField(2, op(2, put))
    .bytesField(2, op(3, deleteRange('k/', 'k0')))
    .bytesField(2, op(2, put))
    .finish();
}

/** The last column is the number of keys that remain. */
const ENTRIES: readonly (readonly [string, Entry, number])[] = [
  ['a delete of all keys', entryOf(5, deleteRange('\0', '\0')), 0],
  ['a range delete', entryOf(5, deleteRange('k/000100', 'k/044000')), 1_100],
  ['a transaction', entryOf(6, txn()), 1],
  ['a lease revocation', entryOf(9, new Writer(16).int64Field(1, LEASE).finish()), 30_000],
];

test.each(ENTRIES)(
  '%s that removes very many keys gives the same result when applied incrementally',
  async (_, entry, left) => {
    const { state, model } = await openFilledState();
    const expected = await applyInTurns(entry, model as unknown as State, PROFILE);
    const applying = applyInTurns(entry, state, PROFILE);
    expect(applying).toBeInstanceOf(Promise);
    // Earlier entries are written to the store concurrently.
    const [applied] = await Promise.all([applying, state.confirm(2, 0)]);
    expect(applied).toEqual(expected);
    expect(applied.changes.map(({ kind }) => kind)).toContain('delete-keys');

    state.advance({ index: 3, term: 1 }, applied.changes);
    model.advance(applied.changes);
    const keys = [...model.scanKeys(FIRST, undefined)];
    expect(keys).toHaveLength(left);
    // A key that was deleted and put again restarts at version 1.
    expect(keys.filter(([, { version }]) => version !== 1)).toEqual([]);
    expect([...state.scanKeys(FIRST, undefined)].map(plain)).toEqual(keys.map(plain));
    await state.confirm(3, 0);
    expect([...state.confirmedReader.scanKeys(FIRST, undefined)].map(plain)).toEqual(
      keys.map(plain),
    );
    expect([...state.scanAttachments(LEASE)]).toEqual([...model.scanAttachments(LEASE)]);
    expect(state.confirmedReader.revision).toBe(3);
    await state.close();
  },
  60_000,
);

const plain = ([key, { value, ...record }]: readonly [ByteString, { value: Uint8Array }]) => [
  key,
  { ...record, value: Buffer.from(value).toString('latin1') },
];

/** The program itself needs 25 MiB of this. */
const HEAP_MIB = 60;
const HEAP_KEYS = 120_000;

test('an entry that deletes very many keys needs little more memory than the keys themselves', async () => {
  const { stdout } = await promisify(execFile)(process.execPath, [
    `--max-old-space-size=${HEAP_MIB}`,
    '--import',
    'tsx',
    join(import.meta.dirname, 'many-keys-child.ts'),
    folder(),
    String(HEAP_KEYS),
  ]);
  expect(stdout).toBe(`${HEAP_KEYS} deletes in 1 part; left: 0 keys, 0 bindings\n`);
}, 120_000);

test('discards keys that were read ahead when the state advances', async () => {
  const { state } = await openFilledState();
  const many = thrown(() => state.liveKeys(FIRST, undefined));
  await state.readAhead(many);
  expect(state.liveKeys(FIRST, undefined)).toHaveLength(KEYS);
  state.advance({ index: 3, term: 1 }, [
    { kind: 'delete', key: keyOf(0), previousLease: LEASE },
    { kind: 'revision', revision: 3 },
  ]);
  await state.readAhead(thrown(() => state.liveKeys(FIRST, undefined)));
  expect(state.liveKeys(FIRST, undefined)).toHaveLength(KEYS - 1);
  await state.close();
}, 60_000);

function thrown(read: () => unknown): TooManyKeys {
  try {
    read();
  } catch (error) {
    if (error instanceof TooManyKeys) return error;
    throw error;
  }
  throw new Error('the read succeeded without a read-ahead');
}

test('a write that spans several transactions is atomic across a crash at any point', async () => {
  const dir = folder();
  const store = await Store.open(dir, CLUSTER);
  const key = (number: number): ByteString => `k${number}` as ByteString;
  await store.load(() => {
    for (let i = 0; i < 30_000; i += 1) store.key.put(key(i), Buffer.from('v'));
  });
  const writes = Array.from({ length: 30_000 }, (_, i) => ({
    ...({ table: 'key', key: key(i) } as const),
    value: i % 1_000 === 0 ? Buffer.from([0xff, i / 1_000]) : undefined,
  }));
  const before = store.meta;
  const auth = { ...before.auth, revision: 12 };
  const meta = { ...before, position: { index: 8, term: 2 }, revision: 9, auth };
  // Each copy holds what a crash at that moment would leave. There is one for each chunk of 5,000
  // writes, both while it is stored as a redo record and while it is applied.
  const copies: string[] = [];
  const crash = (): void => {
    const copy = folder();
    copyFileSync(join(dir, 'data.mdb'), join(copy, 'data.mdb'));
    copies.push(copy);
  };
  function* crashing(): Generator<TableWrite> {
    for (const [i, write] of writes.entries()) {
      if (i % 5_000 === 0) crash();
      yield write;
    }
    crash();
  }
  const put = store.key.put.bind(store.key);
  vi.spyOn(store.key, 'put').mockImplementation((name, value) => {
    if (Number(name.slice(1)) % 5_000 === 0) crash();
    put(name, value);
  });
  await store.commitInTurns(meta, crashing());
  await store.close();
  const seen = new Set<number>();
  for (const copy of [...copies, dir]) {
    const left = await Store.open(copy, CLUSTER);
    const { index } = left.meta.position;
    if (copy !== dir) seen.add(index);
    expect(left.key.count).toBe(index === 8 ? 30 : 30_000);
    expect(left.meta).toEqual(index === 8 ? meta : before);
    if (index === 8) expect(left.key.get(key(7_000))).toEqual(Buffer.from([0xff, 7]));
    // Redo records left by a crash must not become part of a later write.
    await left.commitInTurns(meta, writes.slice(0, 5));
    expect(left.key.count).toBe(index === 8 ? 30 : 29_996);
    await left.close();
  }
  expect([...seen]).toEqual([before.position.index, 8]);
}, 60_000);

nightlyTest('large-size')(
  'commits keys whose total length exceeds the maximum string length in one write',
  async () => {
    const store = await Store.open(folder(), CLUSTER);
    const long = 'k'.repeat(40_000) as ByteString;
    await store.load(() => store.key.put(long, Buffer.from('v')));
    const writes = Array.from({ length: 15_000 }, () => ({
      ...({ table: 'key', key: long, value: undefined } as const),
    }));
    await store.commitInTurns({ ...store.meta, revision: 9 }, writes);
    expect(store.key.count).toBe(0);
    await store.close();
  },
  120_000,
);
