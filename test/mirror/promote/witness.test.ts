import { expect, test } from 'vitest';
import { toLong } from '../../../src/etcd/client/int64.ts';
import { grantedMs } from '../../../src/mirror/promote/witness.ts';

/** A lease that was granted at 0, asked by a clock that moves with each question. */
function witnessAt(nowMs: number, ttl: number) {
  let atMs = nowMs;
  const leaseTimeToLive = async () => {
    atMs += 70;
    const left = toLong(BigInt(Math.max(-1, Math.floor(ttl - atMs / 1_000))));
    return { TTL: left, grantedTTL: toLong(BigInt(ttl)), keys: [] } as never;
  };
  const client = { leaseTimeToLive, leaseGrant: () => Promise.reject(new Error('not asked for')) };
  return grantedMs(client, 7n, () => atMs, new AbortController().signal);
}

test('a lease that nobody refreshes tells when it was granted, and never too late', async () => {
  for (const nowMs of [0, 1_234, 59_990]) {
    const found = await witnessAt(nowMs, 600);
    expect(found).toBeLessThanOrEqual(0);
    expect(found).toBeGreaterThan(-200);
  }
});

test('one that has ended tells nothing', async () => {
  expect(await witnessAt(61_000, 60)).toBeUndefined();
});
