import { status } from '@grpc/grpc-js';
import { beforeEach, expect, onTestFinished, test, vi } from 'vitest';
import { SyncerError } from '../../src/base/errors/errors.ts';
import { createLogger } from '../../src/base/logger.ts';
import { resolver } from '../../src/base/net/lookup.ts';
import { TlsSource } from '../../src/base/tls/tls.ts';
import { toLong } from '../../src/etcd/client/int64.ts';
import { NO_MEMORY } from '../../src/gateway/memory.ts';
import { CheckpointPrefix } from '../../src/gateway/reading/checkpoint-prefix.ts';
import { ClusterReader, POLL_MS } from '../../src/gateway/reading/cluster-reader.ts';
import type { MemberAccess } from '../../src/gateway/reading/member-api.ts';
import { decideRoute } from '../../src/gateway/route.ts';
import type { KnownMember } from '../../src/gateway/state-file.ts';
import { advanceUntil, useFakeClock } from '../kit/clock.ts';

const [FIRST, SECOND, THIRD] = ['192.0.2.1', '192.0.2.2', '192.0.2.3'] as const;
const HOSTS = [FIRST, SECOND];
const ENDPOINTS = HOSTS.map(host => `http://${host}:1`);
const MEMORY = { ...NO_MEMORY, ids: { source: 2n, destination: 1n } };
const TIMEOUT = new SyncerError('DEST_UNREACHABLE', 'timeout', {
  status: status.DEADLINE_EXCEEDED,
});
const REFUSED = new SyncerError('DEST_UNREACHABLE', 'refused');
const REJECTED = new SyncerError('DEST_UNAUTHORISED', 'rejected');
const BAD_CERTIFICATE = new SyncerError('TLS_EXPIRED', 'expired');
const RECORD = {
  key: Buffer.from('p/primary/1-2'),
  mod_revision: 2,
  value: Buffer.from(
    '{"format":1,"epoch":1,"primary":"1","standby":"2","cause":"promotion","open":true}',
  ),
};
/** Each of the first four is the address that has this property. */
const STEADY = { silent: '', withRecord: '', looping: '', foreign: '', password: 'old' };
const cluster = { ...STEADY };
/** By address: what a new connection fails with, and what a read does. */
const refusals = new Map<string, SyncerError>();
const failures = new Map<string, SyncerError>();
const polled: { url: string; serializable: boolean }[] = [];
const rows: { key: Buffer; value: Buffer }[] = [];
const logger = createLogger({ level: 'silent', format: 'json' });

vi.mock('../../src/gateway/forwarding/loop-probe.ts', () => ({
  isGatewayAt: async ({ host }: { host: string }) => host === cluster.looping,
}));
vi.mock('../../src/gateway/reading/member-api.ts', async original => ({
  ...(await original()),
  identifyMember: async ({ address }: MemberAccess) => {
    if (refusals.has(address)) throw refusals.get(address);
    const memberId = BigInt(HOSTS.indexOf(address as typeof FIRST) + 2);
    return { clusterId: address === cluster.foreign ? 2n : 1n, memberId, protocol: 'grpc' };
  },
  logIn: async (access: MemberAccess) => clientOf(access),
}));

/** Its connection stays with the cluster that it was opened to. */
function clientOf({ url, address }: MemberAccess): object {
  const header = { cluster_id: toLong(1n) };
  return {
    [Symbol.dispose]: () => undefined,
    memberList: async () => ({ header, members: [] }),
    range: async ({ serializable }: { serializable?: boolean }) => {
      if (failures.has(address)) throw failures.get(address);
      if (serializable !== undefined) polled.push({ url, serializable });
      if (address === cluster.silent) await new Promise(() => {});
      return { header, kvs: [...rows, ...(address === cluster.withRecord ? [RECORD] : [])] };
    },
  };
}

async function newReader(endpoints = ENDPOINTS, known: readonly KnownMember[] = []) {
  useFakeClock();
  return new ClusterReader({
    side: 'destination',
    tls: await TlsSource.open({}, logger),
    endpoints,
    discovered: [],
    known,
    checkpointPrefix: new CheckpointPrefix('p/'),
    readsNested: true,
    login: () => ({ user: 'gateway', password: cluster.password }),
    checkAddress: async () => undefined,
    route: () => decideRoute(MEMORY, { source: undefined, destination: undefined }),
    onChange: () => undefined,
    logger,
  });
}

async function startReader(endpoints = ENDPOINTS): Promise<ClusterReader> {
  const reader = await newReader(endpoints);
  await advanceUntil(() => reader.status.every(({ healthy }) => healthy), 'the first readings');
  return reader;
}

/** Returns the addresses that get clients after that time. */
async function inUseAfter(reader: ClusterReader, ms: number): Promise<string[]> {
  await vi.advanceTimersByTimeAsync(ms);
  await reader.update();
  return reader.inUse.map(({ host }) => host);
}

function failAll(where: Map<string, SyncerError>, error: SyncerError): void {
  for (const host of HOSTS) where.set(host, error);
}

/** Returns the addresses of every name, which the test may change. */
function resolveTo(...addresses: string[]): string[] {
  const spy = vi.spyOn(resolver, 'resolve').mockImplementation(async () => [...addresses]);
  onTestFinished(() => spy.mockRestore());
  return addresses;
}

beforeEach(() => {
  rows.length = 0;
  failures.clear();
  refusals.clear();
  Object.assign(cluster, STEADY);
});

test('members are polled in turn, and their second paths only now and then', async () => {
  await using _reader = await startReader([...ENDPOINTS, `http://${FIRST}:2`]);
  polled.length = 0;
  await vi.advanceTimersByTimeAsync(10 * POLL_MS);
  const counts = ENDPOINTS.map(url => polled.filter(each => each.url === url).length);
  expect(counts).toEqual([5, 5]);
  expect(polled.length).toBeLessThanOrEqual(12);
});

