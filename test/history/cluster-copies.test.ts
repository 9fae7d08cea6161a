import {
  copyFileSync,
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  renameSync,
  writeFileSync,
} from 'node:fs';
import { expect, test } from 'vitest';
import { type KeptCopies, keepCopy } from '../../src/history/replay/cluster-copies.ts';
import { FaultyDisk } from '../storage/faulty-disk.ts';
import { Folder } from '../storage/snapshot/file.ts';
import { compact, del, put, Recording } from './recording.ts';

const WRITES = [put('a', '1'), del('a')];
const COMPACTED = [...WRITES, put('b'), compact(4)];
/** What release 0.3.0 called a copy with `WRITES`. */
const RELEASED_NAME = `etcd-syncer-${process.getuid?.()}-cluster-5-1-3.db`;

/** Saves a snapshot of a cluster that has received these requests. */
async function keep(folder: Folder, requests: Uint8Array[]): Promise<KeptCopies> {
  await using recording = await new Recording().open();
  await recording.append(requests);
  await recording.close();
  const { out } = await recording.restore({ kind: 'revision', at: Number.POSITIVE_INFINITY });
  copyFileSync(out, folder.path('download'));
  return await keepCopy(folder.path('download'), 5n, folder.dir);
}

test('a copy keeps its name until a later one has its writes and more', async () => {
  using folder = new Folder();
  const first = await keep(folder, WRITES);
  expect(await keep(folder, WRITES)).toEqual({ ...first, replacesCopies: true });
  const { newest } = await keep(folder, [...WRITES, put('b')]);
  expect(readdirSync(folder.dir).map(name => folder.path(name))).toEqual([newest.path]);
});

test.each([
  ['fewer revisions', [put('a', '1')]],
  ['another value at the same revision', [put('a', '2'), del('a')]],
  ['other keys and more revisions', [put('b', '1'), del('b'), put('c')]],
])('a copy stays if the cluster was restored and has %s', async (_, requests) => {
  using folder = new Folder();
  const { path } = (await keep(folder, WRITES)).newest;
  const before = readFileSync(path);
  expect(await keep(folder, requests)).toMatchObject({
    earlier: [],
    skipped: [expect.stringContaining(path)],
  });
  expect(readFileSync(path).equals(before)).toBe(true);
});

test('the copy of an earlier release is found', async () => {
  using folder = new Folder();
  const path = folder.path(RELEASED_NAME);
  renameSync((await keep(folder, WRITES)).newest.path, path);
  expect((await keep(folder, COMPACTED)).earlier).toEqual([{ path, from: 1, to: 3 }]);
});

test.each<[string, (bytes: Buffer) => Buffer]>([
  ['is empty', () => Buffer.alloc(0)],
  ['is cut short', bytes => bytes.subarray(0, 8_192)],
  ['has a wrong hash', bytes => bytes.fill(0, bytes.length - 32)],
])('a copy that %s is skipped, but not deleted', async (_, damage) => {
  using folder = new Folder();
  const { path } = (await keep(folder, WRITES)).newest;
  writeFileSync(path, damage(readFileSync(path)));
  expect(await keep(folder, COMPACTED)).toMatchObject({
    earlier: [],
    skipped: [expect.stringContaining(path)],
  });
  expect(existsSync(path)).toBe(true);
});

test('an occupied name does not prevent a copy', async () => {
  using folder = new Folder();
  mkdirSync(folder.path(RELEASED_NAME));
  expect(await keep(folder, WRITES)).toMatchObject({ newest: { from: 1, to: 3 }, skipped: [] });
});

test.each(['file', 'folder'])(
  'a copy stays unless the %s of its successor is synced',
  async kind => {
    using folder = new Folder();
    const { newest } = await keep(folder, WRITES);
    const disk = await FaultyDisk.install();
    disk.failsSync = path => path === (kind === 'file' ? folder.path('download') : folder.dir);
    await expect(keep(folder, [...WRITES, put('b')])).rejects.toThrow('EIO');
    expect(existsSync(newest.path)).toBe(true);
  },
);
