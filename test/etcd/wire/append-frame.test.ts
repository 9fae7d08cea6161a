import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { encodeAppendFrame } from '../../../src/etcd/wire/append-frame.ts';
import { MsgAppParser } from '../../../src/etcd/wire/msgapp-stream.ts';
import { message } from '../../../src/etcd/wire/raft-message.ts';
import { type Message, MessageType } from '../../../src/etcd/wire/types.ts';

const position = fc.maxSafeNat().map(number => number % 2 ** 48);
const id = fc.bigInt({ min: 1n, max: 2n ** 64n - 1n });

test('an encoded append frame decodes to the original message', async () => {
  const heads = fc.record({ to: id, from: id, term: position, index: position, commit: position });
  const data = fc.array(fc.uint8Array({ maxLength: 300 }), { maxLength: 5 });
  await fc.assert(
    fc.property(heads, position, position, data, (fields, logTerm, entryTerm, entries) => {
      const head = message({ type: MessageType.App, ...fields, logTerm });
      const read: Message[] = [];
      const sink = { message: (each: Message) => read.push(each), linkHeartbeat: () => undefined };
      new MsgAppParser(head.from, head.to, sink).feed(encodeAppendFrame(head, entryTerm, entries));
      const expected = entries.map((bytes, i) => ({
        type: 0,
        term: entryTerm,
        index: head.index + 1 + i,
        data: Buffer.from(bytes),
      }));
      const got = read.map(each => ({
        ...each,
        entries: each.entries.map(entry => ({ ...entry, data: Buffer.from(entry.data) })),
      }));
      expect(got).toEqual([{ ...head, entries: expected }]);
    }),
  );
});
