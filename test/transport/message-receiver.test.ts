import { expect, test } from 'vitest';
import { encodeMessage, message } from '../../src/etcd/wire/raft-message.ts';
import { MessageReceiver } from '../../src/transport/message-receiver.ts';
import { requestOf } from './request-of.ts';

const MIB = 1024 * 1024;

test('a message whose body is discarded does not count toward the limit on bytes in flight', async () => {
  const receiver = new MessageReceiver(8 * MIB, MIB);
  const head = encodeMessage(message({ type: 8, to: 5n, from: 1n, term: 2 }));
  async function* body(): AsyncGenerator<Buffer> {
    yield Buffer.from(head);
    for (let i = 0; i < 4; i += 1) yield Buffer.alloc(MIB / 2);
  }
  expect(await receiver.receiveHead(requestOf(body()))).toEqual({
    message: { type: 8, from: 1n, term: 2 },
    bytes: head.length + 2 * MIB,
  });
  await expect(receiver.receive(requestOf(body()))).rejects.toThrow('too many messages in flight');
});
