import { expect, test } from 'vitest';
import { LogTerms } from '../../../src/base/model/log-terms.ts';
import { message } from '../../../src/etcd/wire/raft-message.ts';
import { type Message, MessageType } from '../../../src/etcd/wire/types.ts';
import { ReadIndex } from '../../../src/learner/node/read-index.ts';
import { Learner } from '../../../src/raft/learner.ts';

const LEARNER_ID = 9n;

/** A learner that follows member 1, and the ReadIndex requests it sends. */
function following(isLeaderHeard: () => boolean) {
  const learner = new Learner({
    id: LEARNER_ID,
    terms: new LogTerms({ index: 0, term: 0 }),
    hardState: { term: 1, vote: 0n, commit: 0 },
    electionTimeoutMs: 1_000,
  });
  learner.step(message({ type: MessageType.Heartbeat, from: 1n, to: LEARNER_ID, term: 1 }), 0);
  const asked: Message[] = [];
  const readIndex = new ReadIndex(
    learner,
    request => {
      if (request === undefined) return;
      asked.push(request);
      readIndex.handleResponse(request.entries[0]?.data ?? new Uint8Array(0), 7);
    },
    isLeaderHeard,
  );
  return { readIndex, asked };
}

test('asks the leader for the commit index', async () => {
  const { readIndex, asked } = following(() => true);
  expect(await readIndex.request(10_000, new AbortController().signal)).toBe(7);
  expect(asked).toMatchObject([{ type: MessageType.ReadIndex, to: 1n }]);
});

test('does not ask a silent leader, which may be a follower by now and on 3.4 would stall for a second', async () => {
  const { readIndex, asked } = following(() => false);
  expect(await readIndex.request(100, new AbortController().signal)).toBeUndefined();
  expect(asked).toEqual([]);
});

test('asks the leader as soon as it is heard from again', async () => {
  let polls = 0;
  const { readIndex, asked } = following(() => {
    polls += 1;
    return polls > 3;
  });
  expect(await readIndex.request(10_000, new AbortController().signal)).toBe(7);
  expect(asked).toHaveLength(1);
});
