// @module-tag data-safety

import { hash } from 'node:crypto';
import { describe, expect, test, vi } from 'vitest';
import { SyncerError } from '../../../src/base/errors/errors.ts';
import { createLogger } from '../../../src/base/logger.ts';
import { required } from '../../../src/base/util/required.ts';
import { type Catalog, periodsOf, readCatalog } from '../../../src/history/archive/catalog.ts';
import type { Damage, HeaderFields } from '../../../src/history/archive/format/header.ts';
import { baseName, sliceName } from '../../../src/history/archive/format/names.ts';
import { openSlice, sealSlice } from '../../../src/history/archive/format/slice.ts';
import { checkObjects, firstUnproven } from '../../../src/history/archive/upkeep/check-objects.ts';
import { currentBase, withDamage } from '../../../src/history/archive/upkeep/damage.ts';
import { confirmKeys, untilKeyConfirmed } from '../../../src/history/archive/upkeep/key-use.ts';
import { deleteBefore, findOldestNeeded } from '../../../src/history/archive/upkeep/retention.ts';
import { useFakeClock } from '../../kit/clock.ts';
import { MemoryStore } from './memory-store.ts';

const { signal } = new AbortController();
const CONTENTS = { facts: { min_lease_ttl: 2, eras: [], readings: [] }, marks: [], entries: [] };
const FIELDS = {
  timeline: 1,
  began: 1,
  writer: '0123456789abcdef',
  cluster: 7n,
  source: 'raft' as const,
  after: 1,
  last: 1,
  revision: 1,
  keys: [],
  oldest: 1,
};

function baseAt(number: number): string {
  const place = { announcer: number, firstSlice: number, timeline: 1, clusterId: 7n };
  return baseName({ ...place, index: 1, revision: 1, timeMs: number * 1_000, isEncrypted: false });
}

/** Has 12 slices, and bases at 1, 5 and 9. Both clocks show N seconds at slice N. Slice 8 repeats 6 and 7. */
async function newArchive(fieldsOf = (_: number): Partial<HeaderFields> => ({})) {
  const store = new MemoryStore();
  const ids: string[] = [];
  for (let number = 1; number <= 12; number += 1) {
    store.now = () => number * 1_000;
    const [name, body] = [baseAt(number), Buffer.from(`base ${number}`)];
    const announced = { name, sha256: hash('sha256', body), bytes: body.length, database_bytes: 9 };
    const base = number % 4 === 1 ? announced : undefined;
    const first = number === 8 ? 6 : number;
    const own = { number, first, previous: ids[first - 1], time_ms: number * 1_000, base };
    const slice = await sealSlice({ ...FIELDS, ...own, ...fieldsOf(number) }, CONTENTS, []);
    ids[number] = slice.header.id;
    await store.create(sliceName(number), slice.bytes);
    if (base !== undefined) await store.create(name, body);
  }
  const catalog = await readCatalog(store, signal);
  store.requests.length = 0;
  return { store, catalog };
}

function change(store: MemoryStore, name: string, edit: (bytes: Buffer) => Buffer): void {
  const object = required(store.objects.get(name), name);
  object.bytes = edit(object.bytes);
}

const flipLastByte = (bytes: Buffer) =>
  Buffer.concat([bytes.subarray(0, -1), Buffer.of(~(bytes.at(-1) ?? 0))]);

function withHead({ ends, bases }: Catalog, fields: Partial<HeaderFields>): Catalog {
  return { bases, ends: ends.map(end => ({ ...end, ...fields })) };
}

/** Such as "1-6 9-12", in seconds. */
function claimed(catalog: Catalog): string {
  const seconds = (time: string) => Date.parse(time) / 1_000;
  return periodsOf(catalog)
    .map(({ from, to }) => `${seconds(from)}-${seconds(to)}`)
    .join(' ');
}

