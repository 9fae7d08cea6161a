import { once } from 'node:events';
import { createServer, type RequestListener } from 'node:http';
import type { AddressInfo } from 'node:net';
import { expect, onTestFinished, test } from 'vitest';
import { createLogger } from '../../../src/base/logger.ts';
import { Adopter } from '../../../src/replica/virtual-members/adopter.ts';
import { openPeerClient } from '../../../src/replica/peer/peer-client.ts';
import { until } from '../../kit/until.ts';

const logger = createLogger({ level: 'silent', format: 'json' });

/**
 * Serves a member that lists itself and one virtual member. A real one cannot be made to crash and
 * restart between two requests.
 */
async function adopterOf(respond: RequestListener) {
  const server = createServer((request, response) => {
    response.setHeader('X-Etcd-Cluster-ID', 'c');
    if (request.url !== '/members') respond(request, response);
    else response.end(JSON.stringify([1, 2].map(id => ({ id, peerURLs: peerUrls }))));
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const peerUrls = [`http://127.0.0.1:${(server.address() as AddressInfo).port}`];
  const member = (id: bigint) => ({ id, name: '', peerUrls, clientUrls: [], isLearner: false });
  const cluster = { clusterId: 0xcn, real: [member(1n)], virtual: [member(3n), member(2n)] };
  const peers = await openPeerClient({}, logger);
  const adopter = new Adopter({ cluster, termLimit: 100, http: peers.http, logger });
  onTestFinished(() => {
    adopter.stop();
    peers[Symbol.dispose]();
    server.close().closeAllConnections();
  });
  return { adopter, real: member(1n) };
}

test('dials a member again that has removed a neutral member, and forgot that in a crash', async () => {
  let dials = 0;
  const { adopter, real } = await adopterOf(({ url, headers }, response) => {
    if (url === '/raft') response.writeHead(204).end();
    else if (headers['x-raft-to'] !== undefined && ++dials > 1) response.flushHeaders();
    else response.writeHead(410).end('removed member');
  });
  const ended = new AbortController();
  const release = adopter.release(ended.signal);
  try {
    await until(() => adopter.isListeningTo(real), 'a second stream');
  } finally {
    ended.abort();
    await expect(release).rejects.toBe(ended.signal.reason);
  }
});

test('makes an addition durable that a restarted member commits only after its next election', async () => {
  let isCommitted = false;
  let isDurable = false;
  const { adopter } = await adopterOf(({ url }, response) => {
    // An entry syncs the commit index as it is then. A linearizable read waits for the commit.
    if (url === '/raft') isDurable = isCommitted;
    if (url === '/downgrade/enabled') isCommitted = true;
    response.writeHead(url === '/raft' ? 204 : 200).end();
  });
  await adopter.makeAdoptionDurable(new AbortController().signal);
  expect(isDurable).toBe(true);
});
