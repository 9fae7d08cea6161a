import { describe, expect, test } from 'vitest';
import { SyncerError } from '../../../src/base/errors/errors.ts';
import { createLogger } from '../../../src/base/logger.ts';
import { TlsSource } from '../../../src/base/tls/tls.ts';
import type { EtcdClient } from '../../../src/etcd/client/etcd-client.ts';
import { findLearner } from '../../../src/learner/membership/learner-member.ts';
import { PeerHttp } from '../../../src/transport/peer-http.ts';
import { FakePeer } from '../../kit/fake-peer.ts';

const logger = createLogger({ level: 'silent', format: 'json' });
const LEARNER = { id: 7n, url: 'http://127.0.0.1:2390' };

async function findId(peers: FakePeer[], source: object, join = false): Promise<bigint> {
  const tls = await TlsSource.open({}, logger);
  const http = new PeerHttp(tls);
  try {
    const found = await findLearner({
      http,
      source: source as EtcdClient,
      sourcePeers: peers.map(({ url }) => url),
      advertiseUrls: [LEARNER.url],
      name: 'etcd-syncer',
      join,
      signal: new AbortController().signal,
      logger,
    });
    return found.memberId;
  } finally {
    http.close();
    tls.close();
  }
}

test('does not conclude that the learner is missing from the stale list of a member that just started', async () => {
  await using starting = await FakePeer.start({ id: 1n, clusterId: 3n });
  const source = {
    range: async () => {
      // The member has replayed its log by the time it serves this read.
      starting.learner = LEARNER;
      return {};
    },
  };
  expect(await findId([starting], source)).toBe(LEARNER.id);
});

describe('if the members list different learners', () => {
  const SUCCESSOR = { ...LEARNER, id: 8n };
  const clientOf = (member: FakePeer) => ({
    endpoints: ['http://127.0.0.1:2379'],
    range: async () => ({}),
    memberList: async () => ({
      header: { cluster_id: 3 },
      members: [member.learner ?? []]
        .flat()
        .map(({ id, url }) => ({ ID: Number(id), peerURLs: [url] })),
    }),
    memberAddLearner: async () => {
      member.learner = SUCCESSOR;
      return { member: { ID: Number(SUCCESSOR.id) } };
    },
  });

  test.each([
    ['replaces one that was removed', LEARNER, undefined],
    ['finds the successor of one that was removed', LEARNER, SUCCESSOR],
    ['finds one that was just added', undefined, SUCCESSOR],
  ])('%s', async (_title, before, now) => {
    await using lagging = await FakePeer.start({ id: 1n, clusterId: 3n });
    await using current = await FakePeer.start({ id: 2n, clusterId: 3n });
    [lagging.learner, current.learner] = [before, now];
    expect(await findId([lagging, current], clientOf(current), true)).toBe(SUCCESSOR.id);
  });

  test.each([
    ['has no leader', () => Promise.reject(new SyncerError('SOURCE_UNREACHABLE', 'no leader'))],
    ['is a grpc-proxy', async () => ({ header: { cluster_id: 0 }, members: [] })],
  ])('accepts any list if the client endpoint %s', async (_title, memberList) => {
    await using lagging = await FakePeer.start({ id: 1n, clusterId: 3n });
    await using current = await FakePeer.start({ id: 2n, clusterId: 3n });
    current.learner = LEARNER;
    expect(await findId([lagging, current], { ...clientOf(current), memberList })).toBe(LEARNER.id);
  });
});
