import type { ServerResponse } from 'node:http';
import { PassThrough } from 'node:stream';
import { buffer } from 'node:stream/consumers';
import { expect, test, vi } from 'vitest';
import { createLogger } from '../../src/base/logger.ts';
import { encodeMessageFrame } from '../../src/etcd/wire/message-stream.ts';
import { message } from '../../src/etcd/wire/raft-message.ts';
import { MessageType } from '../../src/etcd/wire/types.ts';
import { Peer } from '../../src/transport/peer.ts';
import type { PeerHttp } from '../../src/transport/peer-http.ts';
import { newTransportStats } from '../../src/transport/types.ts';
import { until } from '../kit/until.ts';

const ignore = (): void => undefined;
const ack = (index: number) => message({ type: MessageType.AppResp, from: 9n, to: 1n, index });

test('messages that wait behind a slow POST move to the stream that the member opens', async () => {
  const post = vi.fn(() => new Promise(ignore));
  const peer = new Peer({
    member: { id: 1n, peerUrls: ['http://127.0.0.1:1'] },
    identity: { clusterId: 5n, memberId: 9n, peerUrls: [] },
    http: { post, urlOf: async () => 'http://127.0.0.1:1' } as unknown as PeerHttp,
    version: () => '3.6.0',
    stats: newTransportStats(),
    logger: createLogger({ level: 'fatal', format: 'json' }),
    isCongested: () => false,
    isReceivingSnapshot: () => false,
    onVersion: ignore,
    onMessage: ignore,
    onPartialAppend: ignore,
    onRemoved: ignore,
    onStreamLost: ignore,
  });
  peer.send(ack(1));
  await until(() => post.mock.calls.length > 0, 'a POST');
  for (const index of [2, 3]) peer.send(ack(index));
  const stream = new PassThrough();
  peer.attach('msgapp', new PassThrough() as unknown as ServerResponse);
  peer.attach('message', stream as unknown as ServerResponse);
  const written = await buffer(stream.end());
  peer.stop();
  expect(written).toEqual(Buffer.from(encodeMessageFrame(ack(3))));
  expect(post).toHaveBeenCalledOnce();
});
