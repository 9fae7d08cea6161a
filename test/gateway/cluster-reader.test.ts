import { status } from '@grpc/grpc-js';
import { expect, test, vi } from 'vitest';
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
const overloaded = new Set<string>();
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
      if (overloaded.has(url))
        throw new SyncerError('DEST_UNREACHABLE', 'timeout', { status: status.DEADLINE_EXCEEDED });
      if (serializable) polled.push(url);
      return { header, kvs: [] };
    },
  };
}

test('one member is polled, and overloaded ones are used only if none is healthy', async () => {
  await using reader = new ClusterReader({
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
  for (const [index, url] of ENDPOINTS.entries()) {
    await until(() => polled.slice(-3).join() === [url, url, url].join(), `polls of only ${url}`);
    await reader.update();
    expect(reader.inUse).toEqual(ENDPOINTS.slice(index));
    overloaded.add(url);
  }
  await until(() => reader.status.every(({ healthy }) => !healthy), 'all members to time out');
  await reader.update();
  expect(reader.inUse).toEqual(ENDPOINTS);
  expect(reader.view?.clusterId).toBe(1n);
});
