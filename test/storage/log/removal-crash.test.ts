import { cpSync, mkdtempSync, rmSync } from 'node:fs';
import { rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import * as fc from 'fast-check';
import { afterEach, expect, test, vi } from 'vitest';
import type { Entry } from '../../../src/etcd/wire/types.ts';
import { SegmentedLog } from '../../../src/storage/log/segmented-log.ts';

vi.mock('node:fs/promises', async importOriginal => {
  const files = await importOriginal<typeof import('node:fs/promises')>();
  return { ...files, rm: vi.fn(files.rm) };
});

const dirs: string[] = [];

function folder(): string {
  const dir = mkdtempSync(join(tmpdir(), 'etcd-syncer-log-'));
  dirs.push(dir);
  return dir;
}

function clear(): void {
  for (const dir of dirs.splice(0)) rmSync(dir, { recursive: true, force: true });
}

afterEach(clear);

function open(dir: string): Promise<SegmentedLog> {
  return SegmentedLog.open({ dir, clusterId: 5n, segmentBytes: 300 });
}

/** Reads the terms of the entries after `index` from disk. */
async function termsAfter(log: SegmentedLog, index: number): Promise<number[]> {
  const terms: number[] = [];
  while (index + terms.length < log.lastIndex) {
    const entries = await log.read(index + terms.length + 1, log.lastIndex, 1_000_000);
    terms.push(...entries.map(({ term }) => term));
  }
  return terms;
}

/** Runs `work` and returns a copy of the log directory from just before each file removal. */
async function crashesIn(work: () => Promise<void>): Promise<string[]> {
  const crashes: string[] = [];
  const remove = vi.mocked(rm).getMockImplementation() as typeof rm;
  vi.mocked(rm).mockImplementation(async (path, options) => {
    const crashed = folder();
    cpSync(dirname(String(path)), crashed, { recursive: true });
    crashes.push(crashed);
    await remove(path, options);
  });
  try {
    await work();
  } finally {
    vi.mocked(rm).mockImplementation(remove);
  }
  return crashes;
}

/**
 * One append per leader. Each may overwrite entries of the previous leader, even across segments.
 */
const leaders = fc.array(
  fc.record({ back: fc.constantFrom(0, 0, 0, 1, 10, 30), count: fc.integer({ min: 1, max: 40 }) }),
  { minLength: 6, maxLength: 15 },
);

async function fill(log: SegmentedLog, appends: readonly { back: number; count: number }[]) {
  for (const [i, { back, count }] of appends.entries()) {
    const term = i + 1;
    const first = Math.max(1, log.lastIndex + 1 - back);
    const entries = Array.from({ length: count }, (_, j): Entry => {
      return { type: 0, term, index: first + j, data: Buffer.from('data') };
    });
    log.append(entries);
    log.setHardState({ term, vote: 7n, commit: 0 });
    await log.sync();
  }
}

test('a crash at any point of a trim keeps every entry after the trim index', async () => {
  let count = 0;
  await fc.assert(
    fc.asyncProperty(leaders, fc.integer({ min: 50, max: 100 }), async (appends, percent) => {
      const log = await open(folder());
      await fill(log, appends);
      const { lastIndex, hardState } = log;
      const trimmed = Math.floor((lastIndex * percent) / 100);
      const terms = await termsAfter(log, trimmed);
      const crashes = await crashesIn(() => log.trim(trimmed));
      count += crashes.length;
      await log.close();
      for (const crashed of crashes) {
        const recovered = await open(crashed);
        expect([recovered.lastIndex, recovered.hardState]).toEqual([lastIndex, hardState]);
        expect(recovered.base.index).toBeLessThanOrEqual(trimmed);
        expect(await termsAfter(recovered, trimmed)).toEqual(terms);
        await recovered.close();
      }
      clear();
    }),
    { numRuns: 20 },
  );
  expect(count).toBeGreaterThan(0);
});

test('a crash at any point of a reset leaves the log at its new base', async () => {
  await fc.assert(
    fc.asyncProperty(leaders, async appends => {
      const log = await open(folder());
      await fill(log, appends);
      const base = { index: log.lastIndex + 10, term: log.lastTerm };
      const crashes = await crashesIn(() => log.reset(base));
      expect(crashes).not.toEqual([]);
      const { hardState } = log;
      await log.close();
      for (const crashed of crashes) {
        const recovered = await open(crashed);
        expect([recovered.base, recovered.lastIndex, recovered.hardState]).toEqual([
          base,
          base.index,
          hardState,
        ]);
        await recovered.close();
      }
      clear();
    }),
    { numRuns: 8 },
  );
});
