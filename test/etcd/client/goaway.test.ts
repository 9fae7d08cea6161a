import { once } from 'node:events';
import { constants, createServer, type Http2Session, type ServerHttp2Stream } from 'node:http2';
import type { AddressInfo } from 'node:net';
import { describe, expect, onTestFinished, test } from 'vitest';
import { EtcdClient } from '../../../src/etcd/client/etcd-client.ts';
import { frame } from '../../../src/etcd/client/grpc-frames.ts';
import { until } from '../../kit/until.ts';
import { bytesOf } from '../../mirror/sources/watch/kit.ts';

const RESPONSE = frame(bytesOf('RangeResponse', { header: { revision: 7 } }));
const RANGE = { key: Buffer.from('a') };
/** Never dialed, unless a client wrongly fails over. */
const SECOND_ENDPOINT = '127.0.0.1:1';

/**
 * Acts like a load balancer that ends each connection with a GOAWAY after `limit` requests, and
 * refuses any later ones. It responds to each request message, and keeps watches open.
 */
async function startProxy(limit: number) {
  const requests = new Map<Http2Session | undefined, number>();
  const watches = new Set<ServerHttp2Stream>();
  const counts = { served: 0, refused: 0 };
  const server = createServer();
  server.on('stream', (stream: ServerHttp2Stream, headers) => {
    stream.on('error', () => undefined);
    const { session } = stream;
    const number = (requests.get(session) ?? 0) + 1;
    requests.set(session, number);
    if (number > limit) {
      counts.refused += 1;
      stream.close(constants.NGHTTP2_REFUSED_STREAM);
      return;
    }
    if (number === limit) session?.goaway(constants.NGHTTP2_NO_ERROR, stream.id);
    stream.respond({ 'content-type': 'application/grpc' }, { waitForTrailers: true });
    stream.on('wantTrailers', () => stream.sendTrailers({ 'grpc-status': '0' }));
    const isWatch = String(headers[':path']).endsWith('/Watch');
    if (isWatch) watches.add(stream.once('close', () => watches.delete(stream)));
    stream.once('data', () => {
      counts.served += 1;
      if (isWatch) stream.write(RESPONSE);
      else stream.end(RESPONSE);
    });
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => {
    for (const session of requests.keys()) session?.destroy();
    server.close();
  });
  return { endpoint: `127.0.0.1:${(server.address() as AddressInfo).port}`, watches, counts };
}

describe.each([
  ['node:http2', true],
  ['grpc-js', false],
])('the %s client behind a proxy that sends GOAWAY', (_, usesHttp2) => {
  function connect(endpoint: string): EtcdClient {
    const endpoints = [endpoint, SECOND_ENDPOINT];
    const anonymous = { tls: undefined, user: undefined, password: undefined };
    return new EtcdClient({ endpoints, usesHttp2, deadlineMs: 60_000, ...anonymous });
  }

  /** Opens a watch, and returns the list to which its events are added. */
  async function watch(client: EtcdClient): Promise<readonly string[]> {
    const events: string[] = [];
    const onMessage = (): void => void events.push('message');
    const onEnd = (): void => void events.push('end');
    if (usesHttp2) await client.watchBytes(RANGE, 1_000, { onMessage, onEnd });
    else (await client.watch(RANGE)).on('data', onMessage).on('error', onEnd);
    return events;
  }

  test('repeats refused calls, so that each is served exactly once by the same endpoint', async () => {
    const { endpoint, counts } = await startProxy(4);
    using client = connect(endpoint);
    for (let i = 0; i < 3; i += 1) await client.range(RANGE);
    await Promise.all([client.range(RANGE), client.range(RANGE), client.txn(new Uint8Array())]);
    expect([counts.served, client.endpoint]).toEqual([6, endpoint]);
  });

  test('repeats a refused watch with its request', async () => {
    const { endpoint } = await startProxy(2);
    using client = connect(endpoint);
    await client.range(RANGE);
    const both = await Promise.all([watch(client), watch(client)]);
    await until(() => both.every(events => events.length > 0), 'an event on both watches');
    expect(both).toEqual([['message'], ['message']]);
  });

  test("counts its open watches, which a rehearsal must not take for readers'", async () => {
    const { endpoint, watches } = await startProxy(9);
    using client = connect(endpoint);
    const events = await watch(client);
    await until(() => events.length === 1, 'the first message');
    expect(client.openWatches).toBe(1);
    for (const stream of watches) stream.close(constants.NGHTTP2_CANCEL);
    await until(() => client.openWatches === 0, 'the end of the watch');
  });

  test('keeps an accepted watch open', async () => {
    const { endpoint, watches } = await startProxy(3);
    using client = connect(endpoint);
    const events = await watch(client);
    await until(() => events.length === 1, 'the first message');
    await Promise.all(Array.from({ length: 4 }, () => client.range(RANGE)));
    for (const stream of watches) stream.write(RESPONSE);
    await until(() => events.length === 2, 'the second message');
    expect(events).toEqual(['message', 'message']);
  });

  test('fails a call that is refused twice', async () => {
    const { endpoint, counts } = await startProxy(0);
    using client = connect(endpoint);
    await expect(client.range(RANGE)).rejects.toMatchObject({ code: 'DEST_UNREACHABLE' });
    expect(counts.refused).toBe(2);
  });

  test.runIf(usesHttp2)('closes a draining connection with the client', async () => {
    const { endpoint, watches } = await startProxy(1);
    using client = connect(endpoint);
    const events = await watch(client);
    await until(() => events.length === 1, 'the first message');
    await client.range(RANGE);
    client.close();
    await until(() => watches.size === 0, 'the watch to close');
    expect(events).toEqual(['message', 'end']);
  });
});
