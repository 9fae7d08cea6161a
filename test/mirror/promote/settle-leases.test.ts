import { beforeEach, expect, test, vi } from 'vitest';
import { SyncerError } from '../../../src/base/errors/errors.ts';
import { toLong } from '../../../src/etcd/client/int64.ts';
import { settleLeases } from '../../../src/mirror/promote/settle-leases.ts';
import { useFakeClock } from '../../kit/clock.ts';
import { asWriter } from '../../kit/unguarded.ts';

beforeEach(() => {
  useFakeClock();
  vi.setTimerTickMode('nextTimerAsync');
});

test('does not mistake a leader change at the destination for a refreshed lease', async () => {
  let term = 0n;
  // Each poll sees a new leader, which has reset all TTLs.
  const leaseTimeToLive = async () => {
    term += 1n;
    const [header, ttl] = [{ raft_term: toLong(term) }, toLong(600n)];
    return { header, ID: toLong(7n), TTL: ttl, grantedTTL: ttl, keys: [] };
  };
  const counts = await settleLeases({
    client: { leaseTimeToLive },
    writer: asWriter({
      leaseRevoke: () => Promise.reject(new Error('revoked a lease that may be alive')),
    }),
    leases: [[7n, { ttl: 1 }]],
    restored: new Map(),
    floorSeconds: 600,
    graceSeconds: 0,
    openMs: performance.now() - 5_000,
    now: () => performance.now(),
    retry: (_, attempt) => attempt(),
    signal: new AbortController().signal,
    onProgress: () => undefined,
  });
  expect(counts).toMatchObject({ watched: 1, alive: 0, unknown: 1 });
});

test('revokes a lease raised by an earlier, higher floor on time, and does not wait for one with a long TTL', async () => {
  const day = 86_400;
  const granted = new Map([
    [1n, 600],
    [2n, day],
  ]);
  const revoked: bigint[] = [];
  const openMs = performance.now() - 70_000;
  const counts = await settleLeases({
    client: {
      // Last refreshed shortly before clients were admitted.
      leaseTimeToLive: async id => {
        const ttl = granted.get(id) ?? 0;
        return {
          ID: toLong(id),
          TTL: toLong(BigInt(ttl - 75)),
          grantedTTL: toLong(BigInt(ttl)),
          keys: [],
        };
      },
    },
    writer: asWriter({ leaseRevoke: async (id: bigint) => revoked.push(id) }),
    leases: [
      [1n, { ttl: 60 }],
      [2n, { ttl: day }],
    ],
    restored: new Map(),
    floorSeconds: 60,
    graceSeconds: 0,
    openMs,
    now: () => performance.now(),
    retry: (_, attempt) => attempt(),
    signal: new AbortController().signal,
    onProgress: () => undefined,
  });
  expect(revoked).toEqual([1n]);
  expect(counts).toMatchObject({ watched: 1, revoked: 1 });
});

test('does not revoke an abandoned lease if it has a foreign key or its keys cannot be listed', async () => {
  const keys = new Map([
    [1n, ['a/k']],
    [2n, ['a/k', 'b/k']],
  ]);
  const revoked: bigint[] = [];
  const counts = await settleLeases({
    client: {
      leaseTimeToLive: async (id, withKeys) => {
        const bound = keys.get(id);
        const etcd = 'etcdserver: permission denied';
        if (withKeys && bound === undefined)
          throw new SyncerError('DEST_PERMISSION', etcd, { etcd });
        const times = { TTL: toLong(500n), grantedTTL: toLong(600n) };
        return { ID: toLong(id), ...times, keys: (bound ?? []).map(key => Buffer.from(key)) };
      },
    },
    writer: asWriter({ leaseRevoke: async (id: bigint) => revoked.push(id) }),
    leases: [1n, 2n, 3n].map(id => [id, { ttl: 10 }] as const),
    restored: new Map(),
    ownsKeys: bound => bound.every(key => key.startsWith('a/')),
    floorSeconds: 600,
    graceSeconds: 0,
    openMs: performance.now() - 70_000,
    now: () => performance.now(),
    retry: (_, attempt) => attempt(),
    signal: new AbortController().signal,
    onProgress: () => undefined,
  });
  expect(revoked).toEqual([1n]);
  expect(counts).toMatchObject({ watched: 3, revoked: 1, unknown: 2 });
});