test.each([
  ['may be failed back to', undefined, false],
  ['is rehearsing', ['p/promoted-replica', '{"format":2,"source":"2","standby":"1"}'], false],
  ['is being promoted', ['p/2', '{"format":99}'], true],
])(
  'no serializable poll can meet a snapshot, at a cluster that %s',
  async (_state, row, serializable) => {
    if (row) rows.push({ key: Buffer.from(row[0] ?? ''), value: Buffer.from(row[1] ?? '') });
    polled.length = 0;
    await using _reader = await startReader([ENDPOINTS[0] ?? '']);
    await vi.advanceTimersByTimeAsync(3 * POLL_MS);
    const [first, ...later] = polled.map(each => each.serializable);
    expect([first, new Set(later)]).toEqual([false, new Set([serializable])]);
  },
);

test.each([
  ['lags', ''],
  ['falls silent', FIRST],
])('a member that %s delays a new record by one poll', async (_fault, silent) => {
  await using reader = await startReader();
  Object.assign(cluster, { silent, withRecord: SECOND });
  await vi.advanceTimersByTimeAsync(2 * POLL_MS);
  expect(reader.view?.records).toMatchObject([{ epoch: 1 }]);
});

test.each([
  ['looping', 'leads to a gateway'],
  ['foreign', 'leads to cluster 2'],
] as const)(
  'an address that becomes %s loses its clients, until that is corrected',
  async (fault, text) => {
    await using reader = await startReader();
    cluster[fault] = FIRST;
    await advanceUntil(() => reader.failed.some(({ host }) => host === FIRST), 'the eviction');
    expect(await inUseAfter(reader, 0)).toEqual([SECOND]);
    expect(reader.status[0]?.error).toContain(text);
    cluster[fault] = '';
    await advanceUntil(() => reader.failed.length === 0, 'the address to return');
  },
);

test('each address of a name is a member, unless another cluster answers there', async () => {
  resolveTo(FIRST, SECOND, THIRD);
  cluster.foreign = THIRD;
  await using reader = await newReader(['http://etcd:1']);
  expect(await inUseAfter(reader, 3_000)).toEqual(HOSTS);
  expect(reader.status.at(-1)).toMatchObject({ address: THIRD, foreign: true });
});

test('a name is followed to a new address only if its cluster is there', async () => {
  const addresses = resolveTo(FIRST);
  await using reader = await startReader(['http://etcd:1']);
  addresses[0] = cluster.foreign = THIRD;
  expect(await inUseAfter(reader, 20_000)).toEqual([FIRST]);
  addresses[0] = SECOND;
  expect(await inUseAfter(reader, 20_000)).toEqual([SECOND]);
});

test('a restart keeps the earlier address of a name that leads to another cluster', async () => {
  resolveTo(THIRD);
  cluster.foreign = THIRD;
  const [url, identity] = [
    'http://etcd:1',
    { clusterId: 1n, memberId: 2n, protocol: 'grpc' },
  ] as const;
  await using reader = await newReader([url], [{ url, address: FIRST, identity }]);
  expect(await inUseAfter(reader, 20_000)).toEqual([FIRST]);
});

test('overloaded members are used only if none is healthy', async () => {
  await using reader = await startReader();
  failures.set(FIRST, TIMEOUT);
  expect(await inUseAfter(reader, 2 * POLL_MS)).toEqual([SECOND]);
  failures.set(SECOND, TIMEOUT);
  expect(await inUseAfter(reader, 2 * POLL_MS)).toEqual(HOSTS);
  expect([reader.view, reader.isReachable]).toEqual([undefined, true]);
});

test('without a login, the members that respond keep their clients', async () => {
  await using reader = await startReader();
  failAll(failures, REJECTED);
  vi.advanceTimersByTime(3_600_000);
  expect(await inUseAfter(reader, 60_000)).toEqual(HOSTS);
  expect(reader).toMatchObject({ view: undefined, isReachable: true, rejection: REJECTED });
  refusals.set(FIRST, REFUSED);
  expect(await inUseAfter(reader, 5_000)).toEqual([SECOND]);
});

test.each([
  [1n, [FIRST]],
  [2n, []],
])(
  'with a rejected certificate, an address last known as cluster %d serves %j',
  async (clusterId, inUse) => {
    failAll(refusals, BAD_CERTIFICATE);
    const identity = { clusterId, memberId: 2n, protocol: 'grpc' } as const;
    await using reader = await newReader(ENDPOINTS, [
      { url: ENDPOINTS[0]!, address: FIRST, identity },
    ]);
    expect((await inUseAfter(reader, 5_000)).filter(() => reader.isReachable)).toEqual(inUse);
    expect(reader.rejection).toBe(BAD_CERTIFICATE);
  },
);

test('a cluster that accepts no connection delays only a start without a decision', async () => {
  failAll(refusals, REFUSED);
  await using reader = await newReader();
  await vi.advanceTimersByTimeAsync(500);
  expect([reader.isStarting(true), reader.isStarting(false)]).toEqual([false, true]);
});

test('a changed password ends the backoff', async () => {
  await using reader = await startReader();
  for (const password of ['second', 'third', 'fourth']) {
    failAll(failures, REJECTED);
    await vi.advanceTimersByTimeAsync(70_000);
    failures.clear();
    cluster.password = password;
    await vi.advanceTimersByTimeAsync(2_000);
    expect(reader.status.filter(({ error }) => error)).toEqual([]);
  }
});
