import { expect, test } from 'vitest';
import { toLong } from '../../../src/etcd/client/int64.ts';
import { stopwatchStartMs } from '../../../src/mirror/promote/stopwatch-lease.ts';

/**
 * Estimates the grant time of a lease granted at time 0, using a clock that advances with each
 * request.
 */
function startSeenAt(nowMs: number, ttl: number) {
  let atMs = nowMs;
  const leaseTimeToLive = async () => {
    atMs += 70;
    const remaining = toLong(BigInt(Math.max(-1, Math.floor(ttl - atMs / 1_000))));
    return { TTL: remaining, grantedTTL: toLong(BigInt(ttl)), keys: [] } as never;
  };
  const client = {
    leaseTimeToLive,
    grantOwnLease: () => Promise.reject(new Error('unexpected lease grant')),
  };
  return stopwatchStartMs(client, 7n, () => atMs, new AbortController().signal);
}

test('derives the grant time from an unrefreshed lease and never overestimates it', async () => {
  for (const nowMs of [0, 1_234, 59_990]) {
    const found = await startSeenAt(nowMs, 600);
    expect(found).toBeLessThanOrEqual(0);
    expect(found).toBeGreaterThan(-200);
  }
});

test('returns undefined for an expired lease', async () => {
  expect(await startSeenAt(61_000, 60)).toBeUndefined();
});
