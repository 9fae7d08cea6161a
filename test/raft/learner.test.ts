import * as fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import { LogTerms } from '../../src/base/model/log-terms.ts';
import { message } from '../../src/etcd/wire/raft-message.ts';
import { type Entry, type Message, MessageType } from '../../src/etcd/wire/types.ts';
import { Learner } from '../../src/raft/learner.ts';
import type { Ready } from '../../src/raft/types.ts';

const SELF = 9n;
const LEADER = 1n;
const NO_DATA = new Uint8Array(0);

function entries(first: number, ...terms: number[]): Entry[] {
  return terms.map((term, i) => ({ type: 0, term, index: first + i, data: NO_DATA }));
}

function append(
  prev: number,
  prevTerm: number,
  list: Entry[],
  commit: number,
  term = list.at(-1)?.term ?? prevTerm,
): Message {
  return message({
    type: MessageType.App,
    to: SELF,
    from: LEADER,
    term,
    index: prev,
    logTerm: prevTerm,
    entries: list,
    commit,
  });
}

/** Stands in for the learner's owner: writes entries immediately, and syncs on request. */
class Shell {
  readonly terms: LogTerms;
  learner: Learner;
  sent: Message[] = [];
  events: string[] = [];
  now = 0;
  last: Ready | undefined;

  constructor(base = { index: 0, term: 0 }) {
    this.terms = new LogTerms(base);
    this.learner = this.#createLearner();
  }

  #createLearner(): Learner {
    return new Learner({
      id: SELF,
      terms: this.terms,
      hardState: { term: 0, vote: 0n, commit: 0 },
      electionTimeoutMs: 1_000,
    });
  }

  step(received: Message): Ready {
    return this.handleReady(this.learner.step(received, this.now));
  }

  handleReady(ready: Ready): Ready {
    const first = ready.entries[0];
    if (first !== undefined && first.index <= this.terms.lastIndex)
      this.terms.truncate(first.index - 1);
    for (const entry of ready.entries) this.terms.push(entry.term);
    this.sent.push(...ready.immediate);
    this.events.push(...ready.events.map(event => event.kind));
    this.last = ready;
    return ready;
  }

  sync(): Message[] {
    const messages = this.learner.synced(this.learner.syncToken(), this.terms.lastIndex);
    this.sent.push(...messages);
    return messages;
  }
}

describe('the stored term', () => {
  test.for([
    { has: 'nothing else', index: 0, vote: 0n, term: 2 },
    { has: 'a vote', index: 0, vote: LEADER, term: 7 },
    { has: 'a log', index: 3, vote: 0n, term: 7 },
  ])('is $term after an append in term 2, if the learner has $has', ({ index, vote, term }) => {
    const learner = new Learner({
      id: SELF,
      terms: new LogTerms({ index, term: Math.min(index, 1) }),
      hardState: { term: 7, vote, commit: index },
      electionTimeoutMs: 1_000,
    });
    learner.step(append(0, 0, entries(1, 2), 0), 0);
    expect(learner.term).toBe(term);
  });
});

