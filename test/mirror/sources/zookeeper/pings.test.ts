import { beforeEach, describe, expect, test, vi } from 'vitest';
import { PingProgress } from '../../../../src/mirror/sources/zookeeper/ping-progress.ts';
import { Heartbeat } from '../../../../src/mirror/sources/zookeeper/quorum-port.ts';
import { useFakeClock } from '../../../kit/clock.ts';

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
  beforeEach(useFakeClock);

  const { signal } = new AbortController();
  const progressWith = (isResponsive: boolean): PingProgress =>
    new PingProgress({
      received: () => EPOCH + 5,
      onProgress: () => undefined,
      isResponsive: () => isResponsive,
    });

  test('is awaited beyond the timeout on a live connection, but not from a ping in flight', async () => {
    const progress = progressWith(true);
    const barrier = progress.barrier(5_000, signal);
    progress.recordPing(EPOCH + 4);
    await vi.advanceTimersByTimeAsync(30_000);
    progress.recordPing(EPOCH + 5);
    expect(await barrier).toBe(EPOCH + 5);
  });

  test.each([
    ['a dead connection', false, 5_000],
    ['a server that sends everything except pings', true, 180_000],
  ])('times out on %s', async (_, isResponsive, afterMs) => {
    const barrier = progressWith(isResponsive).barrier(5_000, signal);
    await vi.advanceTimersByTimeAsync(afterMs);
    expect(await barrier).toBeUndefined();
  });

  test('drops a proposal that was lost with its leader', () => {
    const progress = progressWith(true);
    progress.recordPing(EPOCH + 6);
    progress.recordPing(2 * EPOCH);
    expect(progress.index).toBe(EPOCH + 5);
  });

  test('counts as missing while a snapshot is needed to reach it', () => {
    const progress = progressWith(true);
    progress.recordAhead(EPOCH + 9);
    expect([progress.index, progress.isMissing]).toEqual([EPOCH + 9, true]);
  });
});
