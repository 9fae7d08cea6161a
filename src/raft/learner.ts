import type { LogTerms } from '../base/model/log-terms.ts';
import { message as raftMessage } from '../etcd/wire/raft-message.ts';
import type { Entry, Message } from '../etcd/wire/types.ts';
import { MessageType } from '../etcd/wire/types.ts';
import type { HardState } from '../storage/log/records.ts';
import { HeartbeatThrottle } from './heartbeat-throttle.ts';
import { HistoryCheck } from './history-check.ts';
import { LeaderMatch } from './leader-match.ts';
import { PendingResponses } from './pending-responses.ts';
import { Proposals } from './proposals.ts';
import { RejectThrottle } from './reject-throttle.ts';
import { ReorderBuffer } from './reorder-buffer.ts';
import type { RaftEvent, Ready } from './types.ts';
import { includesMember, validateAppend, validateMessage } from './validate.ts';
import {
  canVote,
  isLeadershipTransfer,
  isUpToDate,
  preVoteResponse,
  voteResponse,
} from './vote.ts';

/*
 * The raft state machine with which etcd-syncer follows the source as a learner. It has no sockets,
 * files or clock: the caller (src/learner/node) does the I/O that each `Ready` asks for.
 *
 * Unlike etcd's follower, it detects a source that was restored from a backup: each new leader must
 * pass a "history check" by resending the end of the local log (history-check.ts). The log's "base"
 * is the position just before its first entry.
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
  readonly #reorderBuffer = new ReorderBuffer();
  readonly #rejectThrottle = new RejectThrottle();
  #heartbeatThrottle = new HeartbeatThrottle();
  #isPromoted = false;
  #terms: LogTerms;
  #term: number;
  #vote: bigint;
  #commit: number;
  #leader = NO_NODE;
  #leaderHeardMs = Number.NEGATIVE_INFINITY;
  /** True from `expectProbe` until the log has matched a leader's. */
  #isProbed = false;
  #installing = false;
  #lostLogAt = NO_INDEX;
  /**
   * The history check that the leader must pass before its entries are accepted, if one is pending.
   */
  #historyCheck: HistoryCheck | undefined;
  #leaderMatch: LeaderMatch;

  readonly #responses = new PendingResponses();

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
    // Without an entry or a vote, the stored term promises nothing. It would hide a recreated
    // source, whose leader has a lower term, and no committed entry would show the difference.
    const isBlank = this.#terms.lastIndex === NO_INDEX && options.hardState.vote === NO_NODE;
    this.#term = isBlank ? 0 : options.hardState.term;
    this.#vote = options.hardState.vote;
    // A stored commit index must not exceed the stored log.
    this.#commit = Math.max(
      this.#terms.base.index,
      Math.min(options.hardState.commit, this.#terms.lastIndex),
    );
    this.#leaderMatch = new LeaderMatch(this.#commit);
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

  /** True if the leader has shown that its history contains the committed local entries. */
  get isLogAtLeader(): boolean {
    return this.#leaderMatch.isProven;
  }

  /**
   * Requires the leader to show that it continues the local history. Call this before each leader's
   * first append.
   *
   * @param tail the end of the local log, starting at the last committed entry that has a request
   *   ID; empty if there is none
   */
  startHistoryCheck(tail: readonly Entry[]): void {
    this.#historyCheck = tail.length === 0 ? undefined : new HistoryCheck(tail);
  }

  /**
   * Processes one received message. Messages for other nodes and unknown messages change nothing.
   */
  step(received: Message, nowMs: number): Ready {
    if (received.to !== this.#id) return this.#ready();
    const problem = validateMessage(received);
    if (problem !== undefined) {
      this.#reportMalformed(received, problem);
    } else if (this.#admitTerm(received, nowMs)) this.#dispatch(received, nowMs);
    return this.#ready();
  }

  /**
   * Advances time. If a buffered append has waited too long for the entries before it, rejects it
   * so that the leader resends them.
   */
  tick(nowMs: number): Ready {
    const overdue = this.#reorderBuffer.nextToReject(nowMs);
    if (overdue !== undefined) this.#reject(overdue, nowMs);
    return this.#ready();
  }

  /** While this is false, `tick` has nothing to do. */
  get hasBufferedAppends(): boolean {
    return this.#reorderBuffer.size > 0;
  }

  /** Records that part of an append has arrived and the rest is in flight. */
  markPartialAppend(nowMs: number): void {
    this.#heartbeatThrottle.markAppendInFlight(nowMs);
    this.#reorderBuffer.markPartialAppend(nowMs);
  }

  /**
   * Called when the stream from a member broke, which loses the appends in flight. The leader
   * resends everything unacknowledged, so the reorder buffer is cleared. Otherwise the resent
   * appends, which 3.7 sends in reverse order, would seem to leave a gap after the buffered ones,
   * and the resulting rejection would make the leader start over.
   */
  appendsLost(from: bigint): void {
    if (from === this.#leader) this.#reorderBuffer.clear();
  }

  /**
   * Records that this node was promoted to voter. The leader now depends on its responses, so
   * heartbeats are no longer throttled.
   */
  markPromoted(): void {
    this.#isPromoted = true;
  }

  /**
   * Records that this node has just been added, so that its leader starts by probing. An append
   * beyond the end of the log is then rejected at once, instead of being buffered.
   */
  expectProbe(): void {
    this.#isProbed = true;
  }

  /** Call just before starting an fsync, and pass the token to `synced` when it completes. */
  syncToken(): number {
    return this.#responses.syncToken();
  }

  /**
   * Reports that everything written before `token` was taken is durable, and returns the responses
   * that were waiting for it. Acknowledgements are merged into one message with the highest index,
   * capped at `durableIndex`.
   */
  synced(token: number, durableIndex: number): Message[] {
    const { messages, acknowledged } = this.#responses.synced(token);
    if (messages.length > 0) this.#heartbeatThrottle.markResponsesSent();
    if (acknowledged !== undefined && this.#leader !== NO_NODE) {
      const index = Math.min(acknowledged, durableIndex);
      this.#heartbeatThrottle.markResponsesSent();
      messages.push(this.#response(MessageType.AppResp, { index }));
    }
    return messages;
  }

  /** Reports that the caller has installed the snapshot. The log is empty after it. */
  snapshotInstalled(terms: LogTerms): Ready {
    this.#installing = false;
    this.#isProbed = false;
    this.#historyCheck = undefined;
    this.#terms = terms.clone();
    this.#commit = Math.max(this.#commit, terms.base.index);
    this.#reorderBuffer.clear();
    this.#hardStateChanged = true;
    this.#responses.acknowledge(terms.base.index);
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
      if (campaign && this.#hasRecentLeader(nowMs) && !isLeadershipTransfer(received)) return false;
      // A pre-vote refers to a term that has not started yet.
      if (type === MessageType.PreVote || type === MessageType.PreVoteResp) return true;
      this.#enterTerm(term);
      return true;
    }
    if (term < this.#term) {
      if (type === MessageType.PreVote) this.#respondToPreVote(received, false);
      else if (!this.#hasRecentLeader(nowMs)) this.#handleStaleLeader(received);
      return false;
    }
    return true;
  }

  /**
   * Handles a leader whose term is older than the last committed local entry, while no other leader
   * is heard from. It may simply not know yet that it was replaced, so the 'behind' event makes the
   * caller send it a ReadIndex. If it responds it has a quorum, which means that the source has
   * lost that entry.
   */
  #handleStaleLeader({ type, from, term, commit, index, entries }: Message): void {
    if (term >= (this.#terms.termAt(this.#commit) ?? 0)) return;
    const context = entries[0]?.data;
    if (type === MessageType.Heartbeat) {
      this.#events.push({
        kind: 'behind',
        leaderIndex: commit,
        commit: this.#commit,
        staleLeader: from,
      });
    } else if (type === MessageType.ReadIndexResp && context !== undefined) {
      // This leader cannot have the last committed local entry, however long its log is. Cap the
      // index below that entry, so that the caller sees the loss.
      this.#events.push({ kind: 'read-index', context, index: Math.min(index, this.#commit - 1) });
    }
  }

  #enterTerm(term: number): void {
    this.#term = term;
    this.#vote = NO_NODE;
    this.#leader = NO_NODE;
    this.#lostLogAt = NO_INDEX;
    this.#leaderMatch = new LeaderMatch(this.#commit);
    this.#reorderBuffer.clear();
    this.#heartbeatThrottle = new HeartbeatThrottle();
    this.#rejectThrottle.reset();
    this.#responses.dropAcknowledgements();
    this.#responses.hardStateChanged();
    this.#hardStateChanged = true;
  }

  #dispatch(received: Message, nowMs: number): void {
    switch (received.type) {
      case MessageType.App:
        this.#follow(received, nowMs);
        this.#handleAppend(received, nowMs);
        return;
      case MessageType.Heartbeat:
        this.#follow(received, nowMs);
        this.#handleHeartbeat(received, nowMs);
        return;
      case MessageType.Snap:
        this.#follow(received, nowMs);
        this.#handleSnapshot(received);
        return;
      case MessageType.Vote:
        this.#handleVote(received);
        return;
      case MessageType.PreVote:
        this.#respondToPreVote(received, this.#shouldGrantVote(received));
        return;
      case MessageType.ReadIndexResp: {
        const context = received.entries[0]?.data;
        if (context !== undefined) {
          this.#heartbeatThrottle.observeLeaderIndex(received.index);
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

  #hasRecentLeader(nowMs: number): boolean {
    return this.#leader !== NO_NODE && nowMs - this.#leaderHeardMs < this.#electionTimeoutMs;
  }

  #handleAppend(received: Message, nowMs: number): void {
    const problem = validateAppend(received);
    if (problem !== undefined) {
      this.#reportMalformed(received, problem);
      return;
    }
    this.#heartbeatThrottle.observeLeaderIndex(received.commit);
    if (this.#installing) return;
    if (
      this.#historyCheck !== undefined &&
      !this.#checkHistory(this.#historyCheck, received, nowMs)
    )
      return;
    if (received.index > this.#terms.lastIndex) {
      if (this.#isProbed) {
        // A probing leader sends nothing that could fill the gap.
        this.#reject(received, nowMs);
        return;
      }
      // Appends can arrive out of order. Buffer this one until the preceding entries arrive.
      this.#reorderBuffer.hold(received, nowMs);
      this.#heartbeatThrottle.markAppendInFlight(nowMs);
      return;
    }
    const before = this.#terms.lastIndex;
    this.#appendOrReject(received, nowMs);
    if (this.#historyCheck === undefined)
      this.#drainReorderBuffer(this.#terms.lastIndex > before, nowMs);
  }

  /** Processes the buffered appends whose preceding entries are now in the log. */
  #drainReorderBuffer(logGrew: boolean, nowMs: number): void {
    let hasProgress = logGrew;
    for (let next = this.#reorderBuffer.takeNext(this.#terms.lastIndex); next !== undefined;) {
      this.#appendOrReject(next, nowMs);
      next = this.#reorderBuffer.takeNext(this.#terms.lastIndex);
      hasProgress = true;
    }
    if (hasProgress) this.#reorderBuffer.markProgress(nowMs);
  }

  /**
   * Returns true if the append may be processed: it neither contradicts a committed entry in the
   * tail of the local log nor skips part of that tail.
   */
  #checkHistory(check: HistoryCheck, received: Message, nowMs: number): boolean {
    const { index: previous } = received;
    // If even the terms differ, there is nothing to compare. The normal rules reject the append.
    if (previous <= this.#terms.lastIndex && !this.#hasEntry(previous, received.logTerm))
      return true;
    const result = check.compare(received);
    if (result.kind === 'earlier') {
      this.#reject(received, nowMs);
      this.#reorderBuffer.hold(received, nowMs);
      return false;
    }
    if (result.kind === 'other') {
      if (result.index <= this.#commit) {
        this.#reportDiverged(result.index);
        return false;
      }
      // The local entry was never committed or applied, so the leader's entry replaces it.
      this.#terms.truncate(result.index - 1);
      this.#responses.dropAcknowledgements();
    }
    if (result.kind === 'other' || check.isDone) this.#historyCheck = undefined;
    return true;
  }

  #appendOrReject(received: Message, nowMs: number): void {
    const { index: prev, entries } = received;
    if (!this.#hasEntry(prev, received.logTerm)) {
      if (prev <= this.#commit) this.#reportDiverged(prev);
      else this.#reject(received, nowMs);
      return;
    }
    const first = entries.findIndex(entry => !this.#hasEntry(entry.index, entry.term));
    const conflict = first < 0 ? undefined : entries[first];
    if (conflict !== undefined) {
      if (conflict.index <= this.#commit) {
        this.#reportDiverged(conflict.index);
        return;
      }
      if (conflict.index <= this.#terms.lastIndex) {
        this.#terms.truncate(conflict.index - 1);
        this.#truncatePending(conflict.index);
      }
      for (let i = first; i < entries.length; i += 1) {
        const entry = entries[i] as Entry;
        this.#terms.push(entry.term);
        this.#entries.push(entry);
      }
    }
    this.#isProbed = false;
    this.#rejectThrottle.reset();
    const last = prev + entries.length;
    this.#commitTo(Math.min(received.commit, last));
    // An append below the local commit index is acknowledged with that index, but only as far as
    // this leader is known to have it. A leader that was restored from a backup has a shorter log,
    // and panics if more is acknowledged.
    // Until the history check has passed, acknowledge only what the leader has sent, because it
    // cannot back up past an acknowledged index.
    const isVerified = this.#historyCheck === undefined;
    const leaderIndex = isVerified ? Math.max(last, Math.min(received.commit, this.#commit)) : last;
    if (leaderIndex < this.#commit)
      this.#events.push({ kind: 'behind', leaderIndex, commit: this.#commit });
    this.#responses.acknowledge(leaderIndex);
  }

  #reportMalformed({ from }: Message, reason: string): void {
    this.#events.push({ kind: 'malformed', from, reason });
  }

  /**
   * True if the local log has this entry. Everything below the base is committed and therefore
   * matches. So does the base itself when its term is unknown (a 3.4 snapshot has none).
   */
  #hasEntry(index: number, term: number): boolean {
    const { base } = this.#terms;
    if (index < base.index || (index === base.index && index > 0 && base.term === 0)) return true;
    return this.#terms.termAt(index) === term;
  }

  /**
   * A later append in the same step may replace entries that have not been returned in a `Ready`
   * yet.
   */
  #truncatePending(index: number): void {
    while ((this.#entries.at(-1)?.index ?? -1) >= index) this.#entries.pop();
  }

  #reject(received: Message, nowMs: number): void {
    if (!this.#rejectThrottle.allow(received.index, nowMs)) return;
    // The leader responds to a rejection with an append.
    this.#heartbeatThrottle.markAppendInFlight(nowMs);
    const highest = Math.min(received.index, this.#historyCheck?.verifiedIndex ?? received.index);
    // The entry that the leader must resend may precede the base of the local log.
    const isInLog = highest >= this.#terms.base.index;
    const hint = isInLog ? this.#terms.lastIndexWithTermAtMost(highest, received.logTerm) : highest;
    this.#sendWhenTermIsDurable(
      this.#response(MessageType.AppResp, {
        index: received.index,
        reject: true,
        rejectHint: hint,
        logTerm: this.#terms.termAt(hint) ?? 0,
      }),
    );
  }

  #reportDiverged(index: number): void {
    this.#events.push({ kind: 'diverged', index, commit: this.#commit });
  }

  /**
   * Reports that the local log has lost entries that were acknowledged to the leader. Does so once
   * per index and term, because the leader repeats its heartbeat ten times a second.
   */
  #reportLostLog(acknowledged: number): void {
    if (acknowledged === this.#lostLogAt) return;
    this.#lostLogAt = acknowledged;
    this.#events.push({ kind: 'lost-log', acknowledged, last: this.#terms.lastIndex });
  }

  #handleHeartbeat(received: Message, nowMs: number): void {
    this.#leaderMatch.observeHeartbeat(received.commit);
    // A heartbeat's commit index never exceeds what was acknowledged to this leader. If it is past
    // the verified entries, they were acknowledged before a restart, so the leader passed the
    // history check then.
    if (this.#historyCheck !== undefined && received.commit > this.#historyCheck.verifiedIndex) {
      this.#historyCheck = undefined;
      this.#drainReorderBuffer(false, nowMs);
    }
    // If the commit index is past the end of the local log, the log has lost acknowledged entries.
    // Commit nothing then: the entries that remain may be older ones that the lost entries had
    // replaced, and may never have been committed.
    if (received.commit > this.#terms.lastIndex) this.#reportLostLog(received.commit);
    else this.#commitTo(received.commit);
    if (this.#responses.hasPendingAcknowledgement)
      this.#heartbeatThrottle.markAppendInFlight(nowMs);
    if (!this.#isPromoted && !this.#heartbeatThrottle.allow(nowMs, this.#terms.lastIndex)) return;
    // This response waits for an fsync. Throttle the next ones, or they would all be sent together
    // and each make the leader resend its append.
    if (!this.#responses.hardStateIsDurable) this.#heartbeatThrottle.markAppendInFlight(nowMs);
    this.#sendWhenTermIsDurable(
      this.#response(MessageType.HeartbeatResp, { context: received.context }),
    );
  }

  #handleSnapshot(received: Message): void {
    const snapshot = received.snapshot;
    if (snapshot === undefined) {
      this.#reportMalformed(received, 'MsgSnap without a snapshot');
      return;
    }
    if (!includesMember(snapshot.confState, this.#id)) {
      this.#reportMalformed(received, 'the snapshot does not list this learner as a member');
      return;
    }
    if (snapshot.index <= this.#commit) {
      // Do not acknowledge the local commit index: this leader may have nothing beyond the
      // snapshot.
      this.#responses.acknowledge(snapshot.index);
      // If the snapshot is past the verified entries, the leader has discarded the entries that the
      // check needs.
      if (snapshot.index > (this.#historyCheck?.verifiedIndex ?? snapshot.index))
        this.#historyCheck = undefined;
    } else if (
      this.#terms.termAt(snapshot.index) === snapshot.term &&
      this.#historyCheck === undefined
    ) {
      this.#commitTo(snapshot.index);
      this.#responses.acknowledge(this.#commit);
    } else {
      this.#installing = true;
      this.#install = received;
    }
  }

  /**
   * Handles MsgVote as raft.go Step does. A learner can be asked to vote by a candidate that
   * learned of its promotion first.
   */
  #handleVote(received: Message): void {
    const granted = this.#shouldGrantVote(received);
    if (granted && this.#vote !== received.from) {
      this.#vote = received.from;
      this.#hardStateChanged = true;
      this.#responses.hardStateChanged();
    }
    this.#events.push({ kind: 'vote', candidate: received.from, term: received.term, granted });
    this.#sendWhenTermIsDurable(voteResponse(this.#id, received, granted));
  }

  #shouldGrantVote(candidate: Message): boolean {
    const voter = { vote: this.#vote, leader: this.#leader, term: this.#term };
    return canVote(voter, candidate) && isUpToDate(this.#terms, candidate);
  }

  /** A pre-vote changes neither the term nor the vote. */
  #respondToPreVote(received: Message, granted: boolean): void {
    this.#sendWhenTermIsDurable(preVoteResponse(this.#id, received, granted, this.#term));
  }

  #commitTo(index: number): void {
    if (index <= this.#commit) return;
    this.#commit = index;
    this.#hardStateChanged = true;
  }

  #response(type: number, fields: Partial<Message>): Message {
    return raftMessage({ type, to: this.#leader, from: this.#id, term: this.#term, ...fields });
  }

  /** The term and vote must be durable before any other node learns of them. */
  #sendWhenTermIsDurable(response: Message): void {
    if (this.#responses.hardStateIsDurable) this.#immediate.push(response);
    else this.#responses.enqueue(response);
  }

  #ready(): Ready {
    const ready: Ready = {
      hardState: this.#hardStateChanged
        ? { term: this.#term, vote: this.#vote, commit: this.#commit }
        : undefined,
      entries: this.#entries,
      immediate: this.#immediate,
      needsSync: this.#responses.needsSync,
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
