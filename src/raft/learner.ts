import type { LogTerms } from '../base/model/log-terms.ts';
import { message as raftMessage } from '../etcd/wire/raft-message.ts';
import type { Entry, Message } from '../etcd/wire/types.ts';
import { MessageType } from '../etcd/wire/types.ts';
import type { HardState } from '../storage/log/records.ts';
import { answerToPreVote, answerToVote, canVote, isTransfer, isUpToDate } from './ballot.ts';
import { DurableAnswers } from './durable-answers.ts';
import { appendFlaw, messageFlaw, namesMember } from './flaws.ts';
import { HeartbeatAnswers } from './heartbeat-answers.ts';
import { HeldAppends } from './held-appends.ts';
import { HistoryProof } from './history-proof.ts';
import { Proposals } from './proposals.ts';
import { RejectThrottle } from './reject-throttle.ts';
import type { RaftEvent, Ready } from './types.ts';

/*
 * The learner's raft state machine, a function of messages and time. It has no sockets, files or
 * clock: the raft source does the I/O that each `Ready` asks for.
 */

const NO_NODE = 0n;
const NO_INDEX = 0;

interface LearnerOptions {
  readonly id: bigint;
  /** The terms of the log's entries. The learner keeps its own copy. */
  readonly terms: LogTerms;
  readonly hardState: HardState;
  /**
   * Vote requests are ignored if the leader was heard from within this time (raft's leader lease,
   * checkQuorum).
   */
  readonly electionTimeoutMs: number;
}

/**
 * A raft follower that never campaigns. It runs as a learner, and remains a safe follower if it is
 * promoted to voter. It takes messages and the time, and returns what to write and send. It never
 * sends a response before the state that the response promises is on disk, and never increments its
 * term by itself.
 *
 * It follows Step, stepFollower, handleAppendEntries, handleHeartbeat and handleSnapshot in raft.go
 * (raft v3.6).
 */
export class Learner {
  /** Builds the learner's own requests to the leader. */
  readonly proposals: Proposals;
  readonly #id: bigint;
  readonly #electionTimeoutMs: number;
  readonly #held = new HeldAppends();
  readonly #throttle = new RejectThrottle();
  #heartbeats = new HeartbeatAnswers();
  #isPromoted = false;
  #terms: LogTerms;
  #term: number;
  #vote: bigint;
  #commit: number;
  #leader = NO_NODE;
  #leaderHeardMs = Number.NEGATIVE_INFINITY;
  #installing = false;
  #lostLogAt = NO_INDEX;
  /**
   * The history check that the leader must pass before its entries are accepted, if one is pending.
   */
  #proof: HistoryProof | undefined;

  readonly #answers = new DurableAnswers();

  /** Output accumulated for the next `Ready`. */
  #entries: Entry[] = [];
  #immediate: Message[] = [];
  #events: RaftEvent[] = [];
  #hardStateChanged = false;
  #install: Message | undefined;

