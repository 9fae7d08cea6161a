import { afterEach, beforeEach, describe, expect, test, vi } from 'vitest';
import { Heartbeat } from '../../../src/sources/zookeeper/heartbeat.ts';
import { Stand } from '../../../src/sources/zookeeper/progress.ts';

const EPOCH = 2 ** 32;

describe('the ping interval', () => {
  test('ignores one pause of the leader, and the time between connections', () => {
    const heartbeat = new Heartbeat();
    for (const nowMs of [0, 6_000, 12_000, 40_000, 40_001]) heartbeat.ping(nowMs);
    heartbeat.disconnected(false);
    heartbeat.ping(100_000);
    expect(heartbeat.intervalMs).toBe(6_000);
  });

  test('is assumed longer after each timeout until it is measured', () => {
    const heartbeat = new Heartbeat();
    const guesses = [false, true, true, true, true].map(hasTimedOut => {
      heartbeat.disconnected(hasTimedOut);
      return heartbeat.intervalMs;
    });
    expect(guesses).toEqual([10_000, 20_000, 40_000, 80_000, 80_000]);
  });
});

describe("the leader's position", () => {
  beforeEach(() => void vi.useFakeTimers());
  afterEach(() => void vi.useRealTimers());

  const { signal } = new AbortController();
  const standWith = (isResponsive: boolean): Stand =>
    new Stand({
      received: () => EPOCH + 5,
      onTold: () => undefined,
      isResponsive: () => isResponsive,
    });

  test('is awaited beyond the timeout on a live connection, but not from a ping in flight', async () => {
    const stand = standWith(true);
    const barrier = stand.next(5_000, signal);
    stand.told(EPOCH + 4);
    await vi.advanceTimersByTimeAsync(30_000);
    stand.told(EPOCH + 5);
    expect(await barrier).toBe(EPOCH + 5);
  });

  test.each([
    ['a dead connection', false, 5_000],
    ['a server that sends everything except pings', true, 180_000],
  ])('times out on %s', async (_, isResponsive, afterMs) => {
    const barrier = standWith(isResponsive).next(5_000, signal);
    await vi.advanceTimersByTimeAsync(afterMs);
    expect(await barrier).toBeUndefined();
  });

  test('drops a proposal that was lost with its leader', () => {
    const stand = standWith(true);
    stand.told(EPOCH + 6);
    stand.told(2 * EPOCH);
    expect(stand.index).toBe(EPOCH + 5);
  });

  test('counts as missing while a snapshot is needed to reach it', () => {
    const stand = standWith(true);
    stand.ahead(EPOCH + 9);
    expect([stand.index, stand.isMissing]).toEqual([EPOCH + 9, true]);
  });
});
