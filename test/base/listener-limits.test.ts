import { EventEmitter, once } from 'node:events';
import { connect, type Socket } from 'node:net';
import { describe, expect, onTestFinished, test } from 'vitest';
import { Connections } from '../../src/base/http/connections.ts';
import { MAX_CONNECTIONS, MAX_PIPELINED } from '../../src/base/http/limits.ts';
import { readBody } from '../../src/base/http/reply.ts';
import type { RequestHandler } from '../../src/base/http/requests.ts';
import { createLogger } from '../../src/base/logger.ts';
import { TlsSource } from '../../src/base/tls/tls.ts';
import { coalesce } from '../../src/base/util/coalesce.ts';
import { VirtualMemberRoutes } from '../../src/replica/peer/routes.ts';
import { HttpServer } from '../../src/server/http/server.ts';
import { ALL_PEERS } from '../../src/transport/allowed-peers.ts';
import { PeerServer } from '../../src/transport/server.ts';
import { freePort } from '../kit/ports.ts';

const logger = createLogger({ level: 'silent', format: 'json' });
const GET = 'GET /x HTTP/1.1\r\nHost: localhost\r\n\r\n';

async function httpPort(handle: RequestHandler): Promise<number> {
  const server = new HttpServer({ listen: '127.0.0.1:0', tls: {}, tokenFile: undefined }, logger);
  for (const method of ['GET', 'POST'] as const)
    server.add({ method, path: '/x', access: 'open', handle });
  await server.listen();
  onTestFinished(() => server.close());
  return server.port;
}

async function peerPort(handle: RequestHandler): Promise<number> {
  const tls = await TlsSource.open({}, logger);
  const connections = new Connections();
  const options = {
    tls,
    logger,
    connections,
    allowed: ALL_PEERS,
    onUntrustedPeer: () => undefined,
  };
  const server = new PeerServer(options, handle);
  const port = await freePort();
  await server.listen([`http://127.0.0.1:${port}`]);
  onTestFinished(() => server.close());
  return port;
}

/** Starts a standby port, and records the paths that it relays to the source. */
async function standbyPort(): Promise<{ port: number; relayed: string[] }> {
  const relayed: string[] = [];
  const routes = new VirtualMemberRoutes({
    clusterId: 1n,
    isVirtual: () => false,
    promoteLearner: async () => 'not found',
    isMember: () => false,
    version: () => undefined,
    forwardLeaseRequest: async path => {
      relayed.push(path);
      return new Uint8Array();
    },
    logger,
    serveMember: () => () => undefined,
    onStream: () => undefined,
  });
  return { port: await peerPort((request, response) => routes.handle(request, response)), relayed };
}

function send(port: number, text: string): Socket {
  const socket = connect(port, '127.0.0.1');
  onTestFinished(() => void socket.destroy());
  socket.write(text);
  return socket;
}

/** Collects everything that the server sends until it closes or resets the connection. */
function received(socket: Socket): Promise<string> {
  let text = '';
  socket.on('data', chunk => {
    text += chunk;
  });
  socket.on('error', () => socket.destroy());
  return new Promise(resolve => socket.once('close', () => resolve(text)));
}

function post(path: string, headers: string, body = ''): string {
  return `POST ${path} HTTP/1.1\r\nHost: localhost\r\nX-Etcd-Cluster-ID: 1\r\n${headers}\r\n\r\n${body}`;
}

describe.each([
  ['the HTTP port', httpPort],
  ['a peer port', peerPort],
])('%s', (_, listen) => {
  test('serves pipelined requests one at a time', async () => {
    const events: string[] = [];
    const port = await listen((_request, response) => {
      events.push('start');
      setImmediate(() => {
        events.push('end');
        response.end('ok');
      });
    });
    const text = await received(send(port, GET + GET + post('/x', 'Connection: close')));
    expect(text.match(/200 OK/g)).toHaveLength(3);
    expect(events).toEqual(['start', 'end', 'start', 'end', 'start', 'end']);
  });

  test('closes a connection with too many pipelined requests', async () => {
    let served = 0;
    const port = await listen(() => {
      served += 1;
    });
    await received(send(port, GET.repeat(MAX_PIPELINED + 2)));
    expect(served).toBe(1);
  });

  test('evicts the oldest connection at the limit, and serves the new one', async () => {
    let served = 0;
    const port = await listen((request, response) => {
      served += 1;
      // The GET requests stay in flight, so that no idle timeout closes their connections.
      if (request.method === 'POST') response.end();
    });
    const oldest = received(send(port, GET));
    await expect.poll(() => served).toBe(1);
    for (let open = 1; open < MAX_CONNECTIONS; open += 1) await once(send(port, GET), 'connect');
    expect(await received(send(port, post('/x', 'Connection: close')))).toContain('200 OK');
    expect(await oldest).toBe('');
  });
});

test('every port closes idle connections and stalled bodies, but not a slow response', async () => {
  const slow = new EventEmitter();
  const http = await httpPort(async (request, response) => {
    await readBody(request);
    await once(slow, 'ready');
    response.end('late');
  });
  const standby = (await standbyPort()).port;
  const slowResponse = received(
    send(http, post('/x', 'Connection: close\r\nContent-Length: 1', 'a')),
  );
  const stalled = [
    send(http, ''),
    send(standby, ''),
    send(http, post('/x', 'Content-Length: 9', 'a')),
    send(standby, post('/raft', 'Content-Length: 9', 'a')),
    send(standby, post('/leases', 'Transfer-Encoding: chunked', '1\r\na\r\n')),
  ];
  for (const text of await Promise.all(stalled.map(received))) expect(text).not.toMatch(/ 20\d /);
  slow.emit('ready');
  expect(await slowResponse).toMatch(/200 OK.*late/s);
});

test('a standby port relays the two lease paths to the source, and no other', async () => {
  const { port, relayed } = await standbyPort();
  const others = ['/leases/../raft/probing', '/leases/%2e%2e/members', '/leases/', '/leasesx'];
  for (const path of [...others, '/leases', '/leases/internal?x=/../members'])
    await received(send(port, post(path, 'Connection: close')));
  expect(relayed).toEqual(['/leases', '/leases/internal']);
});

test('concurrent callers share one run, and a later caller gets a new one, also after a failure', async () => {
  let runs = 0;
  const shared = coalesce(async () => {
    runs += 1;
    if (runs === 2) throw new Error('failed');
    return runs;
  }, 1);
  expect(await Promise.all([shared(), shared(), shared()])).toEqual([1, 1, 1]);
  await expect(shared()).rejects.toThrow('failed');
  expect(await Promise.all([shared(), shared()])).toEqual([3, 3]);
});
