// @module-tag ci

import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import * as fc from 'fast-check';
import { afterEach, expect, test } from 'vitest';
import { NEW_AUTH_STATE } from '../../../src/base/model/auth.ts';
import { type ByteString, utf8ToByteString } from '../../../src/base/model/bytes.ts';
import type { Change, KeyRecord } from '../../../src/base/model/changes.ts';
import { State } from '../../../src/storage/state/state.ts';
import { MemoryState } from '../../apply/memory-state.ts';

const dirs: string[] = [];

function folder(): string {
  const dir = mkdtempSync(join(tmpdir(), 'etcd-syncer-state-'));
  dirs.push(dir);
  return dir;
}

afterEach(() => {
  for (const dir of dirs.splice(0)) rmSync(dir, { recursive: true, force: true });
});

function put(key: string, revision: number, lease = 0n, previousLease = 0n): Change {
  const record: KeyRecord = {
    createRevision: revision,
    modRevision: revision,
    version: 1,
    lease,
    value: Buffer.from(`v${revision}`),
  };
  return { kind: 'put', key: key as ByteString, record, previousLease };
}

function keysOf(
  state: {
    scanKeys(
      start: ByteString,
      end: ByteString | undefined,
    ): Iterable<readonly [ByteString, KeyRecord]>;
  },
  start = '',
  end?: string,
): string[] {
  return [...state.scanKeys(start as ByteString, end as ByteString | undefined)].map(
    ([key, { modRevision }]) => `${key}@${modRevision}`,
  );
}

// Short keys and keys near the length at which the store groups them, including the bytes 0x00 and
// 0xff.
const long = 'L'.repeat(1_899);
const keyPool = [
  'a',
  'b',
  '\x00',
  '\xff',
  long,
  `${long}a`,
  `${long}aa`,
  `${long}ab`,
  `${long}a\x00`,
  `${long}\xff`,
  `${long}b`,
  `${long}bzz`,
];

/** Two lease IDs, and 0n for no lease. */
const LEASES = [0n, 7n, -1n] as const;

test('matches a plain map for any sequence of changes, confirmations and restarts', async () => {
  const step = fc.record({
    key: fc.constantFrom(...keyPool),
    lease: fc.constantFrom(...LEASES),
    what: fc.constantFrom('put', 'put', 'delete', 'delete-keys'),
    next: fc.constantFrom('nothing', 'nothing', 'confirm', 'confirm the one before', 'reopen'),
    start: fc.constantFrom('', ...keyPool),
    end: fc.constantFrom(undefined, ...keyPool),
  });
  await fc.assert(
    fc.asyncProperty(fc.array(step, { maxLength: 25 }), async steps => {
      const dir = folder();
      let state = await State.open(dir, 5n);
      const model = new MemoryState();
      const confirmed = new MemoryState();
      const waiting: Change[][] = [];
      let index = 0;
      for (const { key: name, lease, what, next, start, end } of steps) {
        index += 1;
        const key = name as ByteString;
        const previousLease = model.getKeyHead(key)?.lease ?? 0n;
        const range = [start as ByteString, end as ByteString | undefined] as const;
        const changes: Change[] = [];
        if (what === 'put') changes.push(put(key, index, lease, previousLease));
        else if (what === 'delete-keys')
          changes.push({ kind: what, keys: model.liveKeys(...range) });
        else if (model.getKeyHead(key) !== undefined) {
          changes.push({ kind: 'delete', key, previousLease });
        }
        state.advance({ index, term: 1 }, changes);
        model.advance(changes);
        waiting.push(changes);
        if (next !== 'nothing') {
          const isBehind = next === 'confirm the one before';
          await state.confirm(isBehind ? index - 1 : index, 0);
          for (const done of waiting.splice(0, waiting.length - (isBehind ? 1 : 0))) {
            confirmed.advance(done);
          }
        }
        if (next === 'reopen') {
          await state.close();
          state = await State.open(dir, 5n);
          expect(state.confirmed.index).toBe(index);
        }
        if (waiting.length === 0) expect(state.overlayBytes).toBe(0);
        expect(keysOf(state, start, end)).toEqual(keysOf(model, start, end));
        expect(keysOf(state.confirmedReader, start, end)).toEqual(keysOf(confirmed, start, end));
        expect(state.getKey(key)?.modRevision).toBe(model.getKey(key)?.modRevision);
        for (const id of LEASES) {
          expect([...state.scanAttachments(id)]).toEqual([...model.scanAttachments(id)]);
          expect([...state.confirmedReader.scanAttachments(id)]).toEqual([
            ...confirmed.scanAttachments(id),
          ]);
        }
      }
      await state.close();
    }),
    { numRuns: 60 },
  );
});

test('counts overwritten values toward memory use until they are confirmed', async () => {
  const state = await State.open(folder(), 5n);
  const value = Buffer.alloc(100_000);
  for (let index = 1; index <= 1_000; index += 1) {
    const change = put('hot', index) as Extract<Change, { kind: 'put' }>;
    state.advance({ index, term: 1 }, [{ ...change, record: { ...change.record, value } }]);
  }
  expect(state.overlayBytes).toBeGreaterThan(100_000_000);
  await state.confirm(400, 0);
  expect(state.overlayBytes).toBeGreaterThan(60_000_000);
  expect(state.overlayBytes).toBeLessThan(61_000_000);
  await state.confirm(1_000, 0);
  expect(state.overlayBytes).toBe(0);
  await state.close();
});