describe('append', () => {
  test('is acknowledged only after the sync, with the highest index', () => {
    const shell = new Shell();
    shell.step(append(0, 0, entries(1, 1, 1), 0));
    shell.step(append(2, 1, entries(3, 1), 0));
    expect(shell.sent).toEqual([]);
    expect(shell.sync()).toMatchObject([
      { type: MessageType.AppResp, to: LEADER, from: SELF, term: 1, index: 3, reject: false },
    ]);
  });

  test('waits for the next sync if it arrives during one', () => {
    const shell = new Shell();
    shell.step(append(0, 0, entries(1, 1), 0));
    const token = shell.learner.syncToken();
    shell.step(append(1, 1, entries(2, 1), 0));
    expect(shell.learner.synced(token, 2)).toMatchObject([{ index: 1 }]);
    expect(shell.sync()).toMatchObject([{ index: 2 }]);
  });

  test('advances the commit index no further than its own last entry', () => {
    const shell = new Shell();
    shell.step(append(0, 0, entries(1, 1, 1, 1), 0));
    expect(shell.step(append(0, 0, entries(1, 1), 3)).commit).toBe(1);
  });

  test('replaces a conflicting tail, but never committed entries', () => {
    const shell = new Shell();
    shell.step(append(0, 0, entries(1, 1, 1, 1), 1));
    expect(shell.step(append(1, 1, entries(2, 2), 1)).entries.map(e => [e.index, e.term])).toEqual([
      [2, 2],
    ]);
    expect(shell.terms.lastIndex).toBe(2);
    shell.step(append(0, 0, entries(1, 3), 1));
    expect(shell.events).toContain('diverged');
  });

  test('is buffered if it arrives out of order, and acknowledged once', () => {
    const shell = new Shell();
    shell.step(append(2, 1, entries(3, 1), 0));
    shell.step(append(1, 1, entries(2, 1), 0));
    expect(shell.sent).toEqual([]);
    shell.step(append(0, 0, entries(1, 1), 0));
    expect(shell.sync()).toMatchObject([{ index: 3, reject: false }]);
  });

  test('is rejected without delay if a probe is expected', () => {
    const shell = new Shell({ index: 5, term: 2 });
    shell.learner.expectProbe();
    shell.step(append(9, 2, entries(10, 3), 9));
    expect(shell.sync()).toMatchObject([{ index: 9, reject: true, rejectHint: 5, logTerm: 2 }]);
  });

  test('is buffered once the leader has stopped probing', () => {
    const shell = new Shell({ index: 5, term: 2 });
    shell.learner.expectProbe();
    shell.step(append(5, 2, entries(6, 2), 5, 3));
    shell.step(append(7, 2, entries(8, 3), 5));
    shell.step(append(6, 2, entries(7, 2), 5, 3));
    expect(shell.sync()).toMatchObject([{ index: 8, reject: false }]);
  });

  test('is rejected with a hint, at a limited rate, if the gap before it stays open', () => {
    const shell = new Shell({ index: 5, term: 2 });
    shell.step(append(9, 3, entries(10, 3), 0));
    shell.sync();
    for (let tick = 0; tick < 100; tick += 1) {
      shell.now += 150;
      shell.handleReady(shell.learner.tick(shell.now));
    }
    const rejections = shell.sent.filter(sent => sent.reject);
    expect(rejections[0]).toMatchObject({ index: 9, rejectHint: 5, logTerm: 2 });
    expect(rejections.length).toBeLessThanOrEqual(20);
    // Appends that were dropped because the log was full leave such a gap too, so it does not mean
    // that acknowledged entries were lost.
    expect(shell.events).toEqual(['leader-changed']);
  });

  test('changes nothing if its entries are malformed', () => {
    const shell = new Shell();
    for (const list of [
      entries(2, 1),
      [...entries(1, 2), ...entries(2, 1)],
      [...entries(1, 1), ...entries(3, 1)],
    ]) {
      shell.step(append(0, 0, list, 9, 2));
    }
    expect(shell.terms.lastIndex).toBe(0);
    expect(shell.events.filter(kind => kind === 'malformed')).toHaveLength(3);
  });

  test('changes nothing if it is for another member or from an older term', () => {
    const shell = new Shell();
    shell.step(append(0, 0, entries(1, 3), 0));
    shell.step({ ...append(1, 3, entries(2, 3), 0), to: 8n });
    shell.step(append(0, 0, entries(1, 1, 1, 1), 3));
    expect(shell.terms.lastIndex).toBe(1);
  });
});

describe('heartbeat', () => {
  test('echoes the context, and commits nothing if its commit index is past the end of the log', () => {
    const shell = new Shell();
    shell.step(append(0, 0, entries(1, 1), 0));
    shell.sync();
    const heartbeat = message({
      type: MessageType.Heartbeat,
      to: SELF,
      from: LEADER,
      term: 1,
      commit: 7,
      context: Uint8Array.of(5),
    });
    expect(shell.step(heartbeat).commit).toBe(0);
    expect(shell.sent.at(-1)).toMatchObject({
      type: MessageType.HeartbeatResp,
      context: Uint8Array.of(5),
      term: 1,
    });
    expect(shell.events).toContain('lost-log');
  });

  test('is answered in a new term only after the term is durable', () => {
    const shell = new Shell();
    shell.step(message({ type: MessageType.Heartbeat, to: SELF, from: LEADER, term: 4 }));
    expect(shell.sent).toEqual([]);
    expect(shell.sync()).toMatchObject([{ type: MessageType.HeartbeatResp, term: 4 }]);
  });
});

