import { expect, test } from 'vitest';
import { LogTerms } from '../../src/base/model/log-terms.ts';
import { encodeConfChange } from '../../src/etcd/wire/conf-change.ts';
import { Writer } from '../../src/etcd/wire/cursor.ts';
import { message } from '../../src/etcd/wire/raft-message.ts';
import { type Entry, EntryType, type Message, MessageType } from '../../src/etcd/wire/types.ts';
import { Learner } from '../../src/raft/learner.ts';

const [SELF, LEADER, OTHER] = [9n, 1n, 2n];

type Unplaced = Omit<Entry, 'index'>;

/** A put as a member encodes it: field 1 is the request ID, and field 4 is the put. */
const put = (id: bigint, term = 2): Unplaced => ({
  type: EntryType.Normal,
  term,
  data: new Writer(32)
    .int64Field(1, id)
    .bytesField(4, Uint8Array.of(10, 1, 97))
    .finish(),
});
/** The empty entry with which a leader starts its term. */
const empty = (term: number): Unplaced => ({
  type: EntryType.Normal,
  term,
  data: new Uint8Array(0),
});
/** A conf change as `--force-new-cluster` writes it, without a request ID. */
const forced = (nodeId: bigint, term = 2): Unplaced => ({
  type: EntryType.ConfChange,
  term,
  data: encodeConfChange({ id: 0n, type: 1, nodeId, context: new Uint8Array(0) }),
});

const log = (...entries: readonly Unplaced[]): Entry[] =>
  entries.map((entry, i) => ({ ...entry, index: i + 1 }));

/**
 * Connects a learner that has `localLog`, committed up to `commit`, to a leader that has
 * `leaderLog`.
 */
class Meeting {
  readonly learner: Learner;
  readonly events: string[] = [];
  readonly rejections: Message[] = [];
  appended: Entry[] = [];
  readonly #theirs: readonly Entry[];
  readonly #term: number;

  constructor(held: readonly Entry[], commit: number, theirs: readonly Entry[], from = 1) {
    const terms = new LogTerms({ index: 0, term: 0 });
    for (const { term } of held) terms.push(term);
    this.#theirs = theirs;
    this.#term = Math.max(3, theirs.at(-1)?.term ?? 0);
    this.learner = new Learner({
      id: SELF,
      terms,
      hardState: { term: this.#term, vote: 0n, commit },
      electionTimeoutMs: 1_000,
    });
    this.learner.compare(held.slice(from - 1));
  }

  /** Sends the leader's entries after index `previous`. */
  append(previous: number, count = Number.POSITIVE_INFINITY): void {
    const entries = this.#theirs.slice(previous, previous + count);
    const fields = { index: previous, logTerm: this.#theirs[previous - 1]?.term ?? 0, entries };
    this.#take({ type: MessageType.App, ...fields, commit: this.#theirs.length });
  }

  heartbeat(commit: number): void {
    this.#take({ type: MessageType.Heartbeat, commit });
  }

  #take(fields: Partial<Message> & Pick<Message, 'type'>): void {
    const ready = this.learner.step(
      message({ to: SELF, from: LEADER, term: this.#term, ...fields }),
      0,
    );
    this.events.push(...ready.events.map(({ kind }) => kind));
    this.rejections.push(...ready.immediate.filter(({ reject }) => reject));
    this.appended = [...ready.entries];
  }
}

const ours = log(empty(2), put(11n), put(12n), put(13n));

test('a leader with the same history resends the tail of the local log, and replication continues', () => {
  const meeting = new Meeting(ours, 4, log(...ours, empty(3), put(21n, 3)), 4);
  meeting.append(6);
  expect(meeting.rejections).toMatchObject([{ index: 6, rejectHint: 3, logTerm: 2 }]);
  expect(meeting.learner.lastIndex).toBe(4);
  meeting.append(3);
  expect(meeting.appended.map(({ index }) => index)).toEqual([5, 6]);
  expect(meeting.learner.commit).toBe(6);
  expect(meeting.events).not.toContain('diverged');
});

test.each([
  ['a restart with --force-new-cluster', log(empty(2), put(11n), forced(OTHER), forced(SELF), empty(3))],
  ['a recreated source', log(empty(2), put(31n), put(32n), put(33n), put(34n))],
])('detects divergence when %s has replaced committed entries', (_, theirs) => {
  const meeting = new Meeting(ours, 4, theirs, 4);
  meeting.append(5);
  meeting.append(3);
  expect(meeting.events).toContain('diverged');
  expect(meeting.appended).toEqual([]);
  expect(meeting.learner.commit).toBe(4);
});

test('replaces uncommitted entries with those that --force-new-cluster wrote', () => {
  const theirs = log(empty(2), put(11n), forced(OTHER), forced(SELF), empty(3));
  const meeting = new Meeting(ours, 2, theirs, 2);
  meeting.append(1);
  expect(meeting.appended).toEqual(theirs.slice(2));
  expect(meeting.events).not.toContain('diverged');
  expect(meeting.learner.commit).toBe(5);
});

test('verifies a long tail over several appends, and skips none of them', () => {
  const theirs = log(empty(2), put(11n), put(12n), put(99n), put(14n));
  const meeting = new Meeting(ours, 4, theirs, 2);
  meeting.append(1, 1);
  // Simulates the loss of the append in between.
  meeting.append(3);
  expect(meeting.rejections).toMatchObject([{ index: 3, rejectHint: 2 }]);
  meeting.append(2);
  expect(meeting.events).toContain('diverged');
});

test('trusts a leader that relies on an acknowledgement from before the restart', () => {
  const theirs = log(...ours, put(14n));
  const meeting = new Meeting(ours, 4, theirs, 4);
  meeting.append(4);
  expect(meeting.appended).toEqual([]);
  meeting.heartbeat(4);
  expect(meeting.appended).toEqual(theirs.slice(4));
});

test('commits nothing for a new leader that has not yet matched an entry', () => {
  const meeting = new Meeting(ours, 2, log(empty(2), put(31n), put(32n), put(33n)), 2);
  meeting.append(4);
  meeting.heartbeat(0);
  expect(meeting.learner.commit).toBe(2);
  meeting.append(1);
  expect(meeting.events).toContain('diverged');
});
