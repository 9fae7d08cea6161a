import { EventEmitter } from 'node:events';
import { expect, test, vi } from 'vitest';
import {
  InheritedLeases,
  type InheritedLeasesOptions,
} from '../../src/client-apps/inherited-leases/inherited-leases.ts';
import { pollSource } from '../../src/client-apps/inherited-leases/poll-source.ts';
import { renewOnce } from '../../src/client-apps/inherited-leases/renewer.ts';
import type { Logger } from '../../src/base/logger.ts';
import type { EtcdClient } from '../../src/etcd/client/etcd-client.ts';
import { toLong } from '../../src/etcd/client/int64.ts';
import { PERMITS } from '../clusters/overwrite/permits.ts';
import { useFakeClock } from '../kit/clock.ts';
import { asWriter } from '../kit/unguarded.ts';

/** Keeps leases 1 and 2, of 2 s, for ten seconds. Lease 2 has ended at the source. */
async function keep(options: Partial<InheritedLeasesOptions>, isAnswering = true, ttl = 2) {
  useFakeClock();
  const [renewed, revoked]: [bigint[], bigint[]] = [[], []];
  const keepAlive = async () => {
    const stream = new EventEmitter();
    const write = (id: bigint): void => {
      renewed.push(id);
      if (isAnswering) queueMicrotask(() => stream.emit('data', { ID: toLong(id), TTL: ttl }));
    };
    return Object.assign(stream, { write, cancel: vi.fn() });
  };
  const leaseRevoke = async (id: bigint) => revoked.push(id);
  const client = asWriter({ keepAlive, leaseRevoke, failOver: vi.fn() });
  const leases = new InheritedLeases({
    connect: async () => ({ client, [Symbol.dispose]: vi.fn() }),
    list: async () => [1n, 2n],
    findEnded: async () => [2n],
    prove: async () => PERMITS.undo,
    logger: { warn: vi.fn() } as unknown as Logger,
    ...options,
  });
  const stop = new AbortController();
  const running = leases.run(stop.signal);
  await vi.advanceTimersByTimeAsync(10_000);
  const { problem, lost } = leases.status ?? {};
  stop.abort();
  await running;
  const kept = [1n, 2n].filter(id => renewed.filter(each => each === id).length >= 10);
  return { kept, revoked, problem, lost };
}

const fail = () => Promise.reject(new Error('no route'));
const problem = expect.stringContaining('no route');

test.for<[string, Partial<InheritedLeasesOptions>, object]>([
  ['a proven rehearsal', {}, { kept: [1n], revoked: [2n] }],
  ['a deleted proof', { prove: async () => 'unproven' }, { kept: [1n], revoked: [] }],
  ['an unreadable proof', { prove: fail }, { kept: [1n], revoked: [], problem }],
  ['a missed failover', { prove: async () => 'over' }, { kept: [], revoked: [] }],
  ['an undo', { isSuspended: () => true }, { kept: [], revoked: [] }],
  ["another writer's keys", { mayRevoke: async () => false }, { kept: [1n], revoked: [] }],
  ['an unreadable source', { findEnded: fail }, { kept: [1n, 2n], revoked: [], problem }],
])('renews and revokes only what %s allows', async ([, options, expected]) => {
  expect(await keep(options)).toEqual(expected);
});

test('counts the leases that have ended only at the standby', async () => {
  expect((await keep({ findEnded: async () => [] }, true, 0)).lost).toBe(2);
});

test('reports keepalives that are not answered', async () => {
  expect((await keep({}, false)).problem).toContain('does not answer keepalives');
});

test('a single renewal waits for as long as keepalives are answered', async () => {
  useFakeClock();
  const keepAlive = async () => {
    const stream = new EventEmitter();
    const write = (id: bigint): void => {
      const answer = () => stream.emit('data', { ID: toLong(id), TTL: 60 });
      if (id > 0n) setTimeout(answer, Number(id) * 500);
    };
    return Object.assign(stream, { write, cancel: vi.fn() });
  };
  const client = { keepAlive, failOver: vi.fn() } as unknown as EtcdClient;
  const logger = { warn: vi.fn() } as unknown as Logger;
  const leases = new Set(Array.from({ length: 40 }, (_, i) => BigInt(39 - i)));
  const outcome = renewOnce({ client, leases, logger }, new AbortController().signal).catch(String);
  await vi.advanceTimersByTimeAsync(60_000);
  expect(await outcome).toContain('does not answer keepalives');
  expect([...leases]).toEqual([0n]);
});

test('a lease that only a lagging member or a restored source lacks has not ended', async () => {
  const source = {
    leases: async () => ({ leases: [] }),
    leaseTimeToLive: async (id: bigint) => ({ TTL: -1, grantedTTL: id === 1n ? 5 : 0 }),
  } as unknown as EtcdClient;
  const poll = (verify: () => Promise<void>) =>
    pollSource(async () => source, verify)(new Set([1n, 2n]));
  expect(await poll(async () => undefined)).toEqual([2n]);
  await expect(poll(() => Promise.reject(new Error('restored')))).rejects.toThrow('restored');
});
