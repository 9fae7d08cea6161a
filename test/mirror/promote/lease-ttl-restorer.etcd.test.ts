// @module-tag ci

import { pino } from 'pino';
import { afterAll, beforeAll, expect, test, vi } from 'vitest';
import { utf8ToByteString } from '../../../src/base/model/bytes.ts';
import { KeyFilter } from '../../../src/base/model/key-filter.ts';
import { inParallel } from '../../../src/base/util/in-parallel.ts';
import { keyFilterOf } from '../../../src/config/key-filter.ts';
import { loadConfig } from '../../../src/config/load.ts';
import { txnLimits } from '../../../src/config/txn-limits.ts';
import { toNumber } from '../../../src/etcd/client/int64.ts';
import { LeaseTtlRestorer } from '../../../src/mirror/promote/lease-ttl-restorer.ts';
import { PromotedPairs } from '../../../src/mirror/promote/promoted-pairs.ts';
import { keepThroughGrace, LONG_TTL } from '../../../src/mirror/promote/settle-leases.ts';
import { rewriteStaleKeys } from '../../../src/mirror/promote/stale-keys.ts';
import { LeaseKeeper } from '../../../src/mirror/writer/leases/lease-keeper.ts';
import { availableReleases } from '../../kit/binaries.ts';
import { EtcdCluster } from '../../kit/cluster.ts';
import { asWriter, UnguardedClient } from '../../kit/unguarded.ts';

const [release] = await availableReleases();
if (release === undefined) throw new Error('no etcd release is available: see `npm run etcd`');

const CHECKPOINT = 'of-ours/checkpoint';
const signal = new AbortController().signal;
const retry = <T>(_: string, attempt: () => Promise<T>): Promise<T> => attempt();

let cluster: EtcdCluster;
let client: UnguardedClient;
let keeper: LeaseKeeper;
beforeAll(async () => {
  cluster = await EtcdCluster.start({ programs: release });
  const login = { tls: undefined, user: undefined, password: undefined };
  client = new UnguardedClient({ endpoints: cluster.endpoints, ...login });
  keeper = new LeaseKeeper(client, 600, pino({ level: 'silent' }), () => undefined);
  await client.put({ key: Buffer.from(CHECKPOINT), value: Buffer.from('{}') });
});
afterAll(async () => {
  keeper?.stop();
  client?.close();
  await cluster?.[Symbol.asyncDispose]();
});

/** @param overrides client methods to replace */
function lifetimes(
  overrides: Partial<UnguardedClient> = {},
  ownsKeys?: (keys: readonly string[]) => boolean,
): LeaseTtlRestorer {
  const options = { leases: keeper, limits: txnLimits(128, 1024 * 1024), retry, signal };
  const checkpointKey = utf8ToByteString(CHECKPOINT);
  const kept = ['txn', 'range', 'deleteRange', 'leaseGrant', 'leaseRevoke', 'leaseTimeToLive'];
  const methods = kept.map(name => [name, client[name as 'txn'].bind(client)]);
  const patched = asWriter({ ...Object.fromEntries(methods), ...overrides });
  const filter = keyFilterOf(loadConfig({ prefix: ['promoted/'] }, {}));
  const findPromotedPairs = async () =>
    new PromotedPairs(client, [{ filter, stopwatchLease: undefined }]);
  return new LeaseTtlRestorer({
    client: patched,
    writer: patched,
    checkpointKey,
    ownsKeys,
    findPromotedPairs,
    ...options,
  });
}

async function leaseWith(id: bigint, count: number): Promise<void> {
  await client.leaseGrant(id, 600);
  for (let i = 0; i < count; i += 1) {
    const key = Buffer.from(`key/${id}/${i}`);
    await client.put({ key, value: Buffer.from(`value ${i}`), lease: id });
  }
}

async function leaseInfo(id: bigint): Promise<{ ttl: number; keys: number }> {
  const { grantedTTL, keys } = await client.leaseTimeToLive(id, true);
  return { ttl: toNumber(grantedTTL), keys: keys?.length ?? 0 };
}