  constructor(options: LearnerOptions) {
    this.#id = options.id;
    this.proposals = new Proposals(options.id, () => this.#leader);
    this.#electionTimeoutMs = options.electionTimeoutMs;
    this.#terms = options.terms.clone();
    this.#term = options.hardState.term;
    this.#vote = options.hardState.vote;
    // A stored commit index must not exceed the stored log.
    this.#commit = Math.max(
      this.#terms.base.index,
      Math.min(options.hardState.commit, this.#terms.lastIndex),
    );
  }

  get term(): number {
    return this.#term;
  }

  get leader(): bigint {
    return this.#leader;
  }

  get commit(): number {
    return this.#commit;
  }

  get lastIndex(): number {
    return this.#terms.lastIndex;
  }

  /**
   * Requires the leader to show that it continues the local history. Call this before each leader's
   * first append.
   *
   * @param tail the end of the local log, starting at the last committed entry that has a request
   *   ID; empty if there is none
   */
  compare(held: readonly Entry[]): void {
    this.#proof = held.length === 0 ? undefined : new HistoryProof(held);
  }

  /**
   * Processes one received message. Messages for other nodes and unknown messages change nothing.
   */
  step(received: Message, nowMs: number): Ready {
    if (received.to !== this.#id) return this.#ready();
    const flaw = messageFlaw(received);
    if (flaw !== undefined) {
      this.#malformed(received, flaw);
    } else if (this.#admitTerm(received, nowMs)) this.#dispatch(received, nowMs);
    return this.#ready();
  }

  /** Advances time, and rejects a buffered append if the gap before it has been open too long. */
  tick(nowMs: number): Ready {
    const stuck = this.#held.toReject(nowMs);
    if (stuck !== undefined) this.#reject(stuck, nowMs);
    return this.#ready();
  }

  /** Records that part of an append has arrived and the rest is in flight. */
  arriving(nowMs: number): void {
    this.#heartbeats.underWay(nowMs);
    this.#held.arriving(nowMs);
  }

  /**
   * Called when a member's in-flight appends were lost. The leader resends everything
   * unacknowledged, so the reorder buffer is cleared. Otherwise a new batch in reverse order would
   * look like a gap after the old one, and rejecting it would make the leader start over.
   */
  appendsLost(from: bigint): void {
    if (from === this.#leader) this.#held.clear();
  }

  /**
   * Records that this node was promoted to voter. The leader now depends on its responses, so
   * heartbeats are no longer throttled.
   */
  promoted(): void {
    this.#isPromoted = true;
  }

  /** Call just before starting an fsync, and pass the token to `synced` when it completes. */
  syncToken(): number {
    return this.#answers.syncToken();
  }

  /**
   * Reports that everything written before `token` was taken is durable, and returns the responses
   * that were waiting for it. Acknowledgements are merged into one message with the highest index,
   * capped at `durableIndex`.
   */
  synced(token: number, durableIndex: number): Message[] {
    const { messages, acknowledged } = this.#answers.synced(token);
    if (messages.length > 0) this.#heartbeats.sent();
    if (acknowledged !== undefined && this.#leader !== NO_NODE) {
      const index = Math.min(acknowledged, durableIndex);
      this.#heartbeats.sent();
      messages.push(this.#answer(MessageType.AppResp, { index }));
    }
    return messages;
  }

  /** Reports that the caller has installed the snapshot. The log is empty after it. */
  snapshotInstalled(terms: LogTerms): Ready {
    this.#installing = false;
    this.#proof = undefined;
    this.#terms = terms.clone();
    this.#commit = Math.max(this.#commit, terms.base.index);
    this.#held.clear();
    this.#hardStateChanged = true;
    this.#answers.acknowledge(terms.base.index);
    return this.#ready();
  }

  /**
   * Reports that the snapshot could not be installed. No response is sent, and the leader retries.
   */
  snapshotFailed(): void {
    this.#installing = false;
  }

  /**
   * Applies raft's term rules (raft.go Step). Returns false if the message needs no further
   * processing.
   */
  #admitTerm(received: Message, nowMs: number): boolean {
    const { type, term } = received;
    if (term === 0) return type === MessageType.ReadIndexResp;
    const campaign = type === MessageType.Vote || type === MessageType.PreVote;
    if (term > this.#term) {
      if (campaign && this.#leaderIsFresh(nowMs) && !isTransfer(received)) return false;
      // A pre-vote refers to a term that has not started yet.
      if (type === MessageType.PreVote || type === MessageType.PreVoteResp) return true;
      this.#newTerm(term);
      return true;
    }
    if (term < this.#term) {
      if (type === MessageType.PreVote) this.#answerPreVote(received, false);
      else if (!this.#leaderIsFresh(nowMs)) this.#outdated(received);
      return false;
    }
    return true;
  }

  /**
   * Handles a leader whose term is older than the last committed local entry, while no other leader
   * is heard from. It may simply not know yet that it was replaced. But if it responds to a
   * ReadIndex it has a quorum, which means that the source has lost that entry.
   */
  #outdated({ type, from, term, commit, index, entries }: Message): void {
    if (term >= (this.#terms.termAt(this.#commit) ?? 0)) return;
    const context = entries[0]?.data;
    if (type === MessageType.Heartbeat) {
      this.#events.push({ kind: 'behind', shown: commit, commit: this.#commit, outdated: from });
    } else if (type === MessageType.ReadIndexResp && context !== undefined) {
      // Ignore entries that this leader has written in place of the last committed local entry.
      this.#events.push({ kind: 'read-index', context, index: Math.min(index, this.#commit - 1) });
    }
  }

  #newTerm(term: number): void {
    this.#term = term;
    this.#vote = NO_NODE;
    this.#leader = NO_NODE;
    this.#lostLogAt = NO_INDEX;
    this.#held.clear();
    this.#heartbeats = new HeartbeatAnswers();
    this.#throttle.reset();
    this.#answers.forgetAcknowledgements();
    this.#answers.hardStateChanged();
    this.#hardStateChanged = true;
  }

  #dispatch(received: Message, nowMs: number): void {
    switch (received.type) {
      case MessageType.App:
        this.#follow(received, nowMs);
        this.#append(received, nowMs);
        return;
      case MessageType.Heartbeat:
        this.#follow(received, nowMs);
        this.#heartbeat(received, nowMs);
        return;
      case MessageType.Snap:
        this.#follow(received, nowMs);
        this.#snapshot(received);
        return;
      case MessageType.Vote:
        this.#answerVote(received);
        return;
      case MessageType.PreVote:
        this.#answerPreVote(received, this.#grants(received));
        return;
      case MessageType.ReadIndexResp: {
        const context = received.entries[0]?.data;
        if (context !== undefined) {
          this.#heartbeats.leaderHas(received.index);
          this.#events.push({ kind: 'read-index', context, index: received.index });
        }
        return;
      }
      case MessageType.TimeoutNow:
        this.#events.push({ kind: 'timeout-now-ignored', from: received.from });
        return;
      default:
        return;
    }
  }

  #follow(received: Message, nowMs: number): void {
    this.#leaderHeardMs = nowMs;
    if (this.#leader === received.from) return;
    this.#leader = received.from;
    this.#events.push({ kind: 'leader-changed', leader: received.from, term: this.#term });
  }

  #leaderIsFresh(nowMs: number): boolean {
    return this.#leader !== NO_NODE && nowMs - this.#leaderHeardMs < this.#electionTimeoutMs;
  }

  #append(received: Message, nowMs: number): void {
    const flaw = appendFlaw(received);
    if (flaw !== undefined) {
      this.#malformed(received, flaw);
      return;
    }
    this.#heartbeats.leaderHas(received.commit);
    if (this.#installing) return;
    if (this.#proof !== undefined && !this.#isProven(this.#proof, received, nowMs)) return;
    if (received.index > this.#terms.lastIndex) {
      // Appends can arrive out of order. Buffer this one until the preceding entries arrive.
      this.#held.hold(received, nowMs);
      this.#heartbeats.underWay(nowMs);
      return;
    }
    const before = this.#terms.lastIndex;
    this.#appendOrReject(received, nowMs);
    if (this.#proof === undefined) this.#appendHeld(this.#terms.lastIndex > before, nowMs);
  }

  /** Processes the buffered appends whose gap has closed. */
  #appendHeld(hasMore: boolean, nowMs: number): void {
    let hasProgress = hasMore;
    for (let next = this.#held.takeNext(this.#terms.lastIndex); next !== undefined; ) {
      this.#appendOrReject(next, nowMs);
      next = this.#held.takeNext(this.#terms.lastIndex);
      hasProgress = true;
    }
    if (hasProgress) this.#held.progressed(nowMs);
  }

  /**
   * Returns true if the append may be processed: it neither contradicts a committed entry in the
   * tail of the local log nor skips part of that tail.
   */
  #isProven(proof: HistoryProof, received: Message, nowMs: number): boolean {
    const { index: previous } = received;
    // If even the terms differ, there is nothing to compare. The normal rules reject the append.
    if (previous <= this.#terms.lastIndex && !this.#isOurs(previous, received.logTerm)) return true;
    const verdict = proof.judge(received);
    if (verdict.kind === 'earlier') {
      this.#reject(received, nowMs);
      this.#held.hold(received, nowMs);
      return false;
    }
    if (verdict.kind === 'other') {
      if (verdict.index <= this.#commit) {
        this.#diverged(verdict.index);
        return false;
      }
      // The local entry was never committed or applied, so the leader's entry replaces it.
      this.#terms.truncate(verdict.index - 1);
      this.#answers.forgetAcknowledgements();
    }
    if (verdict.kind === 'other' || proof.isDone) this.#proof = undefined;
    return true;
  }

  #appendOrReject(received: Message, nowMs: number): void {
    const { index: prev, entries } = received;
    if (!this.#isOurs(prev, received.logTerm)) {
      if (prev <= this.#commit) this.#diverged(prev);
      else this.#reject(received, nowMs);
      return;
    }
    const first = entries.findIndex(entry => !this.#isOurs(entry.index, entry.term));
    const conflict = first < 0 ? undefined : entries[first];
    if (conflict !== undefined) {
      if (conflict.index <= this.#commit) {
        this.#diverged(conflict.index);
        return;
      }
      if (conflict.index <= this.#terms.lastIndex) {
        this.#terms.truncate(conflict.index - 1);
        this.#truncateGathered(conflict.index);
      }
      for (let i = first; i < entries.length; i += 1) {
        const entry = entries[i] as Entry;
        this.#terms.push(entry.term);
        this.#entries.push(entry);
      }
    }
    this.#throttle.reset();
    const last = prev + entries.length;
    this.#commitTo(Math.min(received.commit, last));
    // An append below the local commit index is acknowledged with that index, but only as far as
    // this leader is known to have it. A leader that was restored from a backup has a shorter log,
    // and panics if more is acknowledged.
    // Until the history check has passed, acknowledge only what the leader has sent, because it
    // cannot back up past an acknowledged index.
    const isProven = this.#proof === undefined;
    const shown = isProven ? Math.max(last, Math.min(received.commit, this.#commit)) : last;
    if (shown < this.#commit) this.#events.push({ kind: 'behind', shown, commit: this.#commit });
    this.#answers.acknowledge(shown);
  }

  #malformed({ from }: Message, reason: string): void {
    this.#events.push({ kind: 'malformed', from, reason });
  }

  /**
   * True if the local log has this entry. Everything below the base is committed and therefore
   * matches. So does the base itself when its term is unknown (a 3.4 snapshot has none).
   */
  #isOurs(index: number, term: number): boolean {
    const { base } = this.#terms;
    if (index < base.index || (index === base.index && index > 0 && base.term === 0)) return true;
    return this.#terms.termAt(index) === term;
  }

  /**
   * A later append in the same step may replace entries that have not been returned in a `Ready`
   * yet.
   */
  #truncateGathered(index: number): void {
    while ((this.#entries.at(-1)?.index ?? -1) >= index) this.#entries.pop();
  }

  #reject(received: Message, nowMs: number): void {
    if (!this.#throttle.allow(received.index, nowMs)) return;
    // The leader responds to a rejection with an append.
    this.#heartbeats.underWay(nowMs);
    const highest = Math.min(received.index, this.#proof?.upTo ?? received.index);
    // The entry that the leader must resend may precede the base of the local log.
    const isHeld = highest >= this.#terms.base.index;
    const hint = isHeld ? this.#terms.lastIndexWithTermAtMost(highest, received.logTerm) : highest;
    this.#sendWhenTermIsDurable(
      this.#answer(MessageType.AppResp, {
        index: received.index,
        reject: true,
        rejectHint: hint,
        logTerm: this.#terms.termAt(hint) ?? 0,
      }),
    );
  }

  #diverged(index: number): void {
    this.#events.push({ kind: 'diverged', index, commit: this.#commit });
  }

  /**
   * Reported once per index and term, because the leader repeats its heartbeat ten times a second.
   */
  #lostLog(acknowledged: number): void {
    if (acknowledged === this.#lostLogAt) return;
    this.#lostLogAt = acknowledged;
    this.#events.push({ kind: 'lost-log', acknowledged, last: this.#terms.lastIndex });
  }

  #heartbeat(received: Message, nowMs: number): void {
    // The leader relies on entries that were acknowledged before a restart, so it passed the
    // history check then.
    if (this.#proof !== undefined && received.commit > this.#proof.upTo) {
      this.#proof = undefined;
      this.#appendHeld(false, nowMs);
    }
    // A heartbeat commits only what was acknowledged to this leader. If the local log has lost the
    // end of that, its remaining entries may be older than the acknowledged ones, and may never
    // have been committed.
    if (received.commit > this.#terms.lastIndex) this.#lostLog(received.commit);
    else this.#commitTo(received.commit);
    if (this.#answers.isAcknowledging) this.#heartbeats.underWay(nowMs);
    if (!this.#isPromoted && !this.#heartbeats.allow(nowMs, this.#terms.lastIndex)) return;
    // This response waits for an fsync. Any others queued with it would each trigger a copy of the
    // leader's append.
    if (!this.#answers.hardStateIsDurable) this.#heartbeats.underWay(nowMs);
    this.#sendWhenTermIsDurable(
      this.#answer(MessageType.HeartbeatResp, { context: received.context }),
    );
  }

  #snapshot(received: Message): void {
    const snapshot = received.snapshot;
    if (snapshot === undefined) {
      this.#malformed(received, 'MsgSnap without a snapshot');
      return;
    }
    if (!namesMember(snapshot.confState, this.#id)) {
      this.#malformed(received, 'the snapshot does not list this learner as a member');
      return;
    }
    if (snapshot.index <= this.#commit) {
      // Do not acknowledge the local commit index: this leader may have nothing beyond the
      // snapshot.
      this.#answers.acknowledge(snapshot.index);
      // If the snapshot is past the verified entries, the leader has discarded the entries that the
      // check needs.
      if (snapshot.index > (this.#proof?.upTo ?? snapshot.index)) this.#proof = undefined;
    } else if (this.#terms.termAt(snapshot.index) === snapshot.term && this.#proof === undefined) {
      this.#commitTo(snapshot.index);
      this.#answers.acknowledge(this.#commit);
    } else {
      this.#installing = true;
      this.#install = received;
    }
  }

  /**
   * Handles MsgVote as raft.go Step does. A learner can be asked to vote by a candidate that
   * learned of its promotion first.
   */
  #answerVote(received: Message): void {
    const granted = this.#grants(received);
    if (granted && this.#vote !== received.from) {
      this.#vote = received.from;
      this.#hardStateChanged = true;
      this.#answers.hardStateChanged();
    }
    this.#events.push({ kind: 'vote', candidate: received.from, term: received.term, granted });
    this.#sendWhenTermIsDurable(answerToVote(this.#id, received, granted));
  }

  #grants(candidate: Message): boolean {
    const voter = { vote: this.#vote, leader: this.#leader, term: this.#term };
    return canVote(voter, candidate) && isUpToDate(this.#terms, candidate);
  }

  /** A pre-vote changes neither the term nor the vote. */
  #answerPreVote(received: Message, granted: boolean): void {
    this.#sendWhenTermIsDurable(answerToPreVote(this.#id, received, granted, this.#term));
  }

  #commitTo(index: number): void {
    if (index <= this.#commit) return;
    this.#commit = index;
    this.#hardStateChanged = true;
  }

  #answer(type: number, fields: Partial<Message>): Message {
    return raftMessage({ type, to: this.#leader, from: this.#id, term: this.#term, ...fields });
  }

  /** The term and vote must be durable before any other node learns of them. */
  #sendWhenTermIsDurable(answer: Message): void {
    if (this.#answers.hardStateIsDurable) this.#immediate.push(answer);
    else this.#answers.enqueue(answer);
  }

  #ready(): Ready {
    const ready: Ready = {
      hardState: this.#hardStateChanged
        ? { term: this.#term, vote: this.#vote, commit: this.#commit }
        : undefined,
      entries: this.#entries,
      immediate: this.#immediate,
      needsSync: this.#answers.waiting,
      commit: this.#commit,
      install: this.#install,
      events: this.#events,
    };
    this.#hardStateChanged = false;
    this.#entries = [];
    this.#immediate = [];
    this.#events = [];
    this.#install = undefined;
    return ready;
  }
}
