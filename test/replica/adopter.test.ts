import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { expect, onTestFinished, test } from 'vitest';
import { createLogger } from '../../src/base/logger.ts';
import { Adopter } from '../../src/replica/adoption/adopter.ts';
import { openPeerClient } from '../../src/replica/peer/peer-client.ts';
import { until } from '../kit/until.ts';

const logger = createLogger({ level: 'silent', format: 'json' });

// A real member cannot be made to crash and restart between two polls.
test('dials a member again that has removed a neutral member, and forgot that in a crash', async () => {
  let dials = 0;
  const server = createServer(({ url, headers }, response) => {
    response.setHeader('X-Etcd-Cluster-ID', 'c');
    if (url === '/members')
      return response.end(JSON.stringify([1, 2].map(id => ({ id, peerURLs: peerUrls }))));
    if (url === '/raft') return response.writeHead(204).end();
    if (headers['x-raft-to'] !== undefined && ++dials > 1) return response.flushHeaders();
    return response.writeHead(410).end('removed member');
  });
  onTestFinished(() => server.close().closeAllConnections());
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const peerUrls = [`http://127.0.0.1:${(server.address() as AddressInfo).port}`];
  const member = (id: bigint) => ({ id, name: '', peerUrls, clientUrls: [], isLearner: false });
  const cluster = { clusterId: 0xcn, real: [member(1n)], virtual: [member(3n), member(2n)] };
  using peers = await openPeerClient({}, logger);
  const adopter = new Adopter({ cluster, termLimit: 100, http: peers.http, logger });
  const ended = new AbortController();
  const release = adopter.release(ended.signal).finally(() => adopter.stop());
  try {
    await until(() => adopter.isListeningTo(member(1n)), 'a second stream');
  } finally {
    ended.abort();
    await expect(release).rejects.toBe(ended.signal.reason);
  }
});