test("restores a lease's source TTL, keeping its ID and all its keys", async () => {
  await leaseWith(11n, 3);
  await leaseWith(12n, 0);
  // More keys than fit in a transaction without nesting.
  await leaseWith(-13n, 300);
  const own = lifetimes();
  // The lease without keys goes first.
  const raised = [12n, 11n, -13n].map(id => [id, 30] as const);
  await own.restore(raised, Number.POSITIVE_INFINITY);
  expect(await leaseInfo(11n)).toEqual({ ttl: 30, keys: 3 });
  expect(await leaseInfo(12n)).toEqual({ ttl: 30, keys: 0 });
  expect(await leaseInfo(-13n)).toEqual({ ttl: 30, keys: 300 });
  expect([...own.restored.keys()].toSorted()).toEqual([-13n, 11n, 12n].toSorted());
  expect(await cluster.etcdctl(['get', 'key/11/2', '--print-value-only'])).toBe('value 2\n');
  await own.clear();
  expect(await cluster.etcdctl(['get', 'of-ours/', '--prefix', '--keys-only'])).toBe(
    `${CHECKPOINT}\n\n`,
  );
});

test.each(['leaseRevoke', 'leaseGrant'])(
  'reattaches the keys in a new process after a crash before %s',
  async step => {
    const id = step === 'leaseRevoke' ? 21n : 22n;
    await leaseWith(id, 2);
    const crash = () => Promise.reject(new Error('crash'));
    const broken = lifetimes({ [step]: crash });
    await expect(broken.restore([[id, 30]], Number.POSITIVE_INFINITY)).rejects.toThrow('crash');
    expect((await leaseInfo(id)).keys).toBe(0);
    const next = lifetimes();
    await next.recover();
    expect((await leaseInfo(id)).keys).toBe(2);
    // A lease that was not revoked before the crash still has its raised TTL, so it is recreated
    // now.
    if (!next.restored.has(id)) await next.restore([[id, 30]], Number.POSITIVE_INFINITY);
    expect(await leaseInfo(id)).toEqual({ ttl: 30, keys: 2 });
  },
);

test('leaves a lease alone if it has a foreign key, even one attached after its keys were listed', async () => {
  const bindForeign = (id: bigint) =>
    client.put({ key: Buffer.from(`foreign/${id}`), value: Buffer.from('x'), lease: id });
  for (const id of [51n, 52n, 53n]) await leaseWith(id, 1);
  await bindForeign(51n);
  const txn: UnguardedClient['txn'] = async request => {
    await bindForeign(52n);
    return await client.txn(request);
  };
  const own = lifetimes({ txn }, keys => keys.every(key => key.startsWith('key/')));
  await own.restore(
    [51n, 52n, 53n].map(id => [id, 30]),
    Number.POSITIVE_INFINITY,
  );
  expect(await Promise.all([51n, 52n, 53n].map(leaseInfo))).toEqual([
    { ttl: 600, keys: 2 },
    { ttl: 600, keys: 2 },
    { ttl: 30, keys: 1 },
  ]);
  await cluster.etcdctl(['del', 'foreign/', '--prefix']);
  await own.clear();
});

test('a delayed request has no effect', async () => {
  await leaseWith(31n, 2);
  const requests: Uint8Array[] = [];
  const own = lifetimes({
    txn: request => {
      requests.push(request as Uint8Array);
      return client.txn(request);
    },
  });
  await own.restore([[31n, 30]], Number.POSITIVE_INFINITY);
  for (const request of requests) await client.txn(request);
  expect(await leaseInfo(31n)).toEqual({ ttl: 30, keys: 2 });
  // Opening the destination to clients changes the checkpoint, and the recovery records are then
  // deleted.
  await client.put({ key: Buffer.from(CHECKPOINT), value: Buffer.from('{"open":1}') });
  await own.clear();
  for (const request of requests) await client.txn(request);
  expect(await leaseInfo(31n)).toEqual({ ttl: 30, keys: 2 });
});

