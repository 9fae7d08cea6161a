import { once } from 'node:events';
import { createServer, type ServerResponse } from 'node:http';
import type { AddressInfo, Socket } from 'node:net';
import { text } from 'node:stream/consumers';
import { describe, expect, onTestFinished, test } from 'vitest';
import { createLogger } from '../../src/base/logger.ts';
import { TlsSource } from '../../src/base/tls/tls.ts';
import { PeerHttp } from '../../src/transport/peer-http.ts';
import { until } from '../kit/until.ts';

/** Starts a member that responds with the status in the path, and keeps accepted streams open. */
async function setUp() {
  const sockets: Socket[] = [];
  const streams: ServerResponse[] = [];
  const resets: unknown[] = [];
  const server = createServer({ keepAliveTimeout: 0 }, (request, response) => {
    if (request.url === '/reset') {
      resets.push(request.method);
      request.socket.resetAndDestroy();
      return;
    }
    response.writeHead(Number(request.url?.slice(1))).flushHeaders();
    if (response.statusCode === 200) streams.push(response);
    else response.end('refused');
  });
  server.on('connection', socket => sockets.push(socket));
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const logger = createLogger({ level: 'silent', format: 'json' });
  const http = new PeerHttp(await TlsSource.open({}, logger));
  onTestFinished(() => {
    http.close();
    server.close().closeAllConnections();
  });
  const { port } = server.address() as AddressInfo;
  const dial = (status: number) =>
    http.stream(`http://127.0.0.1:${port}/${status}`, {}, new AbortController().signal);
  return { http, dial, sockets, streams, resets, base: `http://127.0.0.1:${port}` };
}

describe('the connection of a stream', () => {
  test('is reused after a refusal', async () => {
    const { dial, sockets } = await setUp();
    expect(await text(await dial(404))).toBe('refused');
    expect((await dial(200)).statusCode).toBe(200);
    expect(sockets).toHaveLength(1);
  });

  test('outlives the pool, as when certificates are reloaded, and closes with the stream', async () => {
    const { http, dial, sockets, streams } = await setUp();
    const stream = await dial(200);
    http.close();
    streams[0]?.end('entries');
    expect(await text(stream)).toBe('entries');
    await until(() => sockets.every(({ destroyed }) => destroyed), 'the connection to close');
  });
});

test('after a reset of a reused connection, a GET is repeated but a POST is not', async () => {
  const { http, base, resets } = await setUp();
  await http.get(`${base}/404`);
  await expect(http.post(`${base}/reset`, {}, Uint8Array.of(1))).rejects.toThrow();
  await http.get(`${base}/404`);
  await expect(http.get(`${base}/reset`)).rejects.toThrow();
  expect(resets).toEqual(['POST', 'GET', 'GET']);
});
