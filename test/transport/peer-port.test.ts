import { createServer, request } from 'node:http';
import { type AddressInfo, connect, type Socket } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import * as fc from 'fast-check';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { createLogger } from '../../src/base/logger.ts';
import { TlsSource } from '../../src/base/tls/tls.ts';
import { encodeMessageFrame } from '../../src/etcd/wire/message-stream.ts';
import { encodeMessage, message } from '../../src/etcd/wire/raft-message.ts';
import type { Message } from '../../src/etcd/wire/types.ts';
import { PeerHttp } from '../../src/transport/peer-http.ts';
import { Transport } from '../../src/transport/transport.ts';
import { freePort } from '../kit/ports.ts';

const VERSION = '{"etcdserver":"3.5.30","etcdcluster":"3.5.0"}';
const MEMBERS = '[{"id":18446744073709551615,"peerURLs":["http://127.0.0.1:1"],"name":"m0"}]';
const IDENTITY = { clusterId: 0xabcn, memberId: 0x5n, peerUrls: ['http://127.0.0.1:2'] };
const CLUSTER = { 'X-Etcd-Cluster-ID': 'abc' };

const logger = createLogger({ level: 'fatal', format: 'json' });
const received: Message[] = [];
let transport: Transport;
let port: number;

// A fake member that answers the transport's queries and refuses streams, as a member does before
// it knows the learner.
const member = createServer((incoming, response) => {
  response.setHeader('X-Etcd-Cluster-ID', 'abc');
  if (incoming.url === '/version') response.end(VERSION);
  else if (incoming.url === '/members') response.end(MEMBERS);
  else response.writeHead(404).end('error sender not found\n');
});

beforeAll(async () => {
  await new Promise<void>(resolve => member.listen(0, '127.0.0.1', resolve));
  const memberUrl = `http://127.0.0.1:${(member.address() as AddressInfo).port}`;
  port = await freePort();
  const tls = await TlsSource.open({}, logger);
  transport = new Transport({
    identity: IDENTITY,
    listenUrls: [`http://127.0.0.1:${port}`],
    snapshotDir: join(tmpdir(), `etcd-syncer-snapshot-${process.pid}`),
    http: new PeerHttp(tls),
    tls,
    logger,
    limits: { snapshotRefusalMs: 10 },
    events: {
      onMessage: got => received.push(got),
      onSnapshot: () => Promise.resolve(),
      onSnapshotRefused: () => undefined,
      onRemoved: () => undefined,
      onPartialAppend: () => undefined,
      onAppendsLost: () => undefined,
      onDuplicateId: () => undefined,
      onUntrustedPeer: () => undefined,
      onNotDialed: () => undefined,
      onVersions: () => undefined,
      onMembers: () => undefined,
    },
  });
  await transport.start([{ id: 1n, peerUrls: [memberUrl] }], new AbortController().signal);
});

afterAll(async () => {
  await transport.stop();
  member.closeAllConnections();
  await new Promise(resolve => member.close(resolve));
});

interface PeerResponse {
  readonly status: number;
  readonly body: string;
  readonly version: unknown;
}

function sendRequest(
  method: string,
  path: string,
  headers: Record<string, string> = {},
  body?: Uint8Array,
): Promise<PeerResponse> {
  return new Promise((resolve, reject) => {
    const outgoing = request(
      { host: '127.0.0.1', port, method, path, headers, agent: false },
      response => {
        let text = '';
        response.on('data', chunk => {
          text += String(chunk);
        });
        const version = response.headers['x-server-version'];
        response.on('close', () =>
          resolve({ status: response.statusCode ?? 0, body: text, version }),
        );
        // A stream never ends on its own.
        if (response.statusCode === 200 && path.startsWith('/raft/stream/'))
          setTimeout(() => response.destroy(), 50);
      },
    );
    outgoing.on('error', reject);
    outgoing.end(body);
  });
}

