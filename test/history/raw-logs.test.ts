import { expect, test } from 'vitest';
import { toSyncerError } from '../../src/base/errors/errors.ts';
import { openWal } from '../../src/history/replay/raw-logs.ts';
import { rawTimeline } from '../../src/history/replay/raw-timeline.ts';
import { fileName, WalImage } from '../etcd/wal/image.ts';
import { Folder } from '../storage/snapshot/file.ts';
import { compact, put, Recording } from './recording.ts';

const NO_FACTS = { min_lease_ttl: 0, eras: [], readings: [] };

function restoredLog(requests: readonly Uint8Array[]) {
  const entries = requests.map((data, i) => ({ type: 0 as const, term: 2, index: i + 1, data }));
  return {
    path: 'wal',
    clusterId: 1n,
    memberId: 1n,
    baseIndex: 0,
    lastIndex: entries.length,
    commit: entries.length,
    isRestored: true,
    async *entries() {
      yield entries;
    },
  };
}

/** Returns the indexes that a replay gets, followed by the error that ends it. */
async function read(folder: Folder, backupIndex?: number): Promise<(number | string)[]> {
  const found: (number | string)[] = [];
  try {
    const log = (await openWal(folder.dir, async () => [])).logFor(backupIndex);
    for await (const entries of log.entries(log.baseIndex))
      found.push(...entries.map(({ index }) => index));
  } catch (error) {
    const { code, message } = toSyncerError(error);
    found.push(`${code}: ${message}`);
  }
  return found;
}

test('a WAL that ends in a snapshot says that it lacks the later writes', async () => {
  using folder = new Folder();
  const image = new WalImage().begin().entry(1, 2, '').state(2, 1).entry(2, 2, '');
  folder.write(image.snapshot(90, 3).state(3, 90).bytes(), fileName(0, 0));
  expect(await read(folder)).toEqual([
    1,
    expect.stringMatching(/^HISTORY_DAMAGED: .*writes after index 1 are not in this WAL/),
  ]);
});

test('a few zeros before later records are damage, but an unfinished record is not', async () => {
  using folder = new Folder();
  const image = new WalImage().begin().entry(1, 2, '').state(2, 1);
  const at = image.length;
  image.entry(2, 2, 'x'.repeat(600));
  const unfinished = image.bytes().fill(0, 512);
  folder.write(
    image
      .entry(3, 2, '')
      .bytes()
      .fill(0, at, at + 200),
    fileName(0, 0),
  );
  expect(await read(folder)).toEqual([1, expect.stringContaining(`zeros at byte ${at} hide`)]);
  folder.write(unfinished, fileName(0, 0));
  expect(await read(folder)).toEqual([1]);
});

test("a restored cluster's backup must reach its last compaction", async () => {
  await using recording = await new Recording().open();
  await recording.append([put('a')]);
  await recording.close();
  const { out: path } = await recording.restore({ kind: 'index', at: 1 });
  const open = (bump: number, ...requests: Uint8Array[]) =>
    rawTimeline(restoredLog(requests), { path, bump }, NO_FACTS);
  await expect(open(0, put('b'), compact(1_003))).rejects.toThrow('reaches at most 3');
  expect((await open(1_000, put('b'), compact(1_003))).start.revision).toBe(1_002);
  expect((await open(0, put('b'), compact(1_003), compact(3))).start.revision).toBe(2);
});

test("a restored cluster's backup is not taken for its own because of a similar put", async () => {
  await using recording = await new Recording().open();
  await recording.append([put('a', 'x')]);
  await recording.close();
  const { out: path } = await recording.restore({ kind: 'index', at: 1 });
  const assumptionAfter = async (data: Uint8Array) => {
    const log = { ...restoredLog([data]), memberId: undefined };
    return (await rawTimeline(log, { path }, NO_FACTS)).assumption;
  };
  expect(await assumptionAfter(put('a', 'x'))).toBeUndefined();
  expect(await assumptionAfter(put('ab', 'xy'))).toContain('was restored from');
});

test('the backup selects the part of a WAL before or after a missing file', async () => {
  using folder = new Folder();
  const image = new WalImage().begin().entry(1, 2, '').state(2, 1);
  folder.write(image.bytes(0), fileName(0, 0));
  image.begin().entry(2, 2, '').entry(3, 2, '');
  folder.write(image.begin().state(2, 3).entry(4, 2, '').bytes(), fileName(2, 4));
  const before = [
    1,
    expect.stringMatching(/^HISTORY_DAMAGED: .*is missing.*resumes after index 3: .*--snapshot$/),
  ];
  expect(await read(folder)).toEqual(before);
  expect(await read(folder, 1)).toEqual(before);
  expect(await read(folder, 3)).toEqual([4]);
});