describe('the check of the objects', () => {
  test('reads what came after the proven base, and lists the rest', async () => {
    const { store, catalog } = await newArchive(() => ({ proven_ms: 9_500 }));
    const readFrom = firstUnproven(catalog);
    expect(await checkObjects(store, catalog, { readFrom }, signal)).toMatchObject({
      slices_listed: 12,
      slices_read: 4,
      hidden: 0,
      bases_listed: 3,
      bases_read: 1,
      faults: [],
      newestStoredMs: 12_000,
    });
  });

  type Fault = (store: MemoryStore) => unknown;
  const remove =
    (...names: string[]): Fault =>
    store =>
      names.map(name => store.objects.delete(name));
  const edit =
    (name: string, how: (bytes: Buffer) => Buffer): Fault =>
    store =>
      change(store, name, how);
  const replace =
    (number: number, fields: Partial<HeaderFields>): Fault =>
    async store => {
      const other = await newArchive(each => (each === number ? fields : {}));
      const { bytes } = required(other.store.objects.get(sliceName(number)), 'the slice');
      change(store, sliceName(number), () => bytes);
    };
  const cut = (bytes: Buffer) => bytes.subarray(0, -1);

  test.each<[string, Fault, string, string]>([
    ['missing slices', remove(sliceName(6), sliceName(7)), 'up to 7', '1-5 9-12'],
    ['a missing newest slice', remove(sliceName(12)), 'is missing', '1-11'],
    ['a missing announcer', remove(sliceName(5)), 'is missing', '1-4 9-12'],
    ['a truncated slice', edit(sliceName(3), cut), 'is truncated', '1-2 5-12'],
    ['an altered slice', edit(sliceName(11), flipLastByte), 'has been altered', '1-10'],
    ["another cluster's slice", replace(3, { cluster: 8n }), 'another cluster', '1-2 5-12'],
    ['a forged slice', replace(3, { revision: 2 }), 'does not follow', '1-2 5-12'],
    ['a forged newest slice', replace(12, { revision: 2 }), 'has been replaced', '1-11'],
    ['a missing first base', remove(baseAt(1)), 'is missing', '5-12'],
    ['a truncated base', edit(baseAt(1), cut), 'has 5 bytes instead of 6', '5-12'],
    ['an altered later base', edit(baseAt(9), flipLastByte), 'has been altered', '1-12'],
  ])('finds %s, and the periods leave out what is lost', async (_, fault, reason, periods) => {
    const { store, catalog } = await newArchive();
    await fault(store);
    const { faults, damaged } = await checkObjects(store, catalog, { readFrom: 1 }, signal);
    expect(faults).toEqual([
      { object: expect.any(String), reason: expect.stringContaining(reason) },
    ]);
    const recorded = withHead(catalog, { damaged });
    expect(claimed(recorded)).toBe(periods);
    expect(currentBase(recorded) !== undefined).toBe(periods.endsWith('-12'));
    expect((await checkObjects(store, recorded, { readFrom: 1 }, signal)).faults).toEqual([]);
  });

  test('finds a hole in the entries, and a base that no slice announces', async () => {
    const { store } = await newArchive(number => (number > 10 ? { after: 2, last: 2 } : {}));
    await store.create(baseAt(3), Buffer.from('forged'));
    const catalog = await readCatalog(store, signal);
    const { faults } = await checkObjects(store, catalog, { readFrom: 1 }, signal);
    expect(faults.map(({ object }) => object)).toEqual([sliceName(11), baseAt(3)]);
  });

  test('does not report a failed request as damage', async () => {
    const { store, catalog } = await newArchive();
    await checkObjects(store, catalog, { readFrom: 9 }, signal);
    for (const failing of new Set(store.requests)) {
      store.before = (request, name) => {
        if (`${request} ${name}` === failing) throw new SyncerError('ARCHIVE_STORE', 'down');
      };
      await expect(checkObjects(store, catalog, { readFrom: 9 }, signal)).rejects.toThrow('down');
    }
  });

  test('any amount of damage fits into a header, and none is forgotten', async () => {
    const numbers = Array.from({ length: 100 }, (_, i) => 999_999_000 + 3 * i);
    let damaged: Damage[] = [];
    for (const first of numbers)
      damaged = withDamage(damaged, { only_base: true, intact_ms: 8e15, last: first, first });
    const isCovered = (number: number) =>
      damaged.some(({ first, last }) => first <= number && number <= last);
    expect(numbers.every(isCovered)).toBe(true);
    const keys = Array.from({ length: 32 }, () => 'f'.repeat(16));
    const fields = { ...FIELDS, number: 1, first: 1, time_ms: 0, damaged };
    expect((await sealSlice({ ...fields, keys }, CONTENTS, [])).header.damaged).toEqual(damaged);
    expect(await openSlice(await sealSlice(fields, CONTENTS, []), [])).toEqual(CONTENTS);
  });
});

