import { once } from 'node:events';
import { createServer, type ServerHttp2Stream } from 'node:http2';
import type { AddressInfo } from 'node:net';
import { expect, onTestFinished, test } from 'vitest';
import { Http2Calls } from '../../../src/etcd/client/http2-calls.ts';
import { until } from '../../kit/until.ts';

const REQUEST = { path: '/echo', headers: {}, maxBytes: 100 };
const MESSAGE = Buffer.from('x');
const CALLS = 6;

/** Connects to a server that echoes every message, and limits the streams per connection. */
async function connectWithLimit(maxConcurrentStreams: number) {
  const server = createServer({ settings: { maxConcurrentStreams } });
  server.on('stream', (stream: ServerHttp2Stream) => {
    stream.on('error', () => undefined);
    stream.respond({ ':status': 200, 'grpc-status': '0' });
    stream.pipe(stream);
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const endpoint = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  const calls = new Http2Calls(undefined);
  onTestFinished(() => {
    calls.close();
    server.close();
  });
  const unary = { ...REQUEST, message: MESSAGE, timeoutMs: 60_000, isRead: true };
  const send = (): Promise<string> =>
    new Promise(resolve =>
      calls.send(endpoint, unary, (error, reply) => resolve(String(error ?? reply))),
    );
  return { calls, endpoint, send };
}

test.each([1, 4])('serves all streams and a unary call under a stream limit of %i', async limit => {
  const { calls, endpoint, send } = await connectWithLimit(limit);
  const answered = new Set<number>();
  const open = (id: number): void => {
    const onEnd = (error: Error | null): void => {
      if (error?.message.includes('allows only') === true) open(id);
    };
    calls.open(endpoint, REQUEST, { onMessage: () => answered.add(id), onEnd }).write(MESSAGE);
  };
  for (let id = 0; id < CALLS; id += 1) open(id);
  await until(() => answered.size === CALLS, 'a response on every stream');
  expect(await send()).toBe('x');
});

test('queues unary calls that are made before the stream limit is known', async () => {
  const { send } = await connectWithLimit(2);
  expect(await Promise.all(Array.from({ length: CALLS }, send))).toEqual(Array(CALLS).fill('x'));
});
