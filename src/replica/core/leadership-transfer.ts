import type { Position } from '../../base/model/position.ts';
import { ConfChangeType, decodeConfChange, encodeConfChange } from '../../etcd/wire/conf-change.ts';
import { message as raftMessage } from '../../etcd/wire/raft-message.ts';
import { type Entry, EntryType, type Message, MessageType } from '../../etcd/wire/types.ts';

const NOBODY = 0n;
const ASK_MS = 200;
/** A member that hears no leader for so long stands for election by itself. */
const SILENT_MS = 1_000;

export interface HandOverOptions {
  /** Our last member of the standby. */
  readonly id: bigint;
  /** Position of the last entry that we know all members to have. */
  readonly end: Position;
  readonly term: number;
  /** The member that is to lead; undefined = whoever stands for election. */
  readonly successor: bigint | undefined;
  /**
   * Our other members, which may still be in the standby. They are removed first: without the vote of our last member,
   * real members could not remove them.
   */
  readonly others: readonly bigint[];
  /** Returns a new ID for each request: a request without one crashes members. */
  readonly requestId: () => bigint;
}

/** The change that removes a member. */
export function removalOf(nodeId: bigint, id: bigint): Uint8Array {
  const context = new Uint8Array(0);
  return encodeConfChange({ id, type: ConfChangeType.RemoveNode, nodeId, context });
}

/**
 * The end of our lead: a real member is asked to stand for election, gets the vote of our last member, and removes it.
 * Until then our member counts for the majority, so it follows as any member does, but keeps nothing: the real members
 * do.
 */
export class HandOver {
  readonly #options: HandOverOptions;
  #term: number;
  /** The last entry that a leader has shown: a candidate that lacks it gets no vote. */
  #last: Position;
  #vote = NOBODY;
  #leader = NOBODY;
  #heardMs = Number.NEGATIVE_INFINITY;
  #askedMs = Number.NEGATIVE_INFINITY;
  /** Clients' writes that came while nobody led. */
  #held: Entry[] = [];
  readonly #others: Set<bigint>;
  /** Removals that the leader has shown, by their places, until they are committed. */
  readonly #removals = new Map<number, bigint>();

  constructor(options: HandOverOptions) {
    this.#options = options;
    this.#term = options.term;
    this.#last = options.end;
    this.#others = new Set(options.others);
  }

  /** Takes a client's write, for whoever leads next. */
  hold(entries: readonly Entry[]): void {
    this.#held.push(...entries);
  }

  tick(nowMs: number): readonly Message[] {
    if (nowMs - this.#heardMs >= SILENT_MS) this.#leader = NOBODY;
    if (nowMs - this.#askedMs < ASK_MS) return [];
    this.#askedMs = nowMs;
    const { id, successor, requestId } = this.#options;
    if (this.#leader !== NOBODY) {
      const [next = id] = this.#others;
      const data = removalOf(next, requestId());
      return [this.#propose([{ type: EntryType.ConfChange, term: 0, index: 0, data }])];
    }
    return successor === undefined ? [] : [this.#to(successor, { type: MessageType.TimeoutNow })];
  }

  step(received: Message, nowMs: number): readonly Message[] {
    const { type, from, term, index, entries, context } = received;
    if (type === MessageType.Prop) this.hold(entries);
    if (type === MessageType.PreVote) {
      const isFree = this.#leader === NOBODY || from === this.#leader;
      const granted = isFree && term > this.#term && this.#isUpToDate(received);
      const answer = { reject: !granted, term: granted ? term : this.#term };
      return [this.#to(from, { type: MessageType.PreVoteResp, ...answer })];
    }
    if (term < this.#term || term === 0) return [];
    if (term > this.#term) {
      this.#term = term;
      this.#vote = NOBODY;
      this.#leader = NOBODY;
    }
    if (type === MessageType.Vote) {
      const isFree = this.#vote === from || (this.#vote === NOBODY && this.#leader === NOBODY);
      const granted = isFree && this.#isUpToDate(received);
      if (granted) this.#vote = from;
      return [this.#to(from, { type: MessageType.VoteResp, reject: !granted })];
    }
    if (type !== MessageType.App && type !== MessageType.Heartbeat) return [];
    this.#leader = from;
    this.#heardMs = nowMs;
    this.#followRemovals(received);
    const held = this.#held.splice(0);
    const writes = held.length === 0 ? [] : [this.#propose(held)];
    if (type === MessageType.Heartbeat) {
      return [this.#to(from, { type: MessageType.HeartbeatResp, context }), ...writes];
    }
    const last = entries.at(-1);
    if (last !== undefined) this.#last = { index: last.index, term: last.term };
    return [
      this.#to(from, { type: MessageType.AppResp, index: index + entries.length }),
      ...writes,
    ];
  }

  /** A leader makes one change of members at a time, so each is asked for when the one before is done. */
  #followRemovals({ entries, commit }: Message): void {
    for (const { type, index, data } of entries) {
      this.#removals.delete(index);
      if (type !== EntryType.ConfChange) continue;
      const change = decodeConfChange(data);
      if (change.type === ConfChangeType.RemoveNode) this.#removals.set(index, change.nodeId);
    }
    for (const [index, member] of this.#removals) {
      if (index > commit) continue;
      this.#removals.delete(index);
      if (this.#others.delete(member)) this.#askedMs = Number.NEGATIVE_INFINITY;
    }
  }

  #isUpToDate({ index, logTerm }: Message): boolean {
    const { index: last, term } = this.#last;
    return logTerm > term || (logTerm === term && index >= last);
  }

  #propose(entries: readonly Entry[]): Message {
    return { ...this.#to(this.#leader, { type: MessageType.Prop, entries }), term: 0 };
  }

  #to(to: bigint, fields: Partial<Message> & Pick<Message, 'type'>): Message {
    return raftMessage({ from: this.#options.id, to, term: this.#term, ...fields });
  }
}
