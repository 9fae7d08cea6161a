import { expect, test } from 'vitest';
import { LogTerms } from '../../src/base/model/log-terms.ts';
import { encodeConfChange } from '../../src/etcd/wire/conf-change.ts';
import { Writer } from '../../src/etcd/wire/cursor.ts';
import { message } from '../../src/etcd/wire/raft-message.ts';
import { type Entry, EntryType, type Message, MessageType } from '../../src/etcd/wire/types.ts';
import { Learner } from '../../src/raft/learner.ts';

const [SELF, LEADER, OTHER] = [9n, 1n, 2n];

type UnindexedEntry = Omit<Entry, 'index'>;

/** A put as a member encodes it: field 1 is the request ID, and field 4 is the put. */
const put = (id: bigint, term = 2): UnindexedEntry => ({
  type: EntryType.Normal,
  term,
  data: new Writer(32)
    .int64Field(1, id)
    .bytesField(4, Uint8Array.of(10, 1, 97))
    .finish(),
});
/** The empty entry with which a leader starts its term. */
const empty = (term: number): UnindexedEntry => ({
  type: EntryType.Normal,
  term,
  data: new Uint8Array(0),
});
/** A conf change as `--force-new-cluster` writes it, without a request ID. */
const forced = (nodeId: bigint, term = 2): UnindexedEntry => ({
  type: EntryType.ConfChange,
  term,
  data: encodeConfChange({ id: 0n, type: 1, nodeId, context: new Uint8Array(0) }),
});

const log = (...entries: readonly UnindexedEntry[]): Entry[] =>
  entries.map((entry, i) => ({ ...entry, index: i + 1 }));

/**
 * Connects a learner that has `localLog`, committed up to `commit`, to a leader that has
 * `leaderLog`.
 */
class LearnerAndLeader {
  readonly learner: Learner;
  readonly events: string[] = [];
  readonly rejections: Message[] = [];
  appended: Entry[] = [];
  readonly #leaderLog: readonly Entry[];
  readonly #term: number;

  constructor(localLog: readonly Entry[], commit: number, leaderLog: readonly Entry[], from = 1) {
    const terms = new LogTerms({ index: 0, term: 0 });
    for (const { term } of localLog) terms.push(term);
    this.#leaderLog = leaderLog;
    this.#term = Math.max(3, leaderLog.at(-1)?.term ?? 0);
    this.learner = new Learner({
      id: SELF,
      terms,
      hardState: { term: this.#term, vote: 0n, commit },
      electionTimeoutMs: 1_000,
    });
    this.learner.startHistoryCheck(localLog.slice(from - 1));
  }

  /** Sends the leader's entries after index `previous`. */
  append(previous: number, count = Number.POSITIVE_INFINITY): void {
    const entries = this.#leaderLog.slice(previous, previous + count);
    const fields = { index: previous, logTerm: this.#leaderLog[previous - 1]?.term ?? 0, entries };
    this.#deliver({ type: MessageType.App, ...fields, commit: this.#leaderLog.length });
  }

  heartbeat(commit: number): void {
    this.#deliver({ type: MessageType.Heartbeat, commit });
  }

  #deliver(fields: Partial<Message> & Pick<Message, 'type'>): void {
    const ready = this.learner.step(
      message({ to: SELF, from: LEADER, term: this.#term, ...fields }),
      0,
    );
    this.events.push(...ready.events.map(({ kind }) => kind));
    this.rejections.push(...ready.immediate.filter(({ reject }) => reject));
    this.appended = [...ready.entries];
  }
}

const LOCAL_LOG = log(empty(2), put(11n), put(12n), put(13n));

test('a leader with the same history resends the tail of the local log, and replication continues', () => {
  const pair = new LearnerAndLeader(LOCAL_LOG, 4, log(...LOCAL_LOG, empty(3), put(21n, 3)), 4);
  pair.append(6);
  expect(pair.rejections).toMatchObject([{ index: 6, rejectHint: 3, logTerm: 2 }]);
  expect(pair.learner.lastIndex).toBe(4);
  pair.append(3);
  expect(pair.appended.map(({ index }) => index)).toEqual([5, 6]);
  expect(pair.learner.commit).toBe(6);
  expect(pair.events).not.toContain('diverged');
});

test.each([
  [
    'a restart with --force-new-cluster',
    log(empty(2), put(11n), forced(OTHER), forced(SELF), empty(3)),
  ],
  ['a recreated source', log(empty(2), put(31n), put(32n), put(33n), put(34n))],
])('detects divergence when %s has replaced committed entries', (_, leaderLog) => {
  const pair = new LearnerAndLeader(LOCAL_LOG, 4, leaderLog, 4);
  pair.append(5);
  pair.append(3);
  expect(pair.events).toContain('diverged');
  expect(pair.appended).toEqual([]);
  expect(pair.learner.commit).toBe(4);
});

test('replaces uncommitted entries with those that --force-new-cluster wrote', () => {
  const leaderLog = log(empty(2), put(11n), forced(OTHER), forced(SELF), empty(3));
  const pair = new LearnerAndLeader(LOCAL_LOG, 2, leaderLog, 2);
  pair.append(1);
  expect(pair.appended).toEqual(leaderLog.slice(2));
  expect(pair.events).not.toContain('diverged');
  expect(pair.learner.commit).toBe(5);
});

test('verifies a long tail over several appends, and skips none of them', () => {
  const leaderLog = log(empty(2), put(11n), put(12n), put(99n), put(14n));
  const pair = new LearnerAndLeader(LOCAL_LOG, 4, leaderLog, 2);
  pair.append(1, 1);
  // Simulates the loss of the append in between.
  pair.append(3);
  expect(pair.rejections).toMatchObject([{ index: 3, rejectHint: 2 }]);
  pair.append(2);
  expect(pair.events).toContain('diverged');
});

test('trusts a leader that relies on an acknowledgement from before the restart', () => {
  const leaderLog = log(...LOCAL_LOG, put(14n));
  const pair = new LearnerAndLeader(LOCAL_LOG, 4, leaderLog, 4);
  pair.append(4);
  expect(pair.appended).toEqual([]);
  pair.heartbeat(4);
  expect(pair.appended).toEqual(leaderLog.slice(4));
});

test('commits nothing for a new leader that has not yet matched an entry', () => {
  const pair = new LearnerAndLeader(LOCAL_LOG, 2, log(empty(2), put(31n), put(32n), put(33n)), 2);
  pair.append(4);
  pair.heartbeat(0);
  expect(pair.learner.commit).toBe(2);
  pair.append(1);
  expect(pair.events).toContain('diverged');
});
