import { expect, test } from 'vitest';
import { message } from '../../src/etcd/wire/raft-message.ts';
import { EntryType, type Message, MessageType } from '../../src/etcd/wire/types.ts';
import { PostQueue } from '../../src/transport/post-queue.ts';

const MIB = 1024 * 1024;

const ack = (index: number, fields: Partial<Message> = {}): Message =>
  message({ type: MessageType.AppResp, from: 9n, to: 1n, term: 2, index, ...fields });

/** An append of the entries after `index` up to `last`, all in term 2. */
function append(index: number, last: number, fields: Partial<Message> = {}): Message {
  const entries = Array.from({ length: last - index }, (_, i) => ({
    type: EntryType.Normal,
    term: 2,
    index: index + 1 + i,
    data: Uint8Array.of(index + i),
  }));
  return ack(index, { type: MessageType.App, logTerm: 2, entries, ...fields });
}

function proposal(values: readonly Uint8Array[], type: number = EntryType.Normal): Message {
  const entries = values.map(data => ({ type, term: 0, index: 0, data }));
  return message({ type: MessageType.Prop, from: 9n, to: 1n, entries });
}

function queued(messages: readonly Message[]): Message[] {
  const queue = new PostQueue();
  for (const each of messages) queue.add(each);
  return queue.takeAll();
}

const [A, B] = [Uint8Array.of(1), Uint8Array.of(2)];
const heartbeat = (commit: number): Message => ack(0, { type: MessageType.Heartbeat, commit });
const read = ack(0, { type: MessageType.ReadIndex });

test.each([
  ['acknowledgements', [ack(1), ack(3), ack(2)], [ack(3)]],
  ['heartbeats', [heartbeat(1), heartbeat(2)], [heartbeat(2)]],
  ['proposals', [proposal([A]), proposal([B])], [proposal([A, B])]],
  [
    'consecutive appends, also across a heartbeat',
    [append(1, 3), heartbeat(1), append(3, 3, { commit: 3 }), append(3, 4, { commit: 2 })],
    [append(1, 4, { commit: 3 }), heartbeat(1)],
  ],
])('merges %s', (_, messages, expected) => {
  expect(queued(messages)).toEqual(expected);
});

test.each([
  ['a rejection', [ack(1), ack(5, { reject: true }), ack(2)]],
  ['messages of different terms', [ack(7), ack(3, { term: 3 })]],
  ['appends with a gap or an overlap', [append(1, 2), append(3, 5), append(4, 6)]],
  ['an append that follows another entry', [append(1, 2), append(2, 3, { logTerm: 1 })]],
  ['a membership change', [proposal([A]), proposal([B], EntryType.ConfChange), proposal([A])]],
  ['reads', [read, read]],
])('does not merge %s', (_, messages) => {
  expect(queued(messages)).toEqual(messages);
});

test('large proposals stay separate, and leave no room long before any is dropped', () => {
  const queue = new PostQueue();
  let count = 0;
  for (; queue.hasRoom; count += 1) expect(queue.add(proposal([new Uint8Array(MIB)]))).toBe(true);
  expect([count, queue.takeAll().length]).toEqual([4, 4]);
});

test('a full lane drops its oldest message, and leaves room for proposals', () => {
  const queue = new PostQueue();
  const results = Array.from({ length: 65 }, (_, i) => queue.add(ack(i, { reject: true })));
  expect(results.indexOf(false)).toBe(64);
  expect(queue.take('log')?.index).toBe(1);
  expect(queue.hasRoom).toBe(true);
});
