import { EventEmitter } from 'node:events';
import Long from 'long';
import { beforeEach, expect, onTestFinished, test, vi } from 'vitest';
import { SyncerError } from '../../../../src/base/errors/errors.ts';
import { createLogger } from '../../../../src/base/logger.ts';
import type { EtcdClient } from '../../../../src/etcd/client/etcd-client.ts';
import { LeaseKeeper } from '../../../../src/mirror/writer/leases/lease-keeper.ts';
import { advanceUntil, useFakeClock } from '../../../kit/clock.ts';
import { asWriter } from '../../../kit/unguarded.ts';

const LEASES = 5_000;
const STREAMS = 8;
const MAX_IN_FLIGHT = 2_000;
const TTL = 600;

beforeEach(useFakeClock);

/** A keepalive stream that responds only when the test calls `answer`. */
class SlowStream extends EventEmitter {
  readonly unanswered: bigint[] = [];
  readonly requested = new Set<bigint>();
  maxInFlight = 0;

  write(id: bigint): void {
    this.unanswered.push(id);
    this.requested.add(id);
    this.maxInFlight = Math.max(this.maxInFlight, this.unanswered.length);
  }

  answer(count: number): void {
    for (const id of this.unanswered.splice(0, count)) {
      this.emit('data', { ID: Long.fromString(id.toString()), TTL: Long.fromNumber(TTL) });
    }
  }

  cancel(): void {}
}

/**
 * Returns a keeper whose destination has slow streams, and the streams in the order in which it
 * opened them.
 */
function slowDestination(floor = TTL) {
  const streams: SlowStream[] = [];
  const lost: bigint[] = [];
  const client = {
    endpoint: 'slow',
    keepAlive: async () => {
      streams.push(new SlowStream());
      return streams.at(-1);
    },
    failOver: () => undefined,
    dropTokenAfter: () => false,
    leaseTimeToLive: async () => ({ grantedTTL: Long.fromNumber(TTL), TTL: Long.fromNumber(TTL) }),
  };
  const logger = createLogger({ level: 'silent', format: 'json' });
  const keeper = new LeaseKeeper(client as unknown as EtcdClient, floor, logger, id =>
    lost.push(id),
  );
  keeper.writer = asWriter(client);
  onTestFinished(() => keeper.stop());
  const adopt = (count: number): void => {
    for (let id = 1n; id <= count; id += 1n) keeper.adopt(id, TTL);
    keeper.start();
  };
  const unanswered = () => streams.flatMap(stream => stream.unanswered);
  return { keeper, streams, lost, adopt, unanswered };
}

test('a lease counts as just renewed while its keepalive is in flight', async () => {
  const { keeper, streams, adopt, unanswered } = slowDestination();
  adopt(1);
  await advanceUntil(() => unanswered().length > 0, 'the keepalive');
  await vi.advanceTimersByTimeAsync(3_000);
  expect(keeper.mayBeRenewedWithin(1n, 2_000)).toBe(true);
  for (const stream of streams) stream.answer(1);
  await vi.advanceTimersByTimeAsync(3_000);
  expect(keeper.mayBeRenewedWithin(1n, 2_000)).toBe(false);
});

test('limits the keepalives in flight and still renews every lease', async () => {
  const { streams, lost, adopt, unanswered } = slowDestination();
  adopt(LEASES);
  await advanceUntil(() => unanswered().length >= MAX_IN_FLIGHT, 'the keepalives');
  // Lets several ticks pass, so that every lease is due.
  await vi.advanceTimersByTimeAsync(1_500);
  const requested = () => new Set(streams.flatMap(stream => [...stream.requested]));
  while (requested().size < LEASES) {
    for (const stream of streams) stream.answer(20);
    await vi.advanceTimersByTimeAsync(5);
  }
  expect(streams.map(({ maxInFlight }) => maxInFlight)).toEqual(
    Array(STREAMS).fill(MAX_IN_FLIGHT / STREAMS),
  );
  for (const stream of streams) stream.answer(LEASES);
  expect(lost).toEqual([]);
});

test('uses a single stream for a few leases', async () => {
  const { streams, adopt, unanswered } = slowDestination();
  adopt(10);
  await advanceUntil(() => unanswered().length >= 10, 'the keepalives');
  await vi.advanceTimersByTimeAsync(300);
  expect(streams).toHaveLength(1);
});

test('resends all pending keepalives on new streams when one stream breaks', async () => {
  const { streams, adopt, unanswered } = slowDestination();
  adopt(1_000);
  await advanceUntil(() => unanswered().length >= 1_000, 'the keepalives');
  const broken = streams.splice(0);
  expect(broken.length).toBeGreaterThan(1);
  broken[1]?.emit('error', new Error('reset'));
  await advanceUntil(() => unanswered().length >= 1_000, 'the keepalives');
  expect(new Set(unanswered()).size).toBe(1_000);
});

test('does not revoke an abandoned lease that is adopted while others are being revoked', async () => {
  const ids = Array.from({ length: 100 }, (_, i) => BigInt(i + 1));
  const last = 100n;
  const revoked: bigint[] = [];
  let adopted: Promise<void> | undefined;
  const client = {
    leaseTimeToLive: async () => ({ grantedTTL: Long.fromNumber(TTL), keys: [] }),
    leaseGrant: async () => {
      throw new SyncerError('DEST_REFUSED', '', { etcd: 'etcdserver: lease already exists' });
    },
    leaseRevoke: async (id: bigint) => {
      adopted ??= keeper.grant(new Map([[last, TTL]]));
      await adopted;
      revoked.push(id);
    },
  };
  const logger = createLogger({ level: 'error', format: 'json' });
  const keeper = new LeaseKeeper(client as unknown as EtcdClient, TTL, logger, () => undefined);
  keeper.writer = asWriter(client);
  await keeper.revokeAbandoned(new Set(ids));
  expect(revoked).toEqual(ids.filter(id => id !== last));
  expect(keeper.has(last)).toBe(true);
});

test('learns the actual TTL of a lease that was granted under a lower floor', async () => {
  const { keeper, streams, unanswered } = slowDestination(3_600);
  keeper.adopt(1n, 60);
  expect(keeper.ttlOf(1n, 60)).toBe(3_600);
  const renewed = keeper.renew([1n], new AbortController().signal);
  await advanceUntil(() => unanswered().length > 0, 'a keepalive');
  streams[0]?.answer(1);
  await vi.advanceTimersByTimeAsync(1_000);
  await renewed;
  expect(keeper.ttlOf(1n, 60)).toBe(TTL);
});
