import { expect, test } from 'vitest';
import { message } from '../../../src/etcd/wire/raft-message.ts';
import { type Message, MessageType } from '../../../src/etcd/wire/types.ts';
import { claimRecord } from '../../../src/replica/core/claim.ts';
import { Election } from '../../../src/replica/core/election.ts';
import { Leader } from '../../../src/replica/core/leader.ts';
import { lastTermOf } from '../../../src/replica/core/terms.ts';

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

test('a split vote ends after the late votes had their time, and the members are asked again', () => {
  const election = new Election(3);
  election.begin(7, 0);
  for (const from of [1n, 2n])
    election.recordVote(
      message({ type: MessageType.VoteResp, from, to: 9n, term: 7, reject: from === 1n }),
    );
  const verdicts = [100, 599, 600, 1_200].map(nowMs => election.checkProgress(nowMs));
  expect(verdicts).toEqual([undefined, undefined, 'split', undefined]);
  const requests = election.dueRequests(1_200, [1n], undefined, false);
  expect(requests.map(([, { type }]) => type)).toContain(MessageType.Vote);
});

test('a claim campaigns at once, and waits longer each time that it is deposed', () => {
  const claim = { sourceIndex: 0, entries: [] };
  const record = claimRecord({ source: { index: 5, term: 2 }, standby: { index: 0, term: 0 } }, 9);
  const leader = new Leader({ id: 9n, members: [1n], record, claim, random: () => 0.5 });
  const receive = (type: Message['type'], term: number) =>
    leader.step(message({ type, from: 1n, to: 9n, term }));
  leader.connected(1n);
  let nowMs = 0;
  const delays = Array.from({ length: 4 }, () => {
    const startMs = nowMs;
    receive(MessageType.PreVoteResp, leader.term + 1);
    while (leader.tick(nowMs).record === undefined) nowMs += 1;
    leader.recorded();
    receive(MessageType.VoteResp, lastTermOf(leader.term));
    leader.recorded();
    const { events } = receive(MessageType.AppResp, leader.term + 1);
    expect(events).toMatchObject([{ kind: 'stepped-down' }]);
    return nowMs - startMs;
  });
  expect(delays).toEqual([0, 50, 100, 200]);
});
