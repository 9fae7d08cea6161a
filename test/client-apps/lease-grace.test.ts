import { pino } from 'pino';
import { expect, test, vi } from 'vitest';
import {
  hasGrace,
  remainingGrace,
  suggestGrace,
} from '../../src/client-apps/inherited-leases/grace.ts';
import { LeaseWatch } from '../../src/client-apps/inherited-leases/lease-watch.ts';
import { describeLostLeases } from '../../src/client-apps/inherited-leases/lost-by-undo.ts';
import { nameLease } from '../../src/client-apps/inherited-leases/name-lease.ts';
import { describeLease, leaseRows } from '../../src/client-apps/inherited-leases/report.ts';
import type { ByteString } from '../../src/base/model/bytes.ts';
import type { EtcdClient } from '../../src/etcd/client/etcd-client.ts';
import { toLong } from '../../src/etcd/client/int64.ts';
import { useFakeClock } from '../kit/clock.ts';

test('an election is not mistaken for a renewal, and the report is bounded', async () => {
  useFakeClock();
  const startMs = performance.now();
  // Only lease 0 has an owner. An election after 8 s restarts the others.
  const leaseTimeToLive = async (id: bigint) => {
    const seconds = Math.ceil((performance.now() - startMs) / 1_000);
    const [term, expiry] = seconds < 8 ? [1, 10] : [2, 18];
    const TTL = id === 0n ? 9 : expiry - seconds;
    return {
      header: { raft_term: term },
      TTL,
      grantedTTL: TTL < 0 ? 0 : 10,
      keys: [Buffer.from('k')],
    };
  };
  const client = { leaseTimeToLive } as unknown as EtcdClient;
  const watch = new LeaseWatch(client, pino({ level: 'silent' }), new AbortController().signal);
  const running = watch.run([...Array(26).keys()].map(BigInt), { leaseGrace: 0 });
  await vi.advanceTimersByTimeAsync(30_000);
  await running;
  expect(watch.report.leases).toMatchObject({ watched: 26, alive: 1, revoked: 25 });
  expect(leaseRows(watch.report).slice(-2)).toEqual([
    ['not renewed', '14 (TTL 10 s, "k")'],
    ['not renewed', 'and 5 more'],
  ]);
});

test("a lease's keys are escaped and shortened", () => {
  const keys = ['a\n"', '`etcdctl', 'x'.repeat(201), 'last'] as ByteString[];
  expect(describeLease(nameLease(255n, 5, keys))).toBe(
    `ff (TTL 5 s, "a\\x0a\\x22", "\\x60etcdctl", "${'x'.repeat(200)}..." and more)`,
  );
});

test.each<[string, string[], string[], boolean]>([
  ['a registration', ['svc/a'], [], true],
  ['a lease without keys', [], [], true],
  ['a queued lock', ['jobs/ff'], [], false],
  ['a leader', ['pg/leader'], [], false],
  ["Patroni's member", ['pg/members/a'], [], false],
  ['a registration that is named like a lock', ['naming/ff'], [], true],
  ['a lock that a prefix names', ['jobs/ff'], ['jobs/'], true],
  ['a registration outside the prefixes', ['svc/a'], ['jobs/'], false],
  ["a named registration on a lock's lease", ['svc/a', 'jobs/ff'], ['svc/'], false],
])('decides on the grace for %s', (_, keys, leaseGracePrefixes, expected) => {
  const values: Record<string, string> = {
    'pg/members/a': '{"api_url":"x"}',
    'naming/ff': '{"Op":0,"Addr":"a:80"}',
  };
  const lease = { id: 0xffn, keys: keys as ByteString[] };
  const decide = (leaseGrace: number) =>
    hasGrace({ leaseGrace, leaseGracePrefixes }, lease, key => Buffer.from(values[key] ?? ''));
  expect([decide(180), decide(0)]).toEqual([expected, false]);
});

test('a resumed grace is never longer than the original one', () => {
  useFakeClock();
  const after = (ms: number) => remainingGrace({ leaseGrace: 60 }, Date.now() - ms).leaseGrace;
  expect([-5_000, 20_000, 90_000, Number.NaN].map(after)).toEqual([60, 40, 0, 0]);
});

test('only a dry run without a grace suggests one, and not after a short outage', () => {
  const request = { dryRun: true, leaseGrace: 0 };
  expect(suggestGrace(request, 90_000).join()).toContain('--lease-grace=180');
  expect(suggestGrace(request, 2_000)).toEqual([]);
  expect(suggestGrace({ ...request, leaseGrace: 30 })).toEqual([]);
  expect(suggestGrace({ ...request, dryRun: false })).toEqual([]);
});

test('an undo names the leases of replicated keys that the source lacks', async () => {
  const clusterWith = (count: number) =>
    ({
      leases: async () => ({ leases: [...Array(count).keys()].map(id => ({ ID: toLong(id) })) }),
      leaseTimeToLive: async (id: bigint) => ({
        TTL: 5,
        grantedTTL: 9,
        keys: [Buffer.from(`k${id}`)],
      }),
    }) as unknown as EtcdClient;
  const warningFor = async (count: number) =>
    (await describeLostLeases(clusterWith(1), clusterWith(count), key => key !== 'k1')).join();
  expect(await warningFor(2)).toBe('');
  expect(await warningFor(3)).toContain(
    '1 lease of the promoted cluster, including 2 (TTL 9 s, "k2")',
  );
  expect(await warningFor(5_000)).toContain('up to 4,998 leases');
});

test.each([
  ['/registry/masterleases/10.0.0.1', 1],
  ['/kubernetes.io/events/default/web.17a8c0de12345678', 1],
  ['/registry/events/providers/10.0.0.1', 3],
])('of the leases with %s, no key and a registration, %i are reported', async (key, revoked) => {
  useFakeClock();
  const keys = [[key], [], ['svc/a']];
  const leaseTimeToLive = async (id: bigint, withKeys: boolean) => ({
    TTL: withKeys ? 15 : -1,
    grantedTTL: withKeys ? 15 : 0,
    keys: keys[Number(id)]?.map(each => Buffer.from(each)),
  });
  const client = { leaseTimeToLive } as unknown as EtcdClient;
  const watch = new LeaseWatch(client, pino({ level: 'silent' }), new AbortController().signal);
  await Promise.all([
    watch.run([0n, 1n, 2n], { leaseGrace: 0 }),
    vi.advanceTimersByTimeAsync(5_000),
  ]);
  expect(watch.report.leases).toMatchObject({ revoked, gone: 3 - revoked });
  expect(watch.report.unrenewed_leases).toHaveLength(revoked);
});