test('rewrites keys whose revision is not above the limit, keeping their values and leases', async () => {
  await leaseWith(41n, 200);
  const { header } = await client.range({ key: Buffer.from('key/41/199') });
  const limit = toNumber(header?.revision);
  await client.put({ key: Buffer.from('key/41/new'), value: Buffer.from('v') });
  const filter = new KeyFilter({
    prefixes: [],
    excludePrefixes: [],
    destPrefix: undefined,
    checkpointPrefix: utf8ToByteString('of-ours/'),
  });
  // The source revisions of two keys. One is old and unchanged, so a client that knows its revision
  // also knows its value.
  const known = new Map([
    ['key/41/3', 1],
    ['key/41/4', limit + 1],
  ]);
  const options = {
    client,
    filter,
    maxTxnOps: 128,
    sourceRevision: limit,
    sourceRevisionOf: (key: string) => known.get(key),
    bytesOf: () => 20,
    retry,
    signal,
  };
  const written: number[] = [];
  let compactions = 0;
  const compact = async () => {
    compactions += 1;
  };
  await rewriteStaleKeys(asWriter(client), limit, options, done => written.push(done), compact);
  const all = await client.range({ key: Buffer.from('key/'), range_end: Buffer.from('key0') });
  const old = (all.kvs ?? []).filter(kv => toNumber(kv.mod_revision) <= limit);
  expect(old.map(({ key }) => String(key))).toEqual(['key/41/3']);
  expect([written.at(-1), compactions]).toEqual([(all.kvs?.length ?? 0) - 2, 0]);
  const fresh = all.kvs?.find(({ key }) => Buffer.from(key ?? []).toString() === 'key/41/new');
  expect(toNumber(fresh?.version)).toBe(1);
  expect(await leaseInfo(41n)).toEqual({ ttl: 600, keys: 200 });
  expect(await cluster.etcdctl(['get', 'key/41/7', '--print-value-only'])).toBe('value 7\n');
  // Compacts after at most 64 MiB, so that large values are not all stored twice.
  const large = { ...options, sourceRevisionOf: () => undefined, bytesOf: () => 1024 * 1024 };
  compactions = 0;
  await rewriteStaleKeys(
    asWriter(client),
    Number.MAX_SAFE_INTEGER,
    large,
    done => written.push(done),
    compact,
  );
  expect(written.at(-1)).toBe(all.kvs?.length);
  expect(compactions).toBe(Math.floor((all.kvs?.length ?? 0) / 64));
});

const isOwn = (keys: readonly string[]): boolean => keys.every(key => key.startsWith('key/'));

test('restores a lease shared with a promoted pair, and allows for an owner that saw the raised TTL', async () => {
  await leaseWith(-91n, 1);
  await client.put({ key: Buffer.from('promoted/lock'), lease: -91n });
  const restorer = lifetimes({}, isOwn);
  await restorer.restore([[-91n, 30]], Number.POSITIVE_INFINITY);
  expect(await leaseInfo(-91n)).toEqual({ ttl: 30, keys: 2 });
  expect([...restorer.keepaliveDelays]).toEqual([[-91n, 200]]);
});

test.each([
  ['before it is detached', 1, 600],
  ['while it is detached', 2, 30],
])("keeps the new lease that a client gives a promoted pair's key %s", async (_, nthTxn, ttl) => {
  const [id, newId] = [BigInt(100 + nthTxn), BigInt(200 + nthTxn)];
  const key = Buffer.from(`promoted/${id}`);
  await leaseWith(id, 1);
  await leaseWith(newId, 0);
  await client.put({ key, lease: id });
  let txns = 0;
  const txn: UnguardedClient['txn'] = async request => {
    txns += 1;
    if (txns === nthTxn) await client.put({ key, lease: newId });
    return await client.txn(request);
  };
  await lifetimes({ txn }, isOwn).restore([[id, 30]], Number.POSITIVE_INFINITY);
  expect(await leaseInfo(id)).toEqual({ ttl, keys: 1 });
  expect((await leaseInfo(newId)).keys).toBe(1);
});

test('restores several rounds of leases, with a bounded number of revokes in flight', async () => {
  const ids = Array.from({ length: 300 }, (_, i) => BigInt(1_000 + i));
  await inParallel(ids, 32, id => leaseWith(id, 1));
  let [inFlight, peak] = [0, 0];
  const leaseRevoke: UnguardedClient['leaseRevoke'] = async id => {
    inFlight += 1;
    peak = Math.max(peak, inFlight);
    const response = await client.leaseRevoke(id);
    inFlight -= 1;
    return response;
  };
  await lifetimes({ leaseRevoke }).restore(
    ids.map(id => [id, 300]),
    Number.POSITIVE_INFINITY,
  );
  expect(peak).toBeLessThanOrEqual(128);
  for (const id of ids) expect(await leaseInfo(id)).toEqual({ ttl: 300, keys: 1 });
});

test('without a grace period, only restored leases with a long TTL are renewed after the opening', async () => {
  const restored = new Map([
    [61n, LONG_TTL - 1],
    [62n, LONG_TTL],
  ]);
  for (const [id, ttl] of restored) await client.leaseGrant(id, ttl);
  const stream = await client.keepAlive();
  const write = vi.spyOn(stream, 'write');
  vi.spyOn(client, 'keepAlive').mockResolvedValueOnce(stream);
  await keepThroughGrace(restored, 0, client, pino({ level: 'silent' }), signal);
  expect(write.mock.calls).toEqual([[62n]]);
});
