import { expect, test } from 'vitest';
import { createLogger } from '../../src/base/logger.ts';
import { utf8ToByteString as bytes } from '../../src/base/model/bytes.ts';
import { compareLeases } from '../../src/check/leases.ts';
import { RetryBudget } from '../../src/check/retry-budget.ts';
import type { RangeRequest } from '../../src/etcd/client/etcd-client.ts';
import { toLong } from '../../src/etcd/client/int64.ts';
import { paceOf } from '../../src/etcd/paging/pace.ts';
import { etcdserverpb as pb } from '../../src/etcd/wire/generated/rpc.js';
import { fakeKeys } from '../checkpoint/fake-keys.ts';

/** A lagging member that knows only lease 1 until a linearizable read makes it catch up. */
function lagging(readable: string) {
  let applied = [1n];
  return {
    range: async ({ key, serializable }: RangeRequest) => {
      expect([Buffer.from(key ?? []).toString(), serializable]).toEqual([readable, undefined]);
      applied = [1n, 2n];
      return new pb.RangeResponse();
    },
    leases: async () =>
      new pb.LeaseLeasesResponse({ leases: applied.map(id => ({ ID: toLong(id) })) }),
    leaseTimeToLive: async () =>
      new pb.LeaseTimeToLiveResponse({ TTL: toLong(9n), grantedTTL: toLong(9n) }),
  };
}

test('with a filter, checks presence and TTL only for leases attached to a replicated key', async () => {
  const signal = new AbortController().signal;
  const cluster = (ids: readonly bigint[], ttl: bigint) => ({
    range: async () => new pb.RangeResponse(),
    leases: async () => new pb.LeaseLeasesResponse({ leases: ids.map(id => ({ ID: toLong(id) })) }),
    leaseTimeToLive: async (id: bigint) => {
      const keys = [Buffer.from(id % 2n === 1n ? 'a/k' : 'b/k')];
      return new pb.LeaseTimeToLiveResponse({ TTL: toLong(ttl), grantedTTL: toLong(ttl), keys });
    },
  });
  const { differences } = await compareLeases({
    source: cluster([1n, 2n, 3n, 4n], 60n),
    sourcePrefix: bytes('b/'),
    destination: cluster([3n, 4n], 10n),
    checkpointPrefix: bytes('cp/'),
    ownership: { leases: false },
    replicates: key => key.startsWith('b/'),
    share: 1,
    seed: 0,
    pace: paceOf({ maxRate: 0, maxLoad: 1, isBehind: async () => false, signal }),
    retryBudget: new RetryBudget(createLogger({ level: 'fatal', format: 'json' }), signal, 0),
  });
  expect(differences.map(({ kind, subject }) => `${kind} ${subject}`)).toEqual([
    'lease-missing 2',
    'lease-ttl 4',
  ]);
});

test.each([
  ['/a/', '/a/'],
  ['', '\0'],
])(
  'does not report leases as missing because a member lags (source prefix %j)',
  async (prefix, readable) => {
    const signal = new AbortController().signal;
    const progress: number[][] = [];
    const result = await compareLeases({
      source: lagging(readable),
      sourcePrefix: bytes(prefix),
      destination: lagging('cp/'),
      checkpointPrefix: bytes('cp/'),
      ownership: { leases: true },
      share: 1,
      seed: 0,
      pace: paceOf({ maxRate: 0, maxLoad: 1, isBehind: async () => false, signal }),
      retryBudget: new RetryBudget(createLogger({ level: 'fatal', format: 'json' }), signal, 0),
      onProgress: (done, total) => progress.push([done, total]),
    });
    expect(result).toEqual({ differences: [], compared: 2, foreign: 0 });
    expect(progress).toEqual([
      [0, 2],
      [1, 2],
      [2, 2],
    ]);
  },
);

test("recognizes etcd-syncer's own lease without fetching the TTL pages", async () => {
  const signal = new AbortController().signal;
  const keys = fakeKeys({ 'cp/a/leader': { lease: toLong(1n) }, 'cp/a/ttls/0': {} });
  const { differences } = await compareLeases({
    source: { ...lagging('b/'), leases: async () => new pb.LeaseLeasesResponse() },
    sourcePrefix: bytes('b/'),
    destination: { ...lagging('cp/'), ...keys },
    checkpointPrefix: bytes('cp/'),
    ownership: { leases: true },
    share: 1,
    seed: 0,
    pace: paceOf({ maxRate: 0, maxLoad: 1, isBehind: async () => false, signal }),
    retryBudget: new RetryBudget(createLogger({ level: 'fatal', format: 'json' }), signal, 0),
  });
  expect(differences).toEqual([]);
  expect(keys.fetched).toEqual(['cp/a/leader']);
});
