import { status } from '@grpc/grpc-js';
import { beforeEach, expect, test, vi } from 'vitest';
import { SyncerError } from '../../src/base/errors/errors.ts';
import { createLogger } from '../../src/base/logger.ts';
import { TlsSource } from '../../src/base/tls/tls.ts';
import { ANONYMOUS } from '../../src/etcd/client/auth-token.ts';
import { toLong } from '../../src/etcd/client/int64.ts';
import { NO_MEMORY } from '../../src/gateway/memory.ts';
import { ClusterReader } from '../../src/gateway/reading/cluster-reader.ts';
import { decideRoute } from '../../src/gateway/route.ts';
import { until } from '../kit/until.ts';

const ENDPOINTS = ['http://a:1', 'http://b:1'];
const TIMEOUT = new SyncerError('DEST_UNREACHABLE', 'timeout', {
  status: status.DEADLINE_EXCEEDED,
});
const failures = new Map<string, SyncerError>();
const polled: string[] = [];

vi.mock('../../src/clusters/ask-endpoint.ts', () => ({
  askEndpoint: async () => ({ clusterId: 1n }),
}));
vi.mock('../../src/clusters/member-client.ts', () => ({ connectToMember: clientOf }));

function clientOf(url: string): object {
  const header = { cluster_id: toLong(1n), member_id: toLong(ENDPOINTS.indexOf(url) + 1) };
  return {
    close: () => undefined,
    isAuthEnabled: async () => true,
    onNewConnection: clientOf,
    memberList: async () => ({ header, members: [] }),
    range: async ({ serializable = false }) => {
      if (failures.has(url)) throw failures.get(url);
      if (serializable) polled.push(url);
      return { header, kvs: [] };
    },
  };
}

async function startReader(): Promise<ClusterReader> {
  return new ClusterReader({
    side: 'destination',
    tls: await TlsSource.open({}, createLogger({ level: 'silent', format: 'json' })),
    endpoints: ENDPOINTS,
    discovered: [],
    checkpointPrefix: 'p/',
    login: () => ANONYMOUS,
    checkUrl: async () => undefined,
    route: () => decideRoute(NO_MEMORY, { source: undefined, destination: undefined }),
    onChange: () => undefined,
  });
}

beforeEach(() => {
  failures.clear();
  polled.length = 0;
});

test('one member is polled, and overloaded ones are used only if none is healthy', async () => {
  await using reader = await startReader();
  for (const [index, url] of ENDPOINTS.entries()) {
    await until(() => polled.slice(-3).join() === [url, url, url].join(), `polls of only ${url}`);
    await reader.update();
    expect(reader.inUse).toEqual(ENDPOINTS.slice(index));
    failures.set(url, TIMEOUT);
  }
  await until(() => reader.status.every(({ healthy }) => !healthy), 'all members to time out');
  await reader.update();
  expect(reader.inUse).toEqual(ENDPOINTS);
  expect(reader.view?.clusterId).toBe(1n);
});

test('a member that rejects the login keeps its clients, and another is polled', async () => {
  await using reader = await startReader();
  await until(() => reader.status.every(({ healthy }) => healthy), 'the first readings');
  failures.set(ENDPOINTS[0]!, new SyncerError('DEST_UNAUTHORISED', 'rejected'));
  polled.length = 0;
  await until(() => polled.length >= 3, 'polls of the other member');
  await reader.update();
  expect(reader.inUse).toEqual(ENDPOINTS);
});

test('a cluster that returns too slow to be read is not judged by its old reading', async () => {
  await using reader = await startReader();
  await until(() => reader.status.every(({ healthy }) => healthy), 'the first readings');
  for (const failure of [new SyncerError('DEST_UNREACHABLE', 'reset'), TIMEOUT]) {
    for (const url of ENDPOINTS) failures.set(url, failure);
    await until(
      () => reader.status.every(({ error }) => error?.includes(failure.message)),
      failure.message,
    );
  }
  expect(reader.view).toBeUndefined();
  failures.clear();
  await until(() => reader.view !== undefined, 'a new reading');
});