describe('the peer port', () => {
  test("relays the members' /version response verbatim", async () => {
    expect((await sendRequest('GET', '/version')).body).toBe(VERSION);
    expect(JSON.parse((await sendRequest('GET', '/raft/probing')).body)).toMatchObject({
      OK: true,
    });
  });

  test('serves no member list, because a joining member would trust a stale one', async () => {
    expect((await sendRequest('GET', '/members')).status).toBe(503);
  });

  test('serves no KV hash', async () => {
    expect((await sendRequest('GET', '/members/hashkv')).status).toBe(404);
  });

  test.each([
    [
      'from another cluster',
      '/raft/stream/msgapp/1',
      { 'X-Etcd-Cluster-ID': 'def', 'X-Raft-To': '5' },
      412,
    ],
    ['for another member', '/raft/stream/msgapp/1', { ...CLUSTER, 'X-Raft-To': '6' }, 412],
    ['from an unknown sender', '/raft/stream/message/77', { ...CLUSTER, 'X-Raft-To': '5' }, 404],
    ['from a member', '/raft/stream/message/1', { ...CLUSTER, 'X-Raft-To': '5' }, 200],
  ])('returns the right status for a stream request %s', async (_, path, headers, status) => {
    const answer = await sendRequest('GET', path, headers);
    expect(answer.status).toBe(status);
    if (status === 200) expect(answer.version).toBe('3.5.30');
  });

  test('responds to a POST from an unauthenticated sender, but discards the message', async () => {
    for (const from of [1n, 9n]) {
      const body = encodeMessage(message({ type: 8, to: 5n, from, term: 2 }));
      expect((await sendRequest('POST', '/raft', CLUSTER, body)).status).toBe(204);
    }
    expect(received).toEqual([]);
    expect((await sendRequest('POST', '/raft', CLUSTER, Uint8Array.of(255, 255))).status).toBe(400);
  });

  test('parses only the start of a message that it discards', async () => {
    const head = encodeMessage(message({ type: 8, to: 5n, from: 1n, term: 2 }));
    const body = Buffer.concat([head, Buffer.alloc(1024 * 1024, 255)]);
    expect((await sendRequest('POST', '/raft', CLUSTER, body)).status).toBe(204);
  });

  test.each(['/raft', '/raft/snapshot'])(
    'refuses a POST to %s from another cluster',
    async path => {
      for (const foreign of [{ 'X-Etcd-Cluster-ID': 'def' }, {}]) {
        const headers = { ...foreign, 'X-Server-From': '1' };
        expect((await sendRequest('POST', path, headers, Uint8Array.of(0))).status).toBe(412);
      }
      expect((await sendRequest('PUT', path, CLUSTER)).status).toBe(405);
    },
  );

  test('refuses an oversized message and keeps serving', async () => {
    const tooLong = new Uint8Array(65 * 1024 * 1024);
    for (const headers of [CLUSTER, { ...CLUSTER, 'Transfer-Encoding': 'chunked' }]) {
      // The refusal may arrive while the body is still being sent, which resets the connection.
      const status = await sendRequest('POST', '/raft', headers, tooLong).then(
        answer => answer.status,
        () => 400,
      );
      expect(status).toBe(400);
      expect((await sendRequest('GET', '/version')).status).toBe(200);
    }
  });

  test.each([
    ['no bytes', new Uint8Array(0)],
    ['random bytes', Uint8Array.from({ length: 5_000 }, (_, i) => (i * 31) % 256)],
    ['a huge length prefix', Buffer.alloc(8, 255)],
    ['a malformed message', Buffer.from([0, 0, 0, 0, 0, 0, 0, 2, 255, 255])],
    ['a MsgApp', encodeMessageFrame(message({ type: 3, to: 5n, from: 1n, term: 2 }))],
  ])('refuses a snapshot that consists of %s and keeps serving', async (_, body) => {
    const headers = { ...CLUSTER, 'X-Server-From': '1' };
    expect((await sendRequest('POST', '/raft/snapshot', headers, body)).status).toBe(500);
    expect((await sendRequest('GET', '/version')).status).toBe(200);
  });

  test('responds instead of disconnecting when it refuses a snapshot before its end', async () => {
    const status = await new Promise<number>((resolve, reject) => {
      const headers = { ...CLUSTER, 'X-Server-From': '1', 'Transfer-Encoding': 'chunked' };
      const outgoing = request(
        { host: '127.0.0.1', port, method: 'POST', path: '/raft/snapshot', headers, agent: false },
        response => {
          resolve(response.statusCode ?? 0);
          outgoing.destroy();
        },
      );
      outgoing.on('error', reject);
      outgoing.write(Buffer.alloc(100, 255));
    });
    expect(status).toBe(500);
  });

  test('never responds with 403 or 410, which would shut a member down', async () => {
    const path = fc.oneof(
      fc.constantFrom(
        '/raft',
        '/raft/snapshot',
        '/raft/stream/msgapp/1',
        '/raft/stream/x/1',
        '/members',
        '/members/hashkv',
        '/version',
        '/downgrade/enabled',
      ),
      fc.webPath(),
    );
    const headers = fc.record({
      'X-Etcd-Cluster-ID': fc.constantFrom('abc', 'def', ''),
      'X-Raft-To': fc.constantFrom('5', '6', ''),
      'X-Server-From': fc.constantFrom('1', '77'),
      'X-Server-Version': fc.constantFrom('3.5.30', 'nonsense'),
    });
    await fc.assert(
      fc.asyncProperty(
        fc.constantFrom('GET', 'POST', 'PUT', 'DELETE', 'HEAD'),
        path,
        headers,
        fc.uint8Array({ maxLength: 100 }),
        async (method, requestPath, requestHeaders, body) => {
          const sent = method === 'GET' || method === 'HEAD' ? undefined : body;
          const { status } = await sendRequest(
            method,
            requestPath.startsWith('/') ? requestPath : '/',
            requestHeaders,
            sent,
          );
          expect([403, 410]).not.toContain(status);
        },
      ),
      { numRuns: 150 },
    );
  });

  test('sends only heartbeat bytes on a msgapp stream', async () => {
    const bytes = await new Promise<Buffer>((resolve, reject) => {
      const outgoing = request(
        {
          host: '127.0.0.1',
          port,
          path: '/raft/stream/msgapp/1',
          headers: { ...CLUSTER, 'X-Raft-To': '5' },
          agent: false,
        },
        response => {
          transport.send([message({ type: 4, to: 1n, from: 5n, term: 1, index: 1 })]);
          response.once('data', (chunk: Buffer) => {
            response.destroy();
            resolve(chunk);
          });
        },
      );
      outgoing.on('error', reject);
      outgoing.end();
    });
    expect([...bytes].every(byte => byte === 0)).toBe(true);
  });

  test('keeps serving with 1,000 connections that are idle or send garbage', async () => {
    const sockets: Socket[] = [];
    for (let i = 0; i < 1_000; i += 1) {
      const socket = connect(port, '127.0.0.1');
      socket.on('error', () => undefined);
      if (i % 10 === 0) socket.write(Buffer.from([i % 256, 0, 255, 13, 10, 13, 10]));
      sockets.push(socket);
    }
    expect((await sendRequest('GET', '/version')).status).toBe(200);
    for (const socket of sockets) socket.destroy();
  });
});
