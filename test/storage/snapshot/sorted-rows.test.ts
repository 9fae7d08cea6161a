import { readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { open } from 'node:fs/promises';
import { expect, test } from 'vitest';
import { NEW_AUTH_STATE } from '../../../src/base/model/auth.ts';
import {
  KeySnapshotFile,
  KeySnapshotWriter,
} from '../../../src/storage/snapshot/key-snapshot-file.ts';
import { SnapshotFile } from '../../../src/storage/snapshot/snapshot-file.ts';
import { SortedRows } from '../../../src/storage/snapshot/sorted-rows.ts';
import { seededRandom } from '../../kit/load.ts';
import { Folder } from './file.ts';
import { Image, inlineValue } from './image.ts';
import { etcdBuckets, etcdImage, row, tombstone } from './records.ts';

const signal = new AbortController().signal;

/** Random writes, whose keys cover all byte values. A few keys and values exceed the buffers. */
function randomWrites(seed: number) {
  const random = seededRandom(seed);
  const pick = (count: number): number => Math.floor(random() * count);
  const keys = Array.from({ length: 300 }, (_, i) =>
    Buffer.from([...Buffer.alloc(i < 3 ? 40_000 : pick(3), 'k'), pick(256)]),
  );
  const current = new Map<string, string>();
  const writes = Array.from({ length: 1_500 }, (_, i) => {
    const key = keys[pick(keys.length)] as Buffer;
    const isPut = random() < 0.75;
    const value = `value ${i}`.padEnd(i === 1_490 ? 1_200_000 : 0);
    if (isPut) current.set(key.toString('hex'), value);
    else current.delete(key.toString('hex'));
    return { isPut, element: isPut ? row(i + 2, key, { value }) : tombstone(i + 2, key) };
  });
  return { writes, expected: [...current].sort(([a], [b]) => (a < b ? -1 : 1)) };
}

async function read(rows: SortedRows) {
  const found: [string, string][] = [];
  for await (const batch of rows.batches())
    for (const { key, record } of batch)
      found.push([Buffer.from(key, 'latin1').toString('hex'), String(record.value)]);
  return found;
}

type Writes = ReturnType<typeof randomWrites>['writes'];

const FORMATS = {
  "etcd's database": (folder: Folder, writes: Writes) =>
    SnapshotFile.open(folder.write(etcdImage({ key: writes.map(each => each.element) }).build())),
  'a key snapshot': async (folder: Folder, writes: Writes) => {
    await using handle = await open(folder.path('file.db'), 'w');
    const writer = new KeySnapshotWriter(handle);
    for (const { element, isPut } of writes) await writer.add(Buffer.from(element.value), isPut);
    await writer.end([], { revision: 2_000, compactRevision: -1, auth: NEW_AUTH_STATE });
    return await KeySnapshotFile.open(folder.path('file.db'));
  },
};

test.for(Object.entries(FORMATS))('yields the newest row of each key of %s', async ([, write]) => {
  for (const [seed, runRows] of [1, 7, 100, 10_000].entries()) {
    using folder = new Folder();
    const { writes, expected } = randomWrites(seed);
    await using file = await write(folder, writes);
    const options = { dir: folder.dir, onProgress: () => undefined, signal, runRows };
    await using rows = await SortedRows.of(file, options);
    expect(readdirSync(folder.dir)).toEqual(['file.db']);
    expect(await read(rows)).toEqual(expected);
    expect(rows.done).toBe(writes.length);
  }
});

test('reads rows from an inline page, and none from an empty bucket', async () => {
  for (const key of [[row(2, 'b'), row(3, 'a')], []]) {
    using folder = new Folder();
    const image = new Image();
    etcdBuckets(image, { key: inlineValue(key) });
    await using file = await SnapshotFile.open(folder.write(image.build()));
    await using rows = await SortedRows.of(file, { dir: folder.dir, onProgress() {}, signal });
    expect((await read(rows)).map(([name]) => name)).toEqual(key.length > 0 ? ['61', '62'] : []);
  }
});

test('reports a file that changes between the passes', async () => {
  using folder = new Folder();
  const path = folder.write(etcdImage({ key: [row(2, 'the-key')] }).build());
  await using file = await SnapshotFile.open(path);
  await using rows = await SortedRows.of(file, { dir: folder.dir, onProgress() {}, signal });
  writeFileSync(path, readFileSync(path, 'latin1').replace('the-key', 'another'), 'latin1');
  await expect(read(rows)).rejects.toMatchObject({ code: 'SNAPSHOT_DAMAGED' });
});
