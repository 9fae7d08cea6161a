import type { Position } from '../../base/model/position.ts';
import { ConfChangeType, decodeConfChange, encodeConfChange } from '../../etcd/wire/conf-change.ts';
import { message as raftMessage } from '../../etcd/wire/raft-message.ts';
import { type Entry, EntryType, type Message, MessageType } from '../../etcd/wire/types.ts';
import { HeldRequests } from './held-requests.ts';
import { isCopyTerm } from './terms.ts';

const NONE = 0n;
const RETRY_MS = 200;
/**
 * The first interval between requests to campaign. The successor ignores them until it has applied
 * the latest membership changes, and clients are waiting meanwhile.
 */
export const FIRST_RETRY_MS = 10;
/** The leader counts as lost after this long without a message, as it does for a real member. */
const LEADER_TIMEOUT_MS = 1_000;
/** Held writes are proposed in batches, because a stream that buffers too much is closed. */
const BATCH_BYTES = 1024 * 1024;

export interface LeadershipTransferOptions {
  /** The last virtual member. */
  readonly id: bigint;
  /** The real members that vote. */
  readonly voters: readonly bigint[];
  /**
   * The last entry of etcd-syncer's log for the standby. A candidate must have it to get a vote.
   */
  readonly end: Position;
  readonly term: number;
  /**
   * The member that should become leader, once the removals of the others are committed; undefined
   * to vote for whichever member campaigns.
   */
  readonly successor: bigint | undefined;
  /**
   * The other virtual members, which may still be in the cluster. They are removed first, because
   * the real members need the last virtual member's vote to remove them.
   */
  readonly others: readonly bigint[];
  /** Returns a new request ID. A request without one makes etcd panic. */
  readonly requestId: () => bigint;
}

/** Encodes the ConfChange that removes a member. */
export function encodeRemoval(nodeId: bigint, id: bigint): Uint8Array {
  const context = new Uint8Array(0);
  return encodeConfChange({ id, type: ConfChangeType.RemoveNode, nodeId, context });
}

/**
 * Transfers leadership of the standby from etcd-syncer to a real etcd member, at the end of a
 * promotion. By then only one virtual member is left.
 *
 * That member tells a real member to campaign, votes for it, and then proposes its own removal.
 * Until then it counts towards the quorum, so it acknowledges entries like any follower. It stores
 * nothing: only the real members do.
 */
export class LeadershipTransfer {
  readonly #options: LeadershipTransferOptions;
  #term: number;
  /** The last entry received from a leader. A candidate that lacks it gets no vote. */
  #last: Position;
  #vote = NONE;
  #leader = NONE;
  #leaderContactMs = Number.NEGATIVE_INFINITY;
  #requestedMs = Number.NEGATIVE_INFINITY;
  #startedMs: number | undefined;
  /** The last term whose leader has committed an entry after `end`. */
  #settledTerm: number | undefined;
  /** Client writes that arrived while there was no leader. */
  readonly #held = new HeldRequests<Entry>();
  readonly #others: Set<bigint>;
  /** An operator can remove one as soon as they have a leader. */
  readonly #voters: Set<bigint>;
  /** Uncommitted removals received from the leader, by log index. */
  readonly #removals = new Map<number, bigint>();
  /** A leader that has committed this index lists no other virtual member. */
  #aloneFrom: number | undefined;
  #lastRequests: { readonly encode: () => readonly Uint8Array[]; proposedIn?: number } | undefined;

  constructor(options: LeadershipTransferOptions) {
    this.#options = options;
    this.#term = options.term;
    this.#last = options.end;
    this.#others = new Set(options.others);
    this.#voters = new Set(options.voters);
  }

  get hasLeader(): boolean {
    return this.#leader !== NONE;
  }

  /** Holds client writes until they can be proposed to the next leader. */
  hold(entries: readonly Entry[]): void {
    for (const entry of entries) this.#held.add(entry);
  }

  /**
   * Takes the requests that etcd-syncer could not commit as the leader. They are proposed to each new
   * leader before any removal, and so cannot reach a cluster that has moved on from this promotion.
   */
  handOver(encode: () => readonly Uint8Array[]): void {
    this.#lastRequests = { encode };
  }

