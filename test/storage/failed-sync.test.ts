import { existsSync, mkdirSync, readdirSync, writeFileSync } from 'node:fs';
import { expect, test, vi } from 'vitest';
import { makeDirectory } from '../../src/base/util/files.ts';
import type { Entry } from '../../src/etcd/wire/types.ts';
import { encodeMark, TimeMarks } from '../../src/history/store/time-marks.ts';
import { AtomicFile, LINE_FORMAT } from '../../src/storage/data-dir/atomic-file.ts';
import { DataDir } from '../../src/storage/data-dir/data-dir.ts';
import { closeStorage, openStorage } from '../../src/storage/data-dir/storage.ts';
import { SegmentedLog } from '../../src/storage/log/segmented-log.ts';
import { PendingSnapshots } from '../../src/storage/snapshot/pending-snapshots.ts';
import { Generations } from '../../src/storage/state/generations.ts';
import { FaultyDisk, fileHandlePrototype } from './faulty-disk.ts';
import { openFilesIn } from './open-files.ts';
import { Folder } from './snapshot/file.ts';

function entry(index: number): Entry {
  return { type: 0, term: 1, index, data: Buffer.from(`entry ${index}`) };
}

test.each([
  { isTruncated: true, beginsSegment: false },
  { isTruncated: true, beginsSegment: true },
  { isTruncated: false, beginsSegment: false },
  { isTruncated: false, beginsSegment: true },
])('a failed fsync leaves no hole in the log: %o', async ({ isTruncated, beginsSegment }) => {
  using folder = new Folder();
  const disk = await FaultyDisk.install();
  const open = () => SegmentedLog.open({ dir: folder.dir, clusterId: 5n });
  const failed = await open();
  failed.append([entry(1)]);
  await failed.sync();
  if (beginsSegment) failed.endSegment();
  if (!isTruncated)
    vi.spyOn(await fileHandlePrototype(), 'truncate').mockRejectedValueOnce(new Error('EIO'));
  disk.failsSync = path => path.endsWith('.log');
  failed.append([entry(2)]);
  await expect(failed.sync()).rejects.toMatchObject({ code: 'LOG_WRITE' });
  await failed.close();

  disk.failsSync = () => false;
  const resumed = await open();
  expect(resumed.durableIndex).toBe(isTruncated ? 1 : 2);
  while (resumed.lastIndex < 3) resumed.append([entry(resumed.lastIndex + 1)]);
  await resumed.close();

  disk.reboot();
  const log = await open();
  expect(await log.read(1, 3, 1_000).finally(() => log.close())).toEqual([1, 2, 3].map(entry));
});

test('the storage reports each failed fsync, leaves no file open, and opens again', async () => {
  const disk = await FaultyDisk.install();
  const use = async ({ dir }: Folder): Promise<void> => {
    const storage = await openStorage(new DataDir(dir), 5n, 2 ** 20, () => undefined);
    await storage.log.reset({ index: 7, term: 1 }).finally(() => closeStorage(storage));
  };
  using healthy = new Folder();
  await use(healthy);
  for (let successes = disk.synced.length - 1; successes >= 0; successes -= 1) {
    using folder = new Folder();
    const limit = disk.synced.length + successes;
    disk.failsSync = () => disk.synced.length === limit;
    await expect(use(folder)).rejects.toThrow('EIO');
    expect(openFilesIn(folder.dir)).toEqual([]);
    disk.failsSync = () => false;
    await use(folder);
  }
});

test('each new directory is synced in its parent', async () => {
  using folder = new Folder();
  const disk = await FaultyDisk.install();
  await makeDirectory(folder.path('a/b'));
  expect(disk.synced).toEqual([folder.path('a'), folder.dir]);
});

test('a record whose write has failed is written again, although it reads as unchanged', async () => {
  using folder = new Folder();
  const disk = await FaultyDisk.install();
  const file = new AtomicFile(folder.path('record'), LINE_FORMAT);
  disk.failsSync = path => path === folder.dir;
  await expect(file.write('new')).rejects.toThrow('EIO');
  disk.failsSync = () => false;
  await file.writeIfChanged('new');
  expect(disk.synced).toContain(folder.dir);
});

test('both generations of the state stay after a switch with an unknown outcome', async () => {
  using folder = new Folder();
  const disk = await FaultyDisk.install();
  for (const name of ['0', '1', '2']) mkdirSync(folder.path(name));
  const generations = await Generations.open(folder.dir);
  disk.failsSync = path => path === folder.dir;
  await expect(generations.switchTo(2)).rejects.toThrow('EIO');
  await generations.removeOthers();
  expect(readdirSync(folder.dir).sort()).toEqual(['0', '2', 'CURRENT']);
});

test('a pending snapshot stays if storing it a second time fails', async () => {
  using folder = new Folder();
  const disk = await FaultyDisk.install();
  const snapshots = await PendingSnapshots.open(folder.dir);
  const add = (): Promise<void> => {
    writeFileSync(folder.path('received'), 'data');
    return snapshots.add(folder.path('received'), { index: 7, term: 1 }, undefined, 0);
  };
  await add();
  disk.failsSync = () => true;
  await expect(add()).rejects.toThrow('EIO');
  expect(existsSync(snapshots.find(7)?.file ?? '')).toBe(true);
});

test("the history's times stay readable if the last marks of a page were not stored", async () => {
  using folder = new Folder();
  const marks = Array.from({ length: 300 }, (_, index) =>
    encodeMark({ index, timeMs: index, isLate: false }),
  );
  const storedBytes = Buffer.concat(marks.slice(0, 238)).length;
  writeFileSync(folder.path('times'), Buffer.concat(marks).fill(0, storedBytes, 4_096));
  const times = await TimeMarks.read([folder.path('times')]);
  expect(times.arrivalOf(238)).toEqual({ index: 241, timeMs: 241, isLate: true });
});
