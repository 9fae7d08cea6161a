import { once } from 'node:events';
import type { ClientHttp2Stream } from 'node:http2';
import { PassThrough } from 'node:stream';
import { setImmediate } from 'node:timers/promises';
import { expect, test } from 'vitest';
import { frame } from '../../../src/etcd/client/grpc-frames.ts';
import { GrpcCall } from '../../../src/etcd/client/http2-connection.ts';

/** Receives a response in the order that Node.js sometimes reports: the body, then the headers. */
async function receiveBodyFirst(body: Buffer, headers: object): Promise<string[]> {
  const stream = new PassThrough();
  const events: string[] = [];
  const listener = {
    onMessage: (message: Buffer) => events.push(String(message)),
    onEnd: (error: Error | null) => events.push(error?.message ?? 'OK'),
  };
  new GrpcCall(
    stream as unknown as ClientHttp2Stream,
    { path: '/', headers: {}, maxBytes: 1_000 },
    listener,
  );
  const closed = once(stream, 'close');
  stream.write(body);
  await setImmediate();
  stream.emit('response', headers);
  stream.end();
  await closed;
  return events;
}

test('delivers a message that arrives before the response event', async () => {
  const headers = { ':status': 200, 'grpc-status': '0' };
  expect(await receiveBodyFirst(frame(Buffer.from('first')), headers)).toEqual(['first', 'OK']);
});

test('does not parse an error page that arrives before the response event', async () => {
  expect(await receiveBodyFirst(Buffer.from('<html>Bad Gateway'), { ':status': 502 })).toEqual([
    'Received HTTP status code 502',
  ]);
});