test('a range scan finds all unconfirmed keys after a large number of confirmed ones', async () => {
  const state = await State.open(folder(), 5n);
  let index = 0;
  const putNext = (): string => {
    index += 1;
    const key = String(index).padStart(6, '0');
    state.advance({ index, term: 1 }, [put(key, index)]);
    return key;
  };
  for (let round = 0; round < 3; round += 1) {
    for (let i = 0; i < 2_000; i += 1) putNext();
    await state.confirm(index, 0);
    // The first of these puts drops the confirmed keys from the overlay.
    const keys = Array.from({ length: 3 }, putNext);
    expect(keysOf(state, keys[0])).toEqual(keys.map((key, i) => `${key}@${index - 2 + i}`));
  }
  await state.close();
});

test("attachments follow a key's lease, including negative lease IDs", async () => {
  const state = await State.open(folder(), 5n);
  state.advance({ index: 1, term: 1 }, [
    { kind: 'lease-grant', id: -1n, ttl: 10 },
    { kind: 'lease-grant', id: 7n, ttl: 20 },
    put('b', 2, -1n),
    put('a', 2, -1n),
  ]);
  expect([...state.scanAttachments(-1n)]).toEqual(['a', 'b']);
  state.advance({ index: 2, term: 1 }, [put('a', 3, 7n, -1n)]);
  await state.confirm(1, 1);
  expect([...state.scanAttachments(-1n)]).toEqual(['b']);
  expect([...state.confirmedReader.scanAttachments(-1n)]).toEqual(['a', 'b']);
  expect([...state.scanAttachments(7n)]).toEqual(['a']);
  expect([...state.leases()].map(([id, { ttl }]) => [id, ttl])).toEqual([
    [7n, 20],
    [-1n, 10],
  ]);
  await state.close();
});

test('refuses the state of another cluster', async () => {
  const dir = folder();
  const state = await State.open(dir, 5n);
  state.advance({ index: 1, term: 1 }, [{ kind: 'revision', revision: 2 }]);
  await state.confirm(1, 1);
  await state.close();
  await expect(State.open(dir, 6n)).rejects.toMatchObject({ code: 'SOURCE_CLUSTER_MISMATCH' });
});

test('SIGKILL at any moment leaves a complete transaction and its index', async () => {
  const dir = folder();
  const script = `
    const { State } = await import(${JSON.stringify(new URL('../../../src/storage/state/state.ts', import.meta.url).href)});
    const state = await State.open(${JSON.stringify(dir)}, 5n);
    for (let index = state.confirmed.index + 1; ; index += 1) {
      const changes = [];
      for (let k = 0; k < 50; k += 1) changes.push({ kind: 'put', key: 'k' + k, previousLease: 0n,
        record: { createRevision: 1, modRevision: index, version: 1, lease: 0n, value: Buffer.alloc(10) } });
      state.advance({ index, term: 1 }, changes);
      await state.confirm(index, 0);
      if (index % 10 === 0) process.stdout.write('.');
    }`;
  let before = 0;
  for (let round = 0; round < 4; round += 1) {
    const child = spawn(
      process.execPath,
      ['--import', 'tsx', '--input-type=module', '-e', script],
      { stdio: ['ignore', 'pipe', 'inherit'] },
    );
    await once(child.stdout, 'data');
    await new Promise(resolve => setTimeout(resolve, 20 * round));
    child.kill('SIGKILL');
    await once(child, 'exit');
    const state = await State.open(dir, 5n);
    const { index } = state.confirmed;
    expect(index).toBeGreaterThan(before);
    before = index;
    expect(new Set(keysOf(state).map(text => text.split('@')[1]))).toEqual(
      new Set([String(index)]),
    );
    await state.close();
  }
}, 60_000);

test('byte strings of UTF-8 text sort in byte order', () => {
  const [a, b] = [utf8ToByteString('\uff61'), utf8ToByteString('\u{10000}')];
  expect(a < b).toBe(true);
});

test('each auth change counts all users toward memory use, because it holds a copy of them', async () => {
  const state = await State.open(folder(), 5n);
  const names = Array.from({ length: 1_000 }, (_, number) => utf8ToByteString(`user/${number}`));
  const user = { password: Buffer.of(), roles: [], noPassword: undefined };
  const users = new Map(names.map(name => [name, { ...user, name }]));
  const auth = { ...NEW_AUTH_STATE, users };
  for (let index = 1; index <= 100; index += 1) {
    state.advance({ index, term: 1 }, [{ kind: 'auth', auth, mutation: { kind: 'enable' } }]);
  }
  expect(state.overlayBytes).toBeGreaterThan(1_000_000);
  await state.confirm(100, 0);
  expect(state.overlayBytes).toBe(0);
  await state.close();
});

test('a key with a value larger than 16 MiB keeps its lease', async () => {
  const state = await State.open(folder(), 7n);
  const change = put('large', 2, 5n) as Extract<Change, { kind: 'put' }>;
  const value = Buffer.alloc(17 * 1024 * 1024, 'x');
  state.advance({ index: 1, term: 1 }, [{ ...change, record: { ...change.record, value } }]);
  await state.confirm(1, 0);
  expect(state.getKeyHead('large' as ByteString)).toMatchObject({ lease: 5n, modRevision: 2 });
  expect(value.equals(state.getKey('large' as ByteString)?.value ?? value.subarray(1))).toBe(true);
  await state.close();
});