  tick(nowMs: number): readonly Message[] {
    if (nowMs - this.#leaderContactMs >= LEADER_TIMEOUT_MS) this.#leader = NONE;
    this.#startedMs ??= nowMs;
    if (nowMs - this.#requestedMs < this.#retryMs(nowMs - this.#startedMs)) return [];
    this.#requestedMs = nowMs;
    const { id, successor, requestId } = this.#options;
    if (this.#leader !== NONE) {
      // A removed member can no longer propose them.
      if (!this.#held.isEmpty) return [];
      const [next = id] = this.#others;
      const data = encodeRemoval(next, requestId());
      const removal = { type: EntryType.ConfChange, term: 0, index: 0, data };
      return [this.#propose([...this.#takeLastRequests(), removal])];
    }
    // After a first leader, the successor's log may be behind, and its forced campaigns would keep
    // the other members from ever timing out.
    return successor === undefined || Number.isFinite(this.#leaderContactMs)
      ? []
      : [this.#messageTo(successor, { type: MessageType.TimeoutNow })];
  }

  step(received: Message, nowMs: number): readonly Message[] {
    const { type, from, term, entries, context } = received;
    if (type === MessageType.Prop) this.hold(entries);
    if (type === MessageType.PreVote) {
      const canVote = this.#leader === NONE || from === this.#leader;
      const granted = canVote && term > this.#term && this.#isUpToDate(received);
      const response = { reject: !granted, term: granted ? term : this.#term };
      return [this.#messageTo(from, { type: MessageType.PreVoteResp, ...response })];
    }
    if (term < this.#term || term === 0) return [];
    // A standby-only promotion will discard this term's entries, so none may be committed.
    if (isCopyTerm(term)) return [];
    if (term > this.#term) {
      this.#term = term;
      this.#vote = NONE;
      this.#leader = NONE;
    }
    if (type === MessageType.Vote) {
      const canVote = this.#vote === from || (this.#vote === NONE && this.#leader === NONE);
      const granted = canVote && this.#isUpToDate(received);
      if (granted) this.#vote = from;
      return [this.#messageTo(from, { type: MessageType.VoteResp, reject: !granted })];
    }
    if (type !== MessageType.App && type !== MessageType.Heartbeat) return [];
    this.#leader = from;
    this.#leaderContactMs = nowMs;
    this.#trackRemovals(received);
    // A new leader drops membership changes until it has applied its first entry.
    if (this.#settledTerm !== term && received.commit > this.#options.end.index) {
      this.#settledTerm = term;
      this.#requestedMs = Math.min(this.#requestedMs, nowMs - RETRY_MS + FIRST_RETRY_MS);
    }
    const held = [...this.#takeLastRequests(), ...this.#held.take(BATCH_BYTES)];
    const writes = held.length === 0 ? [] : [this.#propose(held)];
    if (type === MessageType.Heartbeat) {
      return [this.#messageTo(from, { type: MessageType.HeartbeatResp, context }), ...writes];
    }
    const last = entries.at(-1);
    if (last !== undefined && this.#isUpToDate({ index: last.index, logTerm: last.term }))
      this.#last = { index: last.index, term: last.term };
    return [
      this.#messageTo(from, { type: MessageType.AppResp, index: this.#acknowledge(received) }),
      ...writes,
    ];
  }

  #takeLastRequests(): readonly Entry[] {
    const requests = this.#lastRequests;
    if (requests === undefined || requests.proposedIn === this.#term) return [];
    requests.proposedIn = this.#term;
    return requests.encode().map(data => ({ type: EntryType.Normal, term: 0, index: 0, data }));
  }

  /**
   * Returns the index to acknowledge. If the real members are even in number, half of them would form
   * a quorum with this member, which forgets its entries in a restart. Their majority needs no help,
   * so it then acknowledges only what is committed.
   */
  #acknowledge({ index, entries, commit }: Message): number {
    const { successor } = this.#options;
    const { size } = this.#voters;
    if (successor !== undefined || this.#others.size === 0)
      this.#aloneFrom ??= Math.max(index, commit);
    const isSpare = size % 2 === 0 && this.#aloneFrom !== undefined && commit >= this.#aloneFrom;
    const needed = isSpare ? commit : Math.max(commit, this.#lastNeededIndex);
    return Math.min(needed, index + entries.length);
  }

  /** An acknowledgement of later entries would still count once the last other member is removed. */
  get #lastNeededIndex(): number {
    const isLast = this.#voters.size % 2 === 0 && this.#others.size === 1;
    const removal = [...this.#removals].find(([, member]) => isLast && this.#others.has(member));
    return removal?.[0] ?? Number.POSITIVE_INFINITY;
  }

  /** Requests in the first term are safe to repeat, because a member that has campaigned drops them. */
  #retryMs(elapsedMs: number): number {
    if (this.#term !== this.#options.term) return RETRY_MS;
    return Math.min(RETRY_MS, Math.max(FIRST_RETRY_MS, elapsedMs / 8));
  }

  /**
   * Tracks which removals are committed. Raft allows one membership change at a time, so each is
   * proposed only after the previous one.
   */
  #trackRemovals({ entries, commit }: Message): void {
    for (const { type, index, data } of entries) {
      this.#removals.delete(index);
      if (type !== EntryType.ConfChange) continue;
      const change = decodeConfChange(data);
      if (change.type === ConfChangeType.RemoveNode) this.#removals.set(index, change.nodeId);
    }
    for (const [index, member] of this.#removals) {
      if (index > commit) continue;
      this.#removals.delete(index);
      this.#voters.delete(member);
      if (this.#others.delete(member)) this.#requestedMs = Number.NEGATIVE_INFINITY;
    }
  }

  #isUpToDate({ index, logTerm }: Pick<Message, 'index' | 'logTerm'>): boolean {
    const { index: last, term } = this.#last;
    return logTerm > term || (logTerm === term && index >= last);
  }

  #propose(entries: readonly Entry[]): Message {
    return { ...this.#messageTo(this.#leader, { type: MessageType.Prop, entries }), term: 0 };
  }

  #messageTo(to: bigint, fields: Partial<Message> & Pick<Message, 'type'>): Message {
    return raftMessage({ from: this.#options.id, to, term: this.#term, ...fields });
  }
}
