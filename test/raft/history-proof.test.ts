import { expect, test } from 'vitest';
import { LogTerms } from '../../src/base/model/log-terms.ts';
import { encodeConfChange } from '../../src/etcd/wire/conf-change.ts';
import { Writer } from '../../src/etcd/wire/cursor.ts';
import { message } from '../../src/etcd/wire/raft-message.ts';
import { type Entry, EntryType, type Message, MessageType } from '../../src/etcd/wire/types.ts';
import { Learner } from '../../src/raft/learner.ts';

const [SELF, LEADER, OTHER] = [9n, 1n, 2n];

type Unplaced = Omit<Entry, 'index'>;

/** A request as its member wrote it: field 1 is the ID, field 4 the put. */
const put = (id: bigint, term = 2): Unplaced => ({
  type: EntryType.Normal,
  term,
  data: new Writer(32)
    .int64Field(1, id)
    .bytesField(4, Uint8Array.of(10, 1, 97))
    .finish(),
});
/** What a leader begins its term with. */
const empty = (term: number): Unplaced => ({
  type: EntryType.Normal,
  term,
  data: new Uint8Array(0),
});
/** What `--force-new-cluster` writes: it has no ID. */
const forced = (nodeId: bigint, term = 2): Unplaced => ({
  type: EntryType.ConfChange,
  term,
  data: encodeConfChange({ id: 0n, type: 1, nodeId, context: new Uint8Array(0) }),
});

const log = (...entries: readonly Unplaced[]): Entry[] =>
  entries.map((entry, i) => ({ ...entry, index: i + 1 }));

/** A learner that holds `held`, committed up to `commit`, meets a leader that holds `theirs`. */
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

  /** The leader sends what it has behind entry `previous`. */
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

test('a leader of our history shows the end of our log, and then goes on', () => {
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
  ['a forced start', log(empty(2), put(11n), forced(OTHER), forced(SELF), empty(3))],
  ['a source that was set up anew', log(empty(2), put(31n), put(32n), put(33n), put(34n))],
])('%s has put others under the numbers of what was committed', (_, theirs) => {
  const meeting = new Meeting(ours, 4, theirs, 4);
  meeting.append(5);
  meeting.append(3);
  expect(meeting.events).toContain('diverged');
  expect(meeting.appended).toEqual([]);
  expect(meeting.learner.commit).toBe(4);
});

test('what was never committed gives way to what a forced start has put there', () => {
  const theirs = log(empty(2), put(11n), forced(OTHER), forced(SELF), empty(3));
  const meeting = new Meeting(ours, 2, theirs, 2);
  meeting.append(1);
  expect(meeting.appended).toEqual(theirs.slice(2));
  expect(meeting.events).not.toContain('diverged');
  expect(meeting.learner.commit).toBe(5);
});

test('a long end is shown in several appends, and none of them is passed by', () => {
  const theirs = log(empty(2), put(11n), put(12n), put(99n), put(14n));
  const meeting = new Meeting(ours, 4, theirs, 2);
  meeting.append(1, 1);
  // As if the one between them were lost.
  meeting.append(3);
  expect(meeting.rejections).toMatchObject([{ index: 3, rejectHint: 2 }]);
  meeting.append(2);
  expect(meeting.events).toContain('diverged');
});

test('a leader that counts on what we acknowledged before our start has shown it then', () => {
  const theirs = log(...ours, put(14n));
  const meeting = new Meeting(ours, 4, theirs, 4);
  meeting.append(4);
  expect(meeting.appended).toEqual([]);
  meeting.heartbeat(4);
  expect(meeting.appended).toEqual(theirs.slice(4));
});

test('a new leader without a common entry counts on nothing, and commits nothing', () => {
  const meeting = new Meeting(ours, 2, log(empty(2), put(31n), put(32n), put(33n)), 2);
  meeting.append(4);
  meeting.heartbeat(0);
  expect(meeting.learner.commit).toBe(2);
  meeting.append(1);
  expect(meeting.events).toContain('diverged');
});
