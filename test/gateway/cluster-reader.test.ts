import { status } from '@grpc/grpc-js';
import { beforeEach, expect, test, vi } from 'vitest';
import { SyncerError } from '../../src/base/errors/errors.ts';
import { createLogger } from '../../src/base/logger.ts';
import { VIRTUAL_NAME_PREFIX } from '../../src/base/model/changes.ts';
import { TlsSource } from '../../src/base/tls/tls.ts';
import { toLong } from '../../src/etcd/client/int64.ts';
import { NO_MEMORY } from '../../src/gateway/memory.ts';
import { ClusterReader, POLL_MS } from '../../src/gateway/reading/cluster-reader.ts';
import { UNCONFIRMED_MS } from '../../src/gateway/reading/member-reader.ts';
import { decideRoute } from '../../src/gateway/route.ts';
import { advanceUntil, useFakeClock } from '../kit/clock.ts';

const ENDPOINTS = ['http://a:1', 'http://b:1'];
const TIMEOUT = new SyncerError('DEST_UNREACHABLE', 'timeout', {
  status: status.DEADLINE_EXCEEDED,
});
const REJECTED = new SyncerError('DEST_UNAUTHORISED', 'rejected');
const RECORD = {
  key: Buffer.from('p/primary/1-2'),
  mod_revision: 2,
  value: Buffer.from(
    '{"format":1,"epoch":1,"primary":"1","standby":"2","cause":"promotion","open":true}',
  ),
};
const STEADY = {
  term: 2,
  isDown: false,
  isFollowed: false,
  silent: '',
  withRecord: '',
  looping: '',
  password: 'old',
};
const cluster = { ...STEADY };
const failures = new Map<string, SyncerError>();
const polled: string[] = [];

vi.mock('../../src/clusters/ask-endpoint.ts', () => ({
  askEndpoint: async () => {
    if (cluster.isDown) throw TIMEOUT;
    return { clusterId: 1n, term: cluster.term };
  },
}));
vi.mock('../../src/clusters/member-client.ts', () => ({ connectToMember: clientOf }));

function clientOf(url: string): object {
  const header = {
    cluster_id: toLong(1n),
    member_id: toLong(ENDPOINTS.indexOf(new URL(url).origin) + 1),
    raft_term: toLong(cluster.term),
  };
  return {
    close: () => undefined,
    isAuthEnabled: async () => true,
    onNewConnection: clientOf,
    memberList: async () => ({
      header,
      members: [{ ID: toLong(9), name: `${VIRTUAL_NAME_PREFIX}2-1` }],
    }),
    status: async () => ({ leader: toLong(9) }),
    range: async ({ serializable = false }) => {
      if (failures.has(url)) throw failures.get(url);
      if (serializable) polled.push(url);
      if (url === cluster.silent) await new Promise(() => {});
      return { header, kvs: url === cluster.withRecord ? [RECORD] : [] };
    },
  };
}

async function startReader(endpoints = ENDPOINTS): Promise<ClusterReader> {
  useFakeClock();
  const reader = new ClusterReader({
    side: 'destination',
    tls: await TlsSource.open({}, createLogger({ level: 'silent', format: 'json' })),
    endpoints,
    discovered: [],
    checkpointPrefix: 'p/',
    login: () => ({ user: 'gateway', password: cluster.password }),
    checkUrl: async () => undefined,
    leadsToGateway: url => url === cluster.looping,
    route: () => decideRoute(NO_MEMORY, { source: undefined, destination: undefined }),
    isFollowed: () => cluster.isFollowed,
    onChange: () => undefined,
  });
  await advanceUntil(() => reader.status.every(({ healthy }) => healthy), 'the first readings');
  polled.length = 0;
  await advanceUntil(() => polled.at(-1) === ENDPOINTS.at(-1), 'the end of a round of polls');
  polled.length = 0;
  return reader;
}

async function rejectLogin(): Promise<void> {
  for (const url of ENDPOINTS) failures.set(url, REJECTED);
  await vi.advanceTimersByTimeAsync(60_000);
}

beforeEach(() => {
  failures.clear();
  Object.assign(cluster, STEADY);
});

test('members are polled in turn, and not on their second paths', async () => {
  await using _reader = await startReader([...ENDPOINTS, `${ENDPOINTS[0]}/second`]);
  await vi.advanceTimersByTimeAsync(4 * POLL_MS);
  expect(polled).toEqual([...ENDPOINTS, ...ENDPOINTS]);
});

