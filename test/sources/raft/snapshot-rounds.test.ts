import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { Condition } from '../../../src/base/util/condition.ts';
import { backlogReceived, restBefore } from '../../../src/sources/raft/snapshot-guard.ts';

beforeEach(() => {
  vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout', 'performance'] });
});

afterEach(() => {
  vi.useRealTimers();
});

/** A source that writes, and a link that brings it, in entries a second; seconds until the leader has its answer. */
async function heldFor(
  writes: number,
  link: number,
  missing: number,
  isAnswered = (_seconds: number): boolean => true,
  isWhole = (_seconds: number): boolean => true,
): Promise<number> {
  const startMs = performance.now();
  const seconds = (): number => (performance.now() - startMs) / 1_000;
  const committed = (): number => Math.floor(missing + writes * seconds());
  const received = (): number =>
    isWhole(seconds()) ? Math.min(committed(), Math.floor(link * seconds())) : 0;
  const arrival = new Condition();
  let isDone = false;
  const holding = backlogReceived({
    committed: async () => (isAnswered(seconds()) ? committed() : undefined),
    received,
    untilReceived: (index, timeoutMs) => arrival.until(() => received() >= index, { timeoutMs }),
    arrivedMs: () => (link > 0 ? performance.now() : startMs),
    signal: new AbortController().signal,
  }).then(() => {
    isDone = true;
  });
  while (!isDone) {
    await vi.advanceTimersByTimeAsync(100);
    arrival.notify();
    await vi.advanceTimersByTimeAsync(0);
  }
  await holding;
  return Math.round(seconds());
}

test('the leader keeps its log until what came behind the snapshot is here', async () => {
  expect(await heldFor(600, 1_800, 120_000)).toBeGreaterThanOrEqual(98);
  expect(await heldFor(0, 1_000, 0)).toBe(0);
});

test('while the leader does not say where it stands, it is held as long as entries come', async () => {
  expect(await heldFor(0, 1_000, 60_000, seconds => seconds > 50)).toBe(60);
  expect(await heldFor(0, 0, 60_000, () => false)).toBe(30);
});

test('entries that came and wait for a lost one before them are not given up', async () => {
  const isWhole = (seconds: number): boolean => seconds > 85;
  expect(await heldFor(0, 1_000, 100_000, undefined, isWhole)).toBe(100);
});

test('it is let go when the source writes faster than the link brings it, or nothing comes', async () => {
  expect(await heldFor(1_000, 900, 9_000)).toBeLessThan(25);
  expect(await heldFor(0, 0, 9_000)).toBe(30);
});

test('snapshots that lead to nothing leave the source in peace for longer and longer', () => {
  const tookMs = 60_000;
  expect([0, 1, 2, 3, 4, 20].map(rounds => restBefore(rounds, tookMs) / tookMs)).toEqual([
    0, 0, 1, 2, 4, 60,
  ]);
});
