import { spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import {
  chownSync,
  cpSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  statSync,
  truncateSync,
  writeFileSync,
} from 'node:fs';
import { type FileHandle, open as openFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import * as fc from 'fast-check';
import { afterEach, describe, expect, onTestFinished, test, vi } from 'vitest';
import type { Entry } from '../../../src/etcd/wire/types.ts';
import { lockDirectory } from '../../../src/storage/log/lock.ts';
import { BASE_RECORD_BYTES, SEGMENT_HEADER_BYTES } from '../../../src/storage/log/records.ts';
import { readLogCluster } from '../../../src/storage/log/recover.ts';
import { SegmentedLog } from '../../../src/storage/log/segmented-log.ts';
import { useFakeClock } from '../../kit/clock.ts';

const CLUSTER = 0xfedc_ba98_7654_3210n;
const dirs: string[] = [];

function folder(): string {
  const dir = mkdtempSync(join(tmpdir(), 'etcd-syncer-log-'));
  dirs.push(dir);
  return dir;
}

afterEach(() => {
  for (const dir of dirs.splice(0)) rmSync(dir, { recursive: true, force: true });
});

function open(dir: string, segmentBytes = 2_000): Promise<SegmentedLog> {
  return SegmentedLog.open({ dir, clusterId: CLUSTER, segmentBytes, cacheBytes: 500 });
}

function entry(index: number, term: number): Entry {
  return { type: 0, term, index, data: Buffer.from(`data of ${index} in ${term}`) };
}

function segments(dir: string): string[] {
  return readdirSync(dir)
    .filter(name => name.endsWith('.log'))
    .sort()
    .map(name => join(dir, name));
}

describe('expiry', () => {
  const RETENTION_MS = 10_000;
  const KEEP_ALL = Number.POSITIVE_INFINITY;
  const openIn = (dir: string): Promise<SegmentedLog> =>
    SegmentedLog.open({ dir, clusterId: CLUSTER, retentionMs: RETENTION_MS });
  const textIn = (dir: string): string =>
    segments(dir)
      .map(path => readFileSync(path))
      .join();

  async function commit(log: SegmentedLog, index: number, term = 1): Promise<void> {
    log.append([entry(index, term)]);
    log.setHardState({ term, vote: 0n, commit: index });
    await log.sync();
  }

  test('a log that never fills keeps applied entries for the retention, and at most half as long again', async () => {
    useFakeClock();
    const dir = folder();
    const log = await openIn(dir);
    for (let second = 1; second <= 40; second += 1) {
      vi.advanceTimersByTime(1_000);
      await commit(log, second);
      await log.trim(second, KEEP_ALL);
      expect(second - log.base.index).toBeGreaterThanOrEqual(Math.min(second, 10));
      expect(second - log.base.index).toBeLessThanOrEqual(15);
    }
    expect(textIn(dir)).not.toContain('data of 20 ');
    await log.close();
  });

  test('spares entries that are still needed, and the last committed request', async () => {
    useFakeClock();
    const log = await openIn(folder());
    for (const index of [1, 2]) await commit(log, index);
    vi.advanceTimersByTime(10 * RETENTION_MS);
    await log.trim(2, KEEP_ALL);
    // A new leader's first entry is empty.
    await commit(log, 3, 2);
    await log.trim(3, KEEP_ALL);
    expect(log.base.index).toBe(0);
    await commit(log, 4, 2);
    await log.trim(1, KEEP_ALL);
    expect(log.base.index).toBe(0);
    await log.trim(4, KEEP_ALL);
    expect(log.base.index).toBe(2);
    await log.close();
  });

  test('counts the time before a restart', async () => {
    const dir = folder();
    const before = await openIn(dir);
    await commit(before, 1);
    await before.close();
    useFakeClock();
    vi.advanceTimersByTime(2 * RETENTION_MS);
    const log = await openIn(dir);
    await commit(log, 2);
    await log.trim(2, KEEP_ALL);
    expect(textIn(dir)).not.toContain('data of 1 ');
    await log.close();
  });
});

describe('the raft log', () => {
  test('estimates the size of the entries after an index, and returns 0 if there are none', async () => {
    const log = await open(folder(), 40_000);
    for (let index = 1; index <= 3_000; index += 1) {
      log.append([entry(index, 1)]);
      if (index % 100 === 0) await log.sync();
    }
    expect(log.bytesAfter(3_000)).toBe(0);
    expect(log.bytesAfter(9_999)).toBe(0);
    const each = log.sizeBytes / 3_000;
    for (const index of [0, 1, 255, 256, 257, 1_000, 2_000, 2_999]) {
      const share = log.bytesAfter(index) / (each * (3_000 - index));
      expect(share, String(index)).toBeGreaterThan(0.9);
      expect(share, String(index)).toBeLessThan(1.1);
    }
    await log.trim(2_000);
    const [before, after] = [log.bytesAfter(2_500), log.bytesAfter(2_501)];
    expect(before).toBeGreaterThan(after);
    expect(log.bytesAfter(0)).toBeLessThanOrEqual(log.sizeBytes);
    await log.close();
  });

  test('keeps synced entries after a restart, across segments and overwritten tails', async () => {
    const dir = folder();
    const log = await open(dir);
    for (let index = 1; index <= 200; index += 1) {
      log.append([entry(index, 1)]);
      if (index % 10 === 0) expect(await log.sync()).toBe(index);
    }
    log.append([entry(150, 2), entry(151, 2)]);
    log.setHardState({ term: 2, vote: 7n, commit: 149 });
    expect(await log.sync()).toBe(151);
    await log.close();
    expect(segments(dir).length).toBeGreaterThan(2);
    const again = await open(dir);
    expect([again.lastIndex, again.lastTerm, again.termAt(149), again.hardState]).toEqual([
      151,
      2,
      1,
      { term: 2, vote: 7n, commit: 149 },
    ]);
    const read: Entry[] = [];
    while (read.length < 151) read.push(...(await again.read(read.length + 1, 151, 1_000)));
    expect(read.map(e => Buffer.from(e.data).toString())).toEqual(
      Array.from({ length: 151 }, (_, i) => `data of ${i + 1} in ${i < 149 ? 1 : 2}`),
    );
    await again.close();
  });

  test('matches a plain list for any appends and overwrites, from memory, from disk and after a restart', async () => {
    const append = fc.record({
      back: fc.integer({ min: 0, max: 12 }),
      sizes: fc.array(fc.constantFrom(0, 1, 30, 400), { minLength: 1, maxLength: 30 }),
      newTermAt: fc.integer({ min: 0, max: 40 }),
      next: fc.constantFrom('nothing', 'sync', 'reopen'),
    });
    await fc.assert(
      fc.asyncProperty(fc.array(append, { maxLength: 12 }), async appends => {
        const dir = folder();
        let log = await open(dir, 3_000);
        const model: Entry[] = [];
        let term = 1;
        for (const { back, sizes, newTermAt, next } of appends) {
          const first = Math.max(1, model.length + 1 - back);
          if (first <= model.length) term += 1;
          const added = sizes.map((size, i): Entry => {
            if (i === newTermAt) term += 1;
            const data = Buffer.alloc(size, `${first + i} in ${term} `);
            return { type: i % 2, term, index: first + i, data };
          });
          model.splice(first - 1, model.length, ...added);
          log.append(added);
          if (next === 'sync') await log.sync();
          if (next === 'reopen') {
            await log.close();
            log = await open(dir, 3_000);
          }
        }
        await log.sync();
        const read: Entry[] = [];
        while (read.length < model.length)
          read.push(...(await log.read(read.length + 1, model.length, 700)));
        expect(read).toEqual(model);
        for (const { index, term: held } of model) expect(log.termAt(index)).toBe(held);
        await log.close();
      }),
      { numRuns: 40 },
    );
  });

  test('reads a range that starts on disk and ends with entries that are not written yet', async () => {
    const dir = folder();
    const before = await open(dir);
    for (let index = 1; index <= 20; index += 1) before.append([entry(index, 1)]);
    await before.close();
    // The leader does not wait for a learner, so a committed entry may not be on the local disk
    // yet.
    const log = await open(dir);
    for (let index = 21; index <= 40; index += 1) log.append([entry(index, 1)]);
    const read: number[] = [];
    while (read.length < 40) {
      const entries = await log.read(read.length + 1, 40, 100_000);
      read.push(...entries.map(({ index }) => index));
    }
    expect(read).toEqual(Array.from({ length: 40 }, (_, i) => i + 1));
    await log.close();
  });

  test('skips no entries when earlier segments are trimmed during a read from disk', async () => {
    const log = await open(folder());
    for (let index = 1; index <= 400; index += 1) {
      log.append([entry(index, 1)]);
      if (index % 10 === 0) await log.sync();
    }
    const reading = log.read(200, 380, 100_000);
    await log.trim(190);
    expect(log.base.index).toBeGreaterThan(100);
    expect((await reading).map(({ index }) => index)).toEqual(
      Array.from({ length: 181 }, (_, i) => i + 200),
    );
    await log.close();
  });

  test('trims confirmed segments, and can be reset to a checkpoint', async () => {
    const dir = folder();
    const log = await open(dir);
    for (let index = 1; index <= 200; index += 1) {
      log.append([entry(index, 1)]);
      await log.sync();
    }
    const before = log.sizeBytes;
    await log.trim(120);
    expect(log.sizeBytes).toBeLessThan(before);
    expect(log.base.index).toBeLessThanOrEqual(120);
    expect((await log.read(121, 121, 1))[0]?.index).toBe(121);
    await log.reset({ index: 500, term: 3 });
    log.append([entry(501, 3)]);
    await log.sync();
    await log.close();
    const again = await open(dir);
    expect([again.base, again.lastIndex]).toEqual([{ index: 500, term: 3 }, 501]);
    await again.close();
  });

  test('removes old segments at startup after a crash during a reset, and keeps the term and vote', async () => {
    const dir = folder();
    const log = await open(dir, 1_000);
    log.append(Array.from({ length: 50 }, (_, i) => entry(i + 1, 1)));
    log.setHardState({ term: 3, vote: 7n, commit: 50 });
    await log.sync();
    const crashed = folder();
    cpSync(dir, crashed, { recursive: true });
    await log.reset({ index: 500, term: 3 });
    await log.close();
    cpSync(dir, crashed, { recursive: true });
    const [, path] = segments(crashed) as [string, string];
    truncateSync(path, SEGMENT_HEADER_BYTES + BASE_RECORD_BYTES);
    await (await open(crashed, 1_000)).close();
    expect(segments(crashed)).toEqual([path]);
    const again = await open(crashed, 1_000);
    expect([again.base.index, again.hardState]).toMatchObject([500, { term: 3, vote: 7n }]);
    await again.close();
  });

  test('trims a full segment once all of it is confirmed, even without further appends', async () => {
    const dir = folder();
    const log = await open(dir, 1_000);
    log.append(Array.from({ length: 100 }, (_, i) => entry(i + 1, 1)));
    await log.sync();
    const before = log.sizeBytes;
    await log.trim(99);
    expect(log.sizeBytes).toBe(before);
    await log.trim(100);
    expect(log.sizeBytes).toBeLessThan(200);
    log.append([entry(101, 1)]);
    await log.sync();
    await log.close();
    const again = await open(dir, 1_000);
    expect([again.base, again.lastIndex]).toEqual([{ index: 100, term: 1 }, 101]);
    await again.close();
  });

  test('keeps the old segment until its successor is on disk, even during a trim', async () => {
    const dir = folder();
    const log = await open(dir, 1_000);
    log.append(Array.from({ length: 100 }, (_, i) => entry(i + 1, 1)));
    const hardState = { term: 3, vote: 7n, commit: 100 };
    log.setHardState(hardState);
    await log.sync();
    // This append starts a new segment, which is not on disk yet.
    log.append([entry(101, 3)]);
    await log.trim(100);
    const crashed = folder();
    cpSync(dir, crashed, { recursive: true });
    const recovered = await open(crashed, 1_000);
    expect([recovered.hardState, recovered.lastIndex]).toEqual([hardState, 100]);
    await recovered.close();
    await log.sync();
    await log.trim(100);
    expect([log.base.index, segments(dir).length]).toEqual([100, 1]);
    await log.close();
  });

  test('reopens after a trim when a leader has overwritten entries across a segment boundary', async () => {
    const dir = folder();
    const log = await open(dir, 1_000);
    log.append(Array.from({ length: 50 }, (_, i) => entry(i + 1, 1)));
    await log.sync();
    log.append([entry(51, 1)]);
    await log.sync();
    // The second segment starts after entry 50, which this append replaces.
    log.append([48, 49, 50, 51, 52, 53].map(index => entry(index, 2)));
    await log.sync();
    await log.trim(52);
    await log.close();
    const again = await open(dir, 1_000);
    expect([again.termAt(47), again.termAt(48), again.lastIndex]).toEqual([1, 2, 53]);
    again.append(Array.from({ length: 100 }, (_, i) => entry(i + 54, 2)));
    await again.sync();
    await again.trim(153);
    expect([again.base.index, segments(dir).length]).toEqual([153, 1]);
    await again.close();
  });

  test('recovers when a power failure leaves a new segment with only its first block, or without it', async () => {
    const dir = folder();
    const log = await open(dir, 1_000);
    log.append(Array.from({ length: 50 }, (_, i) => entry(i + 1, 1)));
    const hardState = { term: 3, vote: 7n, commit: 50 };
    log.setHardState(hardState);
    await log.sync();
    log.append(Array.from({ length: 50 }, (_, i) => entry(i + 51, 3)));
    await log.sync();
    const crashed = folder();
    cpSync(dir, crashed, { recursive: true });
    await log.close();
    const path = segments(crashed).at(-1) as string;
    const whole = readFileSync(path);
    writeFileSync(path, whole.subarray(0, 512));
    const cut = await open(crashed, 1_000);
    // The term and vote come last in a write, so until the next write only the previous segment has
    // them.
    await cut.trim(50);
    writeFileSync(path, Buffer.concat([Buffer.alloc(512), whole.subarray(512)]));
    const again = await open(crashed, 1_000);
    expect([again.lastIndex, again.hardState]).toEqual([50, hardState]);
    await again.close();
    await cut.close();
  });

  test('repairs a write that was torn at any byte, without losing earlier synced entries', async () => {
    const dir = folder();
    const log = await open(dir, 1_000_000);
    log.append([entry(1, 1), entry(2, 1)]);
    await log.sync();
    const [path] = segments(dir) as [string];
    const durable = statSync(path).size;
    log.append([entry(3, 1), entry(4, 1)]);
    await log.sync();
    const whole = readFileSync(path);
    for (let size = durable; size < whole.length; size += 1) {
      const copy = folder();
      writeFileSync(join(copy, path.split('/').at(-1) as string), whole.subarray(0, size));
      const cut = await open(copy, 1_000_000);
      expect(cut.lastIndex).toBeGreaterThanOrEqual(2);
      expect(cut.lastIndex).toBeLessThanOrEqual(4);
      await cut.close();
    }
    await log.close();
  });

  test('syncs the writes of a killed process before reporting them as durable', async () => {
    const dir = folder();
    const killed = await open(dir, 1_000_000);
    killed.append([entry(1, 1), entry(2, 1)]);
    await killed.sync();
    const file = await openFile(segments(dir)[0] as string);
    const synced = vi.spyOn(Object.getPrototypeOf(file) as FileHandle, 'sync');
    await file.close();
    const again = await open(dir, 1_000_000);
    expect(again.durableIndex).toBe(2);
    // The segment and its directory.
    expect(synced).toHaveBeenCalledTimes(2);
    synced.mockRestore();
    await again.close();
    await killed.close();
  });

  test('writes a commit index after one second if no append follows, in a single write', async () => {
    const dir = folder();
    const log = await open(dir);
    useFakeClock();
    log.append([entry(1, 1), entry(2, 1)]);
    await log.sync();
    log.setHardState({ term: 0, vote: 0n, commit: 1 });
    log.append([entry(3, 1)]);
    await log.sync();
    expect(vi.getTimerCount()).toBe(0);
    log.setHardState({ term: 0, vote: 0n, commit: 2 });
    log.setHardState({ term: 0, vote: 0n, commit: 3 });
    expect(vi.getTimerCount()).toBe(1);
    vi.advanceTimersByTime(1_000);
    await log.sync();
    expect(vi.getTimerCount()).toBe(0);
    const killed = folder();
    cpSync(dir, killed, { recursive: true });
    const again = await open(killed);
    expect(again.hardState.commit).toBe(3);
    await again.close();
    await log.close();
  });

  test('fails permanently if the commit index cannot be written, as for any other write', async () => {
    const dir = folder();
    const log = await open(dir);
    log.append([entry(1, 1)]);
    await log.sync();
    const file = await openFile(segments(dir)[0] as string);
    const full = vi.spyOn(Object.getPrototypeOf(file) as FileHandle, 'writev');
    await file.close();
    full.mockRejectedValue(new Error('no space left'));
    useFakeClock();
    try {
      log.setHardState({ term: 0, vote: 0n, commit: 1 });
      vi.advanceTimersByTime(1_000);
      await expect(log.sync()).rejects.toMatchObject({ code: 'LOG_WRITE' });
      expect(() => log.append([entry(2, 1)])).toThrow('no space left');
    } finally {
      full.mockRestore();
    }
    await log.close();
  });

  test('reports a corrupt byte before the last write as LOG_DAMAGED', async () => {
    const dir = folder();
    const log = await open(dir, 1_000_000);
    for (let index = 1; index <= 20; index += 1) {
      log.append([entry(index, 1)]);
      await log.sync();
    }
    await log.close();
    const [path] = segments(dir) as [string];
    const whole = readFileSync(path);
    await fc.assert(
      fc.asyncProperty(
        fc.integer({ min: 40, max: Math.floor(whole.length / 2) }),
        fc.integer({ min: 1, max: 255 }),
        async (at, flip) => {
          const bytes = Buffer.from(whole);
          bytes[at] = (bytes[at] as number) ^ flip;
          const copy = folder();
          writeFileSync(join(copy, '0000000000000001.log'), bytes);
          await expect(open(copy)).rejects.toMatchObject({ code: 'LOG_DAMAGED' });
        },
      ),
      { numRuns: 100 },
    );
  });

  test('refuses a log from another cluster or in another format', async () => {
    const dir = folder();
    const log = await open(dir);
    log.append([entry(1, 1)]);
    await log.close();
    await expect(SegmentedLog.open({ dir, clusterId: 1n })).rejects.toMatchObject({
      code: 'SOURCE_CLUSTER_MISMATCH',
    });
    const [path] = segments(dir) as [string];
    writeFileSync(path, 'something else entirely, long enough');
    await expect(open(dir)).rejects.toMatchObject({ code: 'LOG_FORMAT' });
  });

  test('reports its cluster ID without being opened, even after a crash while creating a segment', async () => {
    const dir = folder();
    expect(await readLogCluster(dir)).toBeUndefined();
    const log = await open(dir);
    log.append([entry(1, 1)]);
    await log.close();
    writeFileSync(join(dir, `${'9'.repeat(16)}.log`), '');
    expect(await readLogCluster(dir)).toBe(CLUSTER);
  });

  test('creates files that only the owner can access', async () => {
    const dir = folder();
    const log = await open(dir);
    log.append([entry(1, 1)]);
    await log.close();
    expect(statSync(segments(dir)[0] as string).mode & 0o777).toBe(0o600);
  });

  test('opens after a crash that left an incomplete segment header', async () => {
    const dir = folder();
    const log = await open(dir, 100);
    log.append([entry(1, 1)]);
    await log.sync();
    log.append([entry(2, 1)]);
    await log.sync();
    await log.close();
    truncateSync(segments(dir).at(-1) as string, 5);
    const again = await open(dir, 100);
    expect(again.lastIndex).toBeGreaterThanOrEqual(1);
    await again.close();
  });
});

test('the directory lock is exclusive, and can be acquired again after its release', async () => {
  const dir = folder();
  const lock = await lockDirectory(dir);
  await expect(lockDirectory(dir)).rejects.toMatchObject({ code: 'LOG_LOCKED' });
  await lock.release();
  const again = await lockDirectory(dir);
  await again.release();
});

test.each(['linux', 'darwin'])(
  '%s: the lock on a directory with a long path is seen through any path to it',
  async platform => {
    const short = folder();
    const long = join(short, 'd'.repeat(100));
    mkdirSync(long);
    const links = folder();
    vi.stubEnv('TMPDIR', links);
    const { platform: realPlatform } = process;
    Object.defineProperty(process, 'platform', { value: platform });
    try {
      const lock = await lockDirectory(long);
      expect(readdirSync(long)).toEqual(['lock']);
      vi.stubEnv('TMPDIR', short);
      await expect(lockDirectory(long)).rejects.toMatchObject({ code: 'LOG_LOCKED' });
      // The rename simulates mounting the directory at another path.
      renameSync(long, join(short, 'd'));
      await expect(lockDirectory(join(short, 'd'))).rejects.toMatchObject({ code: 'LOG_LOCKED' });
      renameSync(join(short, 'd'), long);
      await lock.release();
      expect(readdirSync(long)).toEqual([]);
    } finally {
      Object.defineProperty(process, 'platform', { value: realPlatform });
      vi.unstubAllEnvs();
    }
  },
);

test('the lock of a frozen process is not taken when its connection backlog is full', async () => {
  const dir = folder();
  const script = `require('node:net').createServer().listen({ path: 'lock', backlog: 1 }, () => {
      require('node:fs').writeSync(1, 'listening');
      process.kill(process.pid, 'SIGSTOP');
    })`;
  const owner = spawn(process.execPath, ['-e', script], { cwd: dir });
  try {
    await once(owner.stdout, 'data');
    for (let attempt = 0; attempt < 5; attempt += 1) {
      await expect(lockDirectory(dir)).rejects.toMatchObject({ code: 'LOG_LOCKED' });
    }
  } finally {
    owner.kill('SIGKILL');
  }
});

test('a stale lock socket in a directory with a long path is replaced', async () => {
  const dir = join(folder(), 'd'.repeat(100));
  mkdirSync(dir);
  const held =
    "require('node:net').createServer().listen('lock', () => process.kill(process.pid, 9))";
  spawnSync(process.execPath, ['-e', held], { cwd: dir });
  expect(readdirSync(dir)).toEqual(['lock']);
  const lock = await lockDirectory(dir);
  await lock.release();
  expect(readdirSync(dir)).toEqual([]);
});

test("running as root in a service's directory keeps the files and the lock accessible to the service", async () => {
  const dir = folder();
  // Only root can change a file's owner. For other users, the directory stays their own.
  if (process.getuid?.() === 0) chownSync(dir, 65_534, 65_534);
  const owner = statSync(dir).uid;
  const lock = await lockDirectory(dir);
  // Connecting to a Unix socket requires write permission.
  expect(statSync(join(dir, 'lock')).mode & 0o222).toBe(0o222);
  const log = await open(join(dir, 'log'));
  await log.close();
  await lock.release();
  for (const path of [join(dir, 'log'), ...segments(join(dir, 'log'))]) {
    expect(statSync(path).uid, path).toBe(owner);
  }
});

test.each([
  [128, 30_000],
  [4_000, 1_000],
])('a backlog of %i-byte entries is read from disk about once', async (size, count) => {
  const dir = folder();
  const log = await open(dir, 1024 ** 3);
  const data = Buffer.alloc(size);
  log.append(Array.from({ length: count }, (_, i) => ({ type: 0, term: 1, index: i + 1, data })));
  await log.sync();
  const file = await openFile(segments(dir)[0] as string);
  const read = vi.spyOn(Object.getPrototypeOf(file) as FileHandle, 'read');
  onTestFinished(() => read.mockRestore());
  const { size: fileBytes } = await file.stat();
  await file.close();
  for (let next = 1; next <= count;) next += (await log.read(next, count, 1024 ** 2)).length;
  const results = await Promise.all(read.mock.results.map(({ value }) => value));
  const bytes = results.reduce((sum, { bytesRead }) => sum + bytesRead, 0);
  expect(bytes / fileBytes).toBeLessThan(1.25);
  expect(results.length).toBeLessThan((3 * fileBytes) / 1024 ** 2);
  await log.close();
});
