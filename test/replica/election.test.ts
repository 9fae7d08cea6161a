import { expect, test } from 'vitest';
import { message } from '../../src/etcd/wire/raft-message.ts';
import { MessageType } from '../../src/etcd/wire/types.ts';
import { Election } from '../../src/replica/core/election.ts';

test.each([
  { size: 2, rejects: [false, true], outcome: 'refused' },
  { size: 4, rejects: [true, false, true], outcome: 'refused' },
  { size: 2, rejects: [true], outcome: undefined },
  { size: 3, rejects: [false, true], outcome: undefined },
  { size: 4, rejects: [true, false, false, false], outcome: 'won' },
])('a campaign among $size with rejections $rejects is $outcome', ({ size, rejects, outcome }) => {
  const election = new Election(size);
  election.begin(7, 0);
  const outcomes = rejects.map((reject, i) =>
    election.recordVote(
      message({ type: MessageType.VoteResp, from: BigInt(i + 1), to: 9n, term: 7, reject }),
    ),
  );
  expect(outcomes.at(-1)).toBe(outcome);
});
