import { describe, expect, test } from 'vitest';
import { decodeConfChange } from '../../../src/etcd/wire/conf-change.ts';
import { message } from '../../../src/etcd/wire/raft-message.ts';
import { type Entry, EntryType, type Message, MessageType } from '../../../src/etcd/wire/types.ts';
import {
  encodeRemoval,
  LeadershipTransfer,
} from '../../../src/replica/core/leadership-transfer.ts';
import { copyTermAfter } from '../../../src/replica/core/terms.ts';

const SELF = 9n;
const END = { index: 50, term: 7 };

function newTransfer(others: readonly bigint[] = [], size = 3): LeadershipTransfer {
  const requestId = () => 77n;
  return new LeadershipTransfer({
    id: SELF,
    voters: Array.from({ length: size }, (_, i) => BigInt(i + 1)),
    others,
    end: END,
    term: 7,
    successor: 1n,
    requestId,
  });
}

function from(member: bigint, fields: Partial<Message> & Pick<Message, 'type'>): Message {
  return message({ from: member, to: SELF, term: 8, ...fields });
}

const upToDate = { index: END.index, logTerm: END.term };
const NO_OP = { type: EntryType.Normal, term: 8, index: 51, data: new Uint8Array(0) };

describe('the last virtual member during a promotion', () => {
  test('asks its successor to campaign, votes for it, follows it, and proposes its own removal', () => {
    const last = newTransfer();
    expect(last.tick(0)).toMatchObject([{ type: MessageType.TimeoutNow, to: 1n, term: 7 }]);
    const vote = from(1n, { type: MessageType.Vote, ...upToDate });
    expect(last.step(vote, 10)).toMatchObject([{ type: MessageType.VoteResp, reject: false }]);
    const append = from(1n, { type: MessageType.App, ...upToDate, entries: [NO_OP] });
    expect(last.step(append, 20)).toMatchObject([
      { type: MessageType.AppResp, index: 51, term: 8 },
    ]);
    const [proposal] = last.tick(300);
    expect(proposal).toMatchObject({ type: MessageType.Prop, to: 1n, term: 0 });
    const change = decodeConfChange(proposal?.entries[0]?.data ?? new Uint8Array(0));
    expect(change).toMatchObject({ id: 77n, type: 1, nodeId: SELF });
  });

  test('proposes the requests that were handed over to each leader, once', () => {
    const last = newTransfer();
    const data = Uint8Array.of(1);
    last.handOver(() => [data]);
    const proposedIn = (term: number) =>
      last.step(from(1n, { type: MessageType.Heartbeat, term }), 0).flatMap(sent => sent.entries);
    expect([8, 8, 9].map(proposedIn)).toMatchObject([[{ data }], [], [{ data }]]);
  });

  test('does not follow a leader in a copy term, which must commit nothing', () => {
    const last = newTransfer();
    const term = copyTermAfter(END.term);
    last.hold([NO_OP]);
    for (const type of [MessageType.Vote, MessageType.App, MessageType.Heartbeat])
      expect(last.step(from(1n, { type, term, ...upToDate }), 0)).toEqual([]);
  });

  test('acknowledges entries again once one of two real members has been removed', () => {
    const last = newTransfer([], 2);
    const removal = { ...NO_OP, type: EntryType.ConfChange, data: encodeRemoval(2n, 1n) };
    const append = (index: number, entry: Entry) =>
      last.step(from(1n, { type: MessageType.App, index, commit: index, entries: [entry] }), 0);
    expect(append(50, removal)).toMatchObject([{ index: 50 }]);
    expect(append(51, { ...NO_OP, index: 52 })).toMatchObject([{ index: 52 }]);
  });

  test('first removes the other virtual members, one at a time', () => {
    const last = newTransfer([7n, 8n]);
    let nowMs = 0;
    const nextProposal = () => {
      nowMs += 250;
      const [proposal] = last.tick(nowMs);
      return proposal?.entries[0]?.data ?? new Uint8Array(0);
    };
    last.step(from(1n, { type: MessageType.App, ...upToDate, entries: [NO_OP] }), nowMs);
    for (const [index, nodeId] of [7n, 8n].entries()) {
      const data = nextProposal();
      expect(decodeConfChange(data)).toMatchObject({ nodeId });
      const entry = { type: EntryType.ConfChange, term: 8, index: 52 + index, data };
      const appendFields = {
        type: MessageType.App,
        index: 51 + index,
        logTerm: 8,
        entries: [entry],
      };
      last.step(from(1n, { ...appendFields, commit: 51 + index }), nowMs);
      // The entry is not committed, so it may still be overwritten.
      expect(decodeConfChange(nextProposal())).toMatchObject({ nodeId });
      last.step(from(1n, { type: MessageType.Heartbeat, commit: 52 + index }), nowMs);
    }
    expect(decodeConfChange(nextProposal())).toMatchObject({ nodeId: SELF });
  });

  test('with an even number of members, acknowledges nothing after the last other removal', () => {
    const last = newTransfer([7n], 2);
    const removal = { ...NO_OP, type: EntryType.ConfChange, data: encodeRemoval(7n, 1n) };
    const entries = [removal, { ...NO_OP, index: 52 }];
    const append = from(1n, { type: MessageType.App, ...upToDate, entries });
    expect(last.step(append, 0)).toMatchObject([{ index: 51 }]);
  });

  test('repeats its request quickly at first, and then backs off', () => {
    const last = newTransfer();
    const times = Array.from({ length: 300 }, (_, i) => 10 * i);
    const requested = times.filter(nowMs => last.tick(nowMs).length > 0);
    expect(requested.slice(0, 3)).toEqual([0, 10, 20]);
    expect(requested.filter(nowMs => nowMs >= 2_000)).toHaveLength(5);
  });

  test('does not hurry a successor that has begun to campaign', () => {
    const last = newTransfer();
    last.tick(0);
    last.step(from(1n, { type: MessageType.Vote, ...upToDate }), 5);
    expect(last.tick(190)).toEqual([]);
  });

  test('votes once per term', () => {
    const last = newTransfer();
    last.step(from(1n, { type: MessageType.Vote, ...upToDate }), 0);
    const other = from(2n, { type: MessageType.Vote, ...upToDate });
    expect(last.step(other, 1)).toMatchObject([{ reject: true }]);
    expect(last.step({ ...other, term: 9 }, 2)).toMatchObject([{ reject: false }]);
  });

  test('does not vote for a candidate that lacks committed entries', () => {
    const last = newTransfer();
    const behind = from(1n, { type: MessageType.Vote, index: 49, logTerm: 7 });
    expect(last.step(behind, 0)).toMatchObject([{ reject: true }]);
    last.step(from(1n, { type: MessageType.App, ...upToDate, entries: [NO_OP] }), 1);
    const old = from(2n, { type: MessageType.Vote, ...upToDate, term: 9 });
    expect(last.step(old, 2)).toMatchObject([{ reject: true }]);
  });

  test('does not forget entries when an earlier append arrives late', () => {
    const last = newTransfer();
    const entries = [{ ...NO_OP, index: 52 }];
    last.step(from(1n, { type: MessageType.App, index: 51, logTerm: 8, entries }), 0);
    last.step(from(1n, { type: MessageType.App, ...upToDate, entries: [NO_OP] }), 1);
    const vote = from(2n, { type: MessageType.Vote, term: 9, index: 51, logTerm: 8 });
    expect(last.step(vote, 2)).toMatchObject([{ reject: true }]);
  });

  test.for([
    { size: 3, commit: 50, acknowledged: 51 },
    { size: 2, commit: 50, acknowledged: 50 },
    // This leader may still list the other virtual members.
    { size: 2, commit: 49, acknowledged: 51 },
  ])(
    'helps to commit only if a real majority is no quorum: %j',
    ({ size, commit, acknowledged }) => {
      const append = from(1n, { type: MessageType.App, ...upToDate, commit, entries: [NO_OP] });
      expect(newTransfer([7n], size).step(append, 0)).toMatchObject([{ index: acknowledged }]);
    },
  );

  test('forwards the writes that clients proposed while there was no leader', () => {
    const last = newTransfer();
    const write = { type: EntryType.Normal, term: 0, index: 0, data: Uint8Array.of(1) };
    last.step(from(2n, { type: MessageType.Prop, term: 0, entries: [write] }), 0);
    const heartbeat = from(1n, { type: MessageType.Heartbeat, context: Uint8Array.of(5) });
    expect(last.step(heartbeat, 1)).toMatchObject([
      { type: MessageType.HeartbeatResp, context: Uint8Array.of(5) },
      { type: MessageType.Prop, to: 1n, entries: [write] },
    ]);
  });
});
