import { beforeEach, expect, test, vi } from 'vitest';
import { Condition } from '../../../src/base/util/condition.ts';
import { backlogReceived, snapshotBackoffMs } from '../../../src/learner/node/snapshot-guard.ts';
import { useFakeClock } from '../../kit/clock.ts';

beforeEach(useFakeClock);

/**
 * Returns the seconds until the leader gets its response. `writes` and `link` are the source's
 * write rate and the link's throughput, in entries per second.
 */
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

test('makes the leader retain its log until the entries after the snapshot have arrived', async () => {
  expect(await heldFor(600, 1_800, 120_000)).toBeGreaterThanOrEqual(98);
  expect(await heldFor(0, 1_000, 0)).toBe(0);
});

test('keeps holding the leader while its commit index is unknown, as long as entries arrive', async () => {
  expect(await heldFor(0, 1_000, 60_000, seconds => seconds > 50)).toBe(60);
  expect(await heldFor(0, 0, 60_000, () => false)).toBe(30);
});

test('keeps holding the leader while received entries wait for a lost earlier one', async () => {
  const isWhole = (seconds: number): boolean => seconds > 85;
  expect(await heldFor(0, 1_000, 100_000, undefined, isWhole)).toBe(100);
});

test('releases the leader when the source outpaces the link or nothing arrives', async () => {
  expect(await heldFor(1_000, 900, 9_000)).toBeLessThan(25);
  expect(await heldFor(0, 0, 9_000)).toBe(30);
});

test('backs off exponentially after snapshots that do not let the learner catch up', () => {
  const tookMs = 60_000;
  expect([0, 1, 2, 3, 4, 20].map(rounds => snapshotBackoffMs(rounds, tookMs) / tookMs)).toEqual([
    0, 0, 1, 2, 4, 60,
  ]);
});