test.each([
  ['lags', ''],
  ['falls silent', ENDPOINTS[0]],
])('a member that %s delays a new record by one poll', async (_fault, silent) => {
  await using reader = await startReader();
  Object.assign(cluster, { silent, withRecord: ENDPOINTS[1] });
  await vi.advanceTimersByTimeAsync(2 * POLL_MS);
  expect(reader.view?.records).toMatchObject([{ epoch: 1 }]);
});

test('an endpoint that begins to lead to a gateway loses its clients, until that is corrected', async () => {
  await using reader = await startReader();
  cluster.looping = ENDPOINTS[0]!;
  await advanceUntil(() => reader.failed.includes(cluster.looping), 'the eviction');
  await reader.update();
  expect(reader.inUse).toEqual(ENDPOINTS.slice(1));
  expect(reader.status[0]?.error).toContain('leads to a gateway');
  cluster.looping = '';
  await advanceUntil(() => reader.failed.length === 0, 'the endpoint to return');
});

test('overloaded members are used only if none is healthy', async () => {
  await using reader = await startReader();
  for (const [index, url] of ENDPOINTS.entries()) {
    await vi.advanceTimersByTimeAsync(2 * POLL_MS);
    await reader.update();
    expect(reader.inUse).toEqual(ENDPOINTS.slice(index));
    failures.set(url, TIMEOUT);
  }
  await advanceUntil(
    () => reader.status.every(({ healthy }) => !healthy),
    'all members to time out',
  );
  await reader.update();
  expect(reader.inUse).toEqual(ENDPOINTS);
  expect(reader.view?.clusterId).toBe(1n);
});

test('a member that rejects the login keeps its clients, and another is polled', async () => {
  await using reader = await startReader();
  failures.set(ENDPOINTS[0]!, REJECTED);
  await advanceUntil(() => polled.length >= 3, 'polls of the other member');
  await reader.update();
  expect(reader.inUse).toEqual(ENDPOINTS);
});

test('a cluster that returns too slow to be read is not served on its old reading', async () => {
  await using reader = await startReader();
  for (const failure of [new SyncerError('DEST_UNREACHABLE', 'reset'), TIMEOUT]) {
    for (const url of ENDPOINTS) failures.set(url, failure);
    await advanceUntil(
      () => reader.status.every(({ error }) => error?.includes(failure.message)),
      failure.message,
    );
  }
  expect(reader.view).toBeUndefined();
  failures.clear();
  await advanceUntil(() => reader.view !== undefined, 'a new reading');
});

test.each([
  ['a new term', { term: 3 }, 10_000],
  ['a loss of contact', { isDown: true }, 10_000],
  ['an hour', {}, UNCONFIRMED_MS],
])(
  'without a login, %s ends the old view, unless the other cluster follows',
  async (_event, change, ms) => {
    await using reader = await startReader();
    await rejectLogin();
    for (const isFollowed of [false, true]) {
      expect(reader.view).toBeDefined();
      Object.assign(cluster, change, { isFollowed });
      vi.advanceTimersByTime(ms);
      await vi.advanceTimersByTimeAsync(POLL_MS);
      Object.assign(cluster, STEADY, { isFollowed });
      await vi.advanceTimersByTimeAsync(60_000);
      expect(reader.view !== undefined).toBe(isFollowed);
      failures.clear();
      await advanceUntil(() => reader.status.every(({ error }) => !error), 'the corrected login');
      await rejectLogin();
    }
  },
);

test("a standby proves its primary's role only while it can be read", async () => {
  await using reader = await startReader();
  expect([reader.isStandbyOf(2n), reader.isStandbyOf(3n)]).toEqual([true, false]);
  await rejectLogin();
  expect(reader.isStandbyOf(2n)).toBe(false);
});

test('a changed password ends the backoff', async () => {
  await using reader = await startReader();
  for (const password of ['second', 'third', 'fourth']) {
    await rejectLogin();
    await vi.advanceTimersByTimeAsync(10_000);
    failures.clear();
    cluster.password = password;
    await vi.advanceTimersByTimeAsync(5_000 + 2 * POLL_MS);
    expect(reader.status.filter(({ error }) => error)).toEqual([]);
  }
});
