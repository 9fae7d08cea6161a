import { expect, test } from 'vitest';
import { LogTerms } from '../../../src/base/model/log-terms.ts';
import { message } from '../../../src/etcd/wire/raft-message.ts';
import { type Message, MessageType } from '../../../src/etcd/wire/types.ts';
import { Learner } from '../../../src/raft/learner.ts';
import { ReadIndex } from '../../../src/sources/raft/read-index.ts';

const SEAT = 9n;

/** A learner that follows member 1, and what it was made to ask. */
function following(isLeaderHeard: () => boolean) {
  const learner = new Learner({
    id: SEAT,
    terms: new LogTerms({ index: 0, term: 0 }),
    hardState: { term: 1, vote: 0n, commit: 0 },
    electionTimeoutMs: 1_000,
  });
  learner.step(message({ type: MessageType.Heartbeat, from: 1n, to: SEAT, term: 1 }), 0);
  const asked: Message[] = [];
  const readIndex = new ReadIndex(
    learner,
    question => {
      if (question === undefined) return;
      asked.push(question);
      readIndex.answered(question.entries[0]?.data ?? new Uint8Array(0), 7);
    },
    isLeaderHeard,
  );
  return { readIndex, asked };
}

test('the leader is asked where the source stands', async () => {
  const { readIndex, asked } = following(() => true);
  expect(await readIndex.ask(10_000, new AbortController().signal)).toBe(7);
  expect(asked).toMatchObject([{ type: MessageType.ReadIndex, to: 1n }]);
});

test('one that is silent is not: it may be a follower by now, and one of 3.4 stands still for a second then', async () => {
  const { readIndex, asked } = following(() => false);
  expect(await readIndex.ask(100, new AbortController().signal)).toBeUndefined();
  expect(asked).toEqual([]);
});

test('it is asked as soon as it is heard again', async () => {
  let looks = 0;
  const { readIndex, asked } = following(() => {
    looks += 1;
    return looks > 3;
  });
  expect(await readIndex.ask(10_000, new AbortController().signal)).toBe(7);
  expect(asked).toHaveLength(1);
});
