import { mkdtempSync, rmSync } from 'node:fs';
import { open } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { crc32 } from 'node:zlib';
import { expect, onTestFinished, test, vi } from 'vitest';
import type { ByteString } from '../../src/base/model/bytes.ts';
import { DatabaseWriter, elementOf } from '../../src/etcd/bbolt/database-writer.ts';
import { writeKeyValue } from '../../src/etcd/wire/backend-encode.ts';
import { Writer } from '../../src/etcd/wire/cursor.ts';
import { compactedRows } from '../../src/history/restore/compaction.ts';
import { finishDatabase } from '../../src/storage/snapshot/new-database.ts';
import {
  BucketName,
  encodeRevision,
  mainRevision,
  writeRowKey,
} from '../../src/storage/snapshot/schema.ts';
import { SnapshotFile } from '../../src/storage/snapshot/snapshot-file.ts';

/** A row. Version 0 is a tombstone. */
type Write = readonly [revision: number, key: string, version: number];

async function fileOf(writes: readonly Write[], finished: number, scheduled = finished) {
  const dir = mkdtempSync(join(tmpdir(), 'etcd-syncer-compaction-'));
  onTestFinished(() => rmSync(dir, { recursive: true }));
  const rows = writes.map(([revision, key, version], sub) => {
    const [rowKey, row] = [new Writer(), new Writer()];
    writeRowKey(rowKey, revision, sub, version === 0);
    const value = Buffer.alloc(1_000);
    const record = { createRevision: 1, modRevision: revision, version, lease: 0n, value };
    writeKeyValue(row, key as ByteString, version === 0 ? undefined : record);
    return elementOf(rowKey.take(), row.take());
  });
  const meta = Object.entries({ finishedCompactRev: finished, scheduledCompactRev: scheduled });
  await using handle = await open(join(dir, 'db'), 'wx+');
  const database = new DatabaseWriter(handle);
  await database.bucket(BucketName.Key, [rows]);
  await database.bucket(BucketName.Lease, []);
  await database.bucket(BucketName.Meta, [
    meta.map(([name, revision]) => elementOf(Buffer.from(name), encodeRevision(revision))),
  ]);
  await finishDatabase(database, undefined);
  return await SnapshotFile.open(join(dir, 'db'));
}

async function compact(file: SnapshotFile, revision: number, keysPerPass = 1_000) {
  const result = { revisions: [] as number[], keys: 0 };
  for await (const rows of compactedRows({
    files: [file],
    revision,
    lastRevision: Number.POSITIVE_INFINITY,
    onLiveKey: () => result.keys++,
    signal: new AbortController().signal,
    keysPerPass,
  }))
    for (const { bytes, start, keySize } of rows)
      result.revisions.push(mainRevision(Buffer.from(bytes), start, keySize));
  return result;
}

/** etcd's rule, applied to each row in turn. */
function keptBy(revision: number, writes: readonly Write[]): Write[] {
  return writes.filter(
    ([written, key, version], i) =>
      (version > 0 || written >= revision) &&
      !writes.slice(i + 1).some(([later, other]) => other === key && later <= revision),
  );
}

/** Creates, updates and deletes 60 keys, in transactions of three writes. */
function churn(length: number): Write[] {
  const versions = new Map<string, number>();
  return Array.from({ length }, (_, i) => {
    const key = `key-${crc32(`key ${i}`) % 60}`;
    const previous = versions.get(key) ?? 0;
    const version = previous > 0 && crc32(`delete ${i}`) % 3 === 0 ? 0 : previous + 1;
    versions.set(key, version);
    return [2 + Math.floor(i / 3), key, version];
  });
}

test.each([
  { finished: 1, revision: 1, keysPerPass: 1_000 },
  { finished: 100, revision: 100, keysPerPass: 1_000 },
  { finished: 100, revision: 110, keysPerPass: 1_000 },
  { finished: 100, revision: 700, keysPerPass: 1_000 },
  { finished: 795, revision: 798, keysPerPass: 1_000 },
  { finished: 100, revision: 110, keysPerPass: 7 },
  { finished: 100, revision: 700, keysPerPass: 7 },
])(
  'a compaction keeps the rows that etcd keeps: %o',
  async ({ finished, revision, keysPerPass }) => {
    const writes = churn(2_400);
    // The member was still working on the later compaction.
    await using file = await fileOf(keptBy(finished, writes), finished, revision);
    expect(await compact(file, revision, keysPerPass)).toEqual({
      revisions: keptBy(revision, writes).map(([written]) => written),
      keys: keptBy(Number.POSITIVE_INFINITY, writes).length,
    });
  },
);

test('the search ends at the finished compaction', async () => {
  const writes = Array.from({ length: 9_000 }, (_, i): Write => [2 + i, `key-${i}`, 2]);
  await using file = await fileOf([...writes, [9_002, 'key-0', 3]], 9_001);
  const scanKeys = file.scanKeys.bind(file);
  const read = { ascending: 0, descending: 0 };
  vi.spyOn(file, 'scanKeys').mockImplementation(async function* (options) {
    for await (const leaves of scanKeys(options))
      for (const leaf of leaves) {
        read[options.direction ?? 'ascending'] += leaf.count;
        yield [leaf];
      }
  });
  expect((await compact(file, 9_002)).revisions[0]).toBe(3);
  expect(read.ascending).toBe(9_001);
  expect(read.descending).toBeLessThan(1_000);
});

test('a deleted key stays deleted if a finished compaction has left its rows', async () => {
  await using file = await fileOf(
    [
      [2, 'a', 1],
      [3, 'a', 0],
      [4, 'b', 1],
      [5, 'b', 1],
      [6, 'b', 0],
    ],
    4,
  );
  expect((await compact(file, 7)).revisions).toEqual([2, 3]);
});

test("a put at the compaction's revision removes the tombstone before it", async () => {
  await using file = await fileOf(
    [
      [2, 'a', 1],
      [3, 'a', 0],
      [3, 'a', 1],
    ],
    1,
  );
  expect(await compact(file, 3)).toEqual({ revisions: [3], keys: 1 });
});

test('keys with the same hash are told apart, even if they exceed a pass', async () => {
  const [a, b] = ['plumless', 'buckeroo'];
  expect(crc32(a)).toBe(crc32(b));
  await using file = await fileOf(
    [
      [2, a, 2],
      [3, b, 1],
      [4, b, 2],
    ],
    1,
  );
  expect(await compact(file, 4, 1)).toEqual({ revisions: [2, 4], keys: 2 });
});
