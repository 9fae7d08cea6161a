import { expect, test } from 'vitest';
import { createLogger } from '../../../src/base/logger.ts';
import { TlsSource } from '../../../src/base/tls/tls.ts';
import type { EtcdClient } from '../../../src/etcd/client/etcd-client.ts';
import { findLearner } from '../../../src/sources/raft/learner-member.ts';
import { PeerHttp } from '../../../src/transport/peer-http.ts';
import { FakePeer } from '../../kit/fake-peer.ts';

const logger = createLogger({ level: 'silent', format: 'json' });
const LEARNER = { id: 7n, url: 'http://127.0.0.1:2390' };

test('does not conclude that the learner is missing from the stale list of a member that just started', async () => {
  await using starting = await FakePeer.start({ id: 1n, clusterId: 3n });
  const tls = await TlsSource.open({}, logger);
  const http = new PeerHttp(tls);
  const source = {
    range: async () => {
      // The member has replayed its log by the time it serves this read.
      starting.learner = LEARNER;
      return {};
    },
  };
  try {
    const found = await findLearner({
      http,
      source: source as unknown as EtcdClient,
      sourcePeers: [starting.url],
      advertiseUrls: [LEARNER.url],
      name: 'etcd-syncer',
      join: false,
      signal: new AbortController().signal,
      logger,
    });
    expect(found.memberId).toBe(LEARNER.id);
  } finally {
    http.close();
    tls.close();
  }
});
