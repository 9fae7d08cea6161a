// @module-tag ci

import { open } from 'node:fs/promises';
import * as fc from 'fast-check';
import { describe, expect, test, vi } from 'vitest';
import type { ByteString } from '../../../src/base/model/bytes.ts';
import { Database } from '../../../src/etcd/bbolt/database.ts';
import { DatabaseWriter, elementOf } from '../../../src/etcd/bbolt/database-writer.ts';
import { readMeta } from '../../../src/etcd/bbolt/meta.ts';
import { PageReader } from '../../../src/etcd/bbolt/page-reader.ts';
import { Folder } from './file.ts';

type Buckets = Readonly<Record<string, readonly (readonly [string, string])[]>>;

/** Writes the buckets in batches, then reads the file back with all of the reader's checks. */
async function roundTrip(buckets: Buckets, batchSize = 1_000) {
  using folder = new Folder();
  const path = folder.write(Buffer.alloc(0));
  await using handle = await open(path, 'w+');
  const writer = new DatabaseWriter(handle);
  for (const [name, rows] of Object.entries(buckets)) {
    const elements = rows.map(([key, value]) =>
      elementOf(Buffer.from(key, 'latin1'), Buffer.from(value, 'latin1')),
    );
    const batches = Array.from({ length: Math.ceil(rows.length / batchSize) }, (_, i) =>
      elements.slice(i * batchSize, (i + 1) * batchSize),
    );
    await writer.bucket(name as ByteString, batches);
  }
  const bytes = await writer.end();
  expect((await handle.stat()).size).toBe(bytes);
  const meta = await readMeta(path, bytes, async (start, length) => {
    const buffer = Buffer.alloc(length);
    await handle.read(buffer, 0, length, start);
    return buffer;
  });
  const database = new Database(new PageReader(path, handle, meta));
  const seen = database.pageSet();
  const found: Record<string, [string, string][]> = {};
  const shapes: Record<string, { leaves: number }> = {};
  for (const [name, bucket] of await database.buckets(seen)) {
    const rows: [string, string][] = [];
    let leaves = 0;
    for await (const leaf of database.leaves(bucket, seen)) {
      leaves += 1;
      for (let i = 0; i < leaf.count; i += 1) {
        rows.push([leaf.key(i).toString('latin1'), leaf.value(i).toString('latin1')]);
      }
    }
    found[name] = rows;
    shapes[name] = { leaves };
  }
  await database.checkFreelist(seen);
  return { found, shapes, meta };
}

const numbered = (count: number, value: (i: number) => string): [string, string][] =>
  Array.from({ length: count }, (_, i) => [String(i).padStart(8, '0'), value(i)]);

describe('the database writer', () => {
  test('writes an empty database and an empty bucket', async () => {
    expect((await roundTrip({})).found).toEqual({});
    expect((await roundTrip({ a: [] })).found).toEqual({ a: [] });
  });

  test('sorts buckets by name', async () => {
    const buckets: Buckets = { b: [['k', 'v']], a: [], c: [['', '']].slice(1) as [] };
    expect(Object.keys((await roundTrip(buckets)).found)).toEqual(['a', 'b', 'c']);
  });

  test('stores values of any size contiguously', async () => {
    const sizes = [0, 1, 4_000, 4_047, 4_048, 4_049, 4_096, 8_192, 3_000_000, 10];
    const rows = numbered(sizes.length, i => 'x'.repeat(sizes[i] ?? 0));
    expect((await roundTrip({ key: rows })).found).toEqual({ key: rows });
  });

  test('builds as many tree levels as needed, with full leaves', async () => {
    // More leaves than two levels of branches can address.
    const rows = numbered(70_000, i => 'x'.repeat(1_000 + (i % 3)));
    const { found, shapes } = await roundTrip({ key: rows });
    expect(found.key).toHaveLength(rows.length);
    expect(found.key).toEqual(rows);
    expect(shapes.key?.leaves).toBe(Math.ceil(rows.length / 3));
  });

  test('stores long keys in branch pages', async () => {
    const rows = numbered(300, () => 'v').map(([k, v]): [string, string] => [
      k + 'k'.repeat(30_000),
      v,
    ]);
    expect((await roundTrip({ key: rows }, 7)).found).toEqual({ key: rows });
  });

  test('round-trips arbitrary keys and values', async () => {
    const row = fc.tuple(
      fc.string({ minLength: 1, maxLength: 40, unit: 'binary-ascii' }),
      fc.nat(6_000).map(length => 'y'.repeat(length)),
    );
    const rows = fc
      .uniqueArray(row, { selector: ([key]) => key, maxLength: 400 })
      .map(all => all.sort(([a], [b]) => (a < b ? -1 : 1)));
    await fc.assert(
      fc.asyncProperty(rows, fc.integer({ min: 1, max: 50 }), async (all, batchSize) => {
        expect((await roundTrip({ key: all }, batchSize)).found).toEqual({ key: all });
      }),
      { numRuns: 50 },
    );
  });
});

test.each([0, 3])('a failed write is thrown, in a database with %i large rows', async length => {
  using folder = new Folder();
  await using handle = await open(folder.write(Buffer.alloc(0)), 'w+');
  vi.spyOn(handle, 'writev').mockRejectedValueOnce(new Error('the disk is full'));
  const writer = new DatabaseWriter(handle);
  const batches = Array.from({ length }, (_, i) => [
    elementOf(Buffer.of(i), Buffer.alloc(2 ** 20)),
  ]);
  const writing = writer.bucket('key' as ByteString, batches).then(() => writer.end());
  await expect(writing).rejects.toThrow('the disk is full');
});