describe('retention', () => {
  test.each([
    [6_000, 6_000, 5],
    [99_000, 6_000, 5],
    [6_000, 99_000, 5],
    [99_000, 99_000, 9],
    [99_000, 500, undefined],
  ])('with cutoffs at %i and %i keeps slice %s', async (ownMs, storeMs, oldest) => {
    const { store, catalog } = await newArchive();
    expect(await findOldestNeeded(store, catalog, { ownMs, storeMs }, signal)).toBe(oldest);
  });

  test('does not rely on a damaged base', async () => {
    const damaged = [{ first: 5, last: 5, intact_ms: 5_000, only_base: true as const }];
    const { store, catalog } = await newArchive(() => ({ damaged }));
    expect(await findOldestNeeded(store, catalog, { ownMs: 6_000, storeMs: 6_000 }, signal)).toBe(
      1,
    );
  });

  test('keeps the slices of a later base that begins earlier', async () => {
    const { store, catalog } = await newArchive();
    const bases = catalog.bases.map(each =>
      each.announcer === 9 ? { ...each, firstSlice: 3 } : each,
    );
    const cutoffs = { ownMs: 6_000, storeMs: 6_000 };
    expect(await findOldestNeeded(store, { ...catalog, bases }, cutoffs, signal)).toBe(3);
  });

  test('deletes the bases first, and everything from the oldest on', async () => {
    const { store } = await newArchive();
    await deleteBefore(store, { oldest: 9, storeMs: 9_500 }, signal);
    expect(store.requests.filter(request => request.startsWith('delete'))).toEqual(
      [baseAt(1), baseAt(5), ...[1, 2, 3, 4, 5, 6, 7, 8].map(sliceName)].map(
        name => `delete ${name}`,
      ),
    );
  });

  test('stops at the first delete that the store refuses', async () => {
    const { store } = await newArchive();
    store.allowsDeletes = false;
    const result = await deleteBefore(store, { oldest: 9, storeMs: 9_500 }, signal);
    expect(result).toEqual({ deleted: 0, isRefused: true });
    expect(store.requests).toEqual(['list bases/', `delete ${baseAt(1)}`]);
  });

  test('deletes nothing recent, whatever a header says', async () => {
    const { store } = await newArchive();
    expect((await deleteBefore(store, { oldest: 12, storeMs: 500 }, signal)).deleted).toBe(0);
  });
});

test("the key's confirmation is polled with backoff, until a command has used the key", async () => {
  useFakeClock();
  const store = new MemoryStore();
  const [ours, former] = ['a'.repeat(16), 'b'.repeat(16)];
  await confirmKeys(store, [{ secret: '', fingerprint: former }], signal);
  const logger = createLogger({ level: 'error', format: 'json' });
  const confirmed = vi.fn();
  void untilKeyConfirmed(store, [ours], logger, signal).then(confirmed);
  await vi.advanceTimersByTimeAsync(24 * 3_600_000);
  expect(confirmed).not.toHaveBeenCalled();
  expect(store.requests.length).toBeLessThan(60);
  await confirmKeys(store, [{ secret: '', fingerprint: ours }], signal);
  await vi.advanceTimersByTimeAsync(30 * 60_000);
  expect(confirmed).toHaveBeenCalledWith(true);
});

test('objects that survive only as noncurrent versions are counted, unless they have expired', async () => {
  const { store, catalog } = await newArchive();
  for (const name of [sliceName(1), baseAt(1), sliceName(6), baseAt(9)]) store.hidden.add(name);
  const checked = await checkObjects(
    store,
    withHead(catalog, { oldest: 5 }),
    { readFrom: 9 },
    signal,
  );
  expect(checked).toMatchObject({ hidden: 2, faults: [] });
});

test.each([
  ['nothing', [], false],
  ['an expired base', [baseAt(1), sliceName(1)], false],
  ['a needed base', [baseAt(5)], true],
  ['the newest slice', [sliceName(12)], true],
])('the catalog tells a reader of tampering with %s', async (_, names, isTampered) => {
  const { store } = await newArchive(number => ({ oldest: Math.min(number, 5) }));
  for (const name of names) store.hidden.add(name);
  expect(await readCatalog(store, signal)).toMatchObject({ isTampered });
});