describe('votes', () => {
  const vote = (from: bigint, term: number, index: number, logTerm: number): Message =>
    message({ type: MessageType.Vote, to: SELF, from, term, index, logTerm });

  test('grants one vote per term, to a candidate whose log is up to date, and only after a sync', () => {
    const shell = new Shell({ index: 5, term: 2 });
    shell.step(vote(2n, 3, 5, 2));
    expect(shell.last?.hardState).toEqual({ term: 3, vote: 2n, commit: 5 });
    expect(shell.sync()).toMatchObject([
      { type: MessageType.VoteResp, to: 2n, term: 3, reject: false },
    ]);
    shell.step(vote(3n, 3, 9, 2));
    expect(shell.sync().concat(shell.sent).at(-1)).toMatchObject({ to: 3n, reject: true });
    shell.step(vote(3n, 4, 4, 2));
    expect(shell.sync()).toMatchObject([{ term: 4, reject: true }]);
  });

  test('ignores candidates while the leader is alive, except in a leadership transfer', () => {
    const shell = new Shell();
    shell.step(append(0, 0, entries(1, 1), 0));
    shell.step(vote(2n, 2, 5, 1));
    expect(shell.learner.term).toBe(1);
    shell.step({ ...vote(2n, 2, 5, 1), context: new TextEncoder().encode('CampaignTransfer') });
    expect(shell.sync().at(-1)).toMatchObject({
      type: MessageType.VoteResp,
      term: 2,
      reject: false,
    });
  });

  test('answers a pre-vote with the requested term, and changes no state', () => {
    const shell = new Shell({ index: 1, term: 1 });
    shell.step(
      message({ type: MessageType.PreVote, to: SELF, from: 2n, term: 5, index: 1, logTerm: 1 }),
    );
    expect(shell.learner.term).toBe(0);
    expect(shell.sent).toMatchObject([{ type: MessageType.PreVoteResp, term: 5, reject: false }]);
  });

  test('does not campaign on MsgTimeoutNow', () => {
    const shell = new Shell();
    shell.step(message({ type: MessageType.TimeoutNow, to: SELF, from: LEADER, term: 1 }));
    expect(shell.sync()).toEqual([]);
    expect(shell.sent).toEqual([]);
    expect(shell.events).toContain('timeout-now-ignored');
  });
});

test.each([
  [
    'an entry of an unknown type',
    append(0, 0, [{ type: 300, term: 1, index: 1, data: NO_DATA }], 0),
  ],
  ['a term too large for a log record', append(0, 0, [], 0, 2 ** 50)],
  ['an impossibly large commit index', append(0, 0, entries(1, 1), 2 ** 50)],
])('%s is malformed and changes nothing', (_, received) => {
  const shell = new Shell();
  const ready = shell.step(received);
  expect(ready).toMatchObject({ hardState: undefined, entries: [], immediate: [], commit: 0 });
  expect(shell.events).toEqual(['malformed']);
  expect(shell.learner.term).toBe(0);
});

test('if the term of the base is unknown, accepts it from the leader and grants no vote until then', () => {
  const shell = new Shell({ index: 7, term: 0 });
  const vote = { type: MessageType.Vote, to: SELF, from: 2n, term: 4, index: 6, logTerm: 3 };
  shell.step(message(vote));
  expect(shell.sync()).toMatchObject([{ type: MessageType.VoteResp, reject: true }]);
  shell.step(append(7, 3, entries(8, 4), 8, 4));
  expect(shell.sync()).toMatchObject([{ type: MessageType.AppResp, index: 8, reject: false }]);
  expect(shell.learner.commit).toBe(8);
});

test('under any schedule, never acknowledges more than is durable or sends a term that it has not received', async () => {
  const arbitraryAppend = fc.record({
    prev: fc.nat(6),
    count: fc.nat(3),
    term: fc.integer({ min: 1, max: 3 }),
    commit: fc.nat(8),
    sync: fc.boolean(),
  });
  await fc.assert(
    fc.property(fc.array(arbitraryAppend, { maxLength: 40 }), steps => {
      const shell = new Shell();
      let highestTerm = 0;
      let durableIndex = 0;
      for (const { prev, count, term, commit, sync } of steps) {
        highestTerm = Math.max(highestTerm, term);
        shell.now += 60;
        const ready = shell.step(
          append(
            prev,
            shell.terms.termAt(prev) ?? term,
            entries(prev + 1, ...Array<number>(count).fill(term)),
            commit,
            term,
          ),
        );
        const [first] = ready.entries;
        if (first !== undefined) durableIndex = Math.min(durableIndex, first.index - 1);
        shell.handleReady(shell.learner.tick(shell.now));
        if (sync) {
          shell.sync();
          durableIndex = shell.terms.lastIndex;
        }
        expect(shell.learner.commit).toBeLessThanOrEqual(shell.terms.lastIndex);
        for (const sent of shell.sent) {
          expect(sent.term).toBeLessThanOrEqual(highestTerm);
          if (sent.type === MessageType.AppResp && !sent.reject)
            expect(sent.index).toBeLessThanOrEqual(durableIndex);
        }
        shell.sent = [];
      }
    }),
  );
});
