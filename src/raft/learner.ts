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
 * The learner as a function of messages and time. Read this file; the seat does what it says. Pure: no socket, file or
 * clock.
 */

const NO_NODE = 0n;
const NO_INDEX = 0;

interface LearnerOptions {
  readonly id: bigint;
  /** The terms of the log's entries; the learner keeps its own copy. */
  readonly terms: LogTerms;
  readonly hardState: HardState;
  /**
   * While a leader was heard within this time, vote requests of other candidates stay unanswered (raft's lease,
   * checkQuorum).
   */
  readonly electionTimeoutMs: number;
}

/**
 * A raft follower that never campaigns: the learner's seat, and a safe follower if somebody promotes
 * it. Pure: it takes messages and time, and returns what to write and send. It never answers
 * before the disk has what the answer promises, and never uses a term that it was not given.
 *
 * Rules: raft.go Step, stepFollower, handleAppendEntries, handleHeartbeat, handleSnapshot (raft v3.6).
 */
export class Learner {
  /** Messages of our own to the leader. */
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
  /** The proof of history that the leader owes before its entries are taken; undefined = none is pending. */
  #proof: HistoryProof | undefined;

  readonly #answers = new DurableAnswers();

  /** Gathered during one step. */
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
    // A commit index from the disk never exceeds what the disk holds.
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
   * Has a leader prove that it goes on with our history: to be called before the first append of each leader.
   *
   * @param held the end of our log, from the last committed entry on that has an ID; empty = there is none
   */
  compare(held: readonly Entry[]): void {
    this.#proof = held.length === 0 ? undefined : new HistoryProof(held);
  }

  /** Takes one message from the wire. Messages that are not ours or not understood change nothing. */
  step(received: Message, nowMs: number): Ready {
    if (received.to !== this.#id) return this.#ready();
    const flaw = messageFlaw(received);
    if (flaw !== undefined) {
      this.#malformed(received, flaw);
    } else if (this.#admitTerm(received, nowMs)) this.#dispatch(received, nowMs);
    return this.#ready();
  }

  /** Lets time pass: the gap before held appends may have stayed open too long. */
  tick(nowMs: number): Ready {
    const stuck = this.#held.toReject(nowMs);
    if (stuck !== undefined) this.#reject(stuck, nowMs);
    return this.#ready();
  }

  /** Part of an append has come; the rest is on its way. */
  arriving(nowMs: number): void {
    this.#heartbeats.underWay(nowMs);
    this.#held.arriving(nowMs);
  }

  /**
   * Appends of a member were lost on their way. The leader sends all again that is not acknowledged, so none is held any more: a new
   * batch in reverse order would be taken for a gap behind the old one, and its rejection would have the leader begin once more.
   */
  appendsLost(from: bigint): void {
    if (from === this.#leader) this.#held.clear();
  }

  /** Somebody has made us a voter: from now on the leader waits for each of our answers. */
  promoted(): void {
    this.#isPromoted = true;
  }

  /** Call right before an fsync starts; hand the token to `synced` when it is done. */
  syncToken(): number {
    return this.#answers.syncToken();
  }

  /**
   * Everything written before `token` was taken is durable. Returns the answers that waited for it;
   * acknowledgements are one message with the highest index, never above `durableIndex`.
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

  /** The shell has installed the snapshot: the log is empty behind it. */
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

  /** The snapshot could not be taken; the leader is told nothing and tries again. */
  snapshotFailed(): void {
    this.#installing = false;
  }

  /** Rules on terms (raft.go Step). False when the message goes no further. */
  #admitTerm(received: Message, nowMs: number): boolean {
    const { type, term } = received;
    if (term === 0) return type === MessageType.ReadIndexResp;
    const campaign = type === MessageType.Vote || type === MessageType.PreVote;
    if (term > this.#term) {
      if (campaign && this.#leaderIsFresh(nowMs) && !isTransfer(received)) return false;
      // A pre-vote asks about a term that does not exist yet.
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
   * Handles a leader whose term is before that of our last committed entry, while no other is heard. It may not know yet
   * that it was replaced; but if it answers a ReadIndex it has a quorum, so the source has lost that entry.
   */
  #outdated({ type, from, term, commit, index, entries }: Message): void {
    if (term >= (this.#terms.termAt(this.#commit) ?? 0)) return;
    const context = entries[0]?.data;
    if (type === MessageType.Heartbeat) {
      this.#events.push({ kind: 'behind', shown: commit, commit: this.#commit, outdated: from });
    } else if (type === MessageType.ReadIndexResp && context !== undefined) {
      // Entries that this leader has written in place of our last committed one do not count.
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
      // Appends can arrive out of order: keep this one until the entries before it are here.
      this.#held.hold(received, nowMs);
      this.#heartbeats.underWay(nowMs);
      return;
    }
    const before = this.#terms.lastIndex;
    this.#appendOrReject(received, nowMs);
    if (this.#proof === undefined) this.#appendHeld(this.#terms.lastIndex > before, nowMs);
  }

  /** Takes those held appends whose gap is closed. */
  #appendHeld(hasMore: boolean, nowMs: number): void {
    let hasProgress = hasMore;
    for (let next = this.#held.takeNext(this.#terms.lastIndex); next !== undefined; ) {
      this.#appendOrReject(next, nowMs);
      next = this.#held.takeNext(this.#terms.lastIndex);
      hasProgress = true;
    }
    if (hasProgress) this.#held.progressed(nowMs);
  }

  /** True when the append may be processed: as far as it reaches, it does not contradict or skip the end of our log. */
  #isProven(proof: HistoryProof, received: Message, nowMs: number): boolean {
    const { index: previous } = received;
    // If even the terms differ there is nothing to compare: the ordinary rules refuse the append.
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
      // Our entry was never committed or applied: the leader's takes its place.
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
    // An append that lies before our commit index is answered with that index, as far as this leader has shown to
    // have it: one that was put back to a backup ends there, and panics when it is told of more.
    // A leader that has not proven its history is told of no more than it has shown: it could not go back before that.
    const isProven = this.#proof === undefined;
    const shown = isProven ? Math.max(last, Math.min(received.commit, this.#commit)) : last;
    if (shown < this.#commit) this.#events.push({ kind: 'behind', shown, commit: this.#commit });
    this.#answers.acknowledge(shown);
  }

  #malformed({ from }: Message, reason: string): void {
    this.#events.push({ kind: 'malformed', from, reason });
  }

  /**
   * True when our log has the entry. Below the base everything is committed, and so equal; the base itself is committed
   * even where its term is not known (a 3.4 database has none).
   */
  #isOurs(index: number, term: number): boolean {
    const { base } = this.#terms;
    if (index < base.index || (index === base.index && index > 0 && base.term === 0)) return true;
    return this.#terms.termAt(index) === term;
  }

  /** Entries gathered in this very step may be replaced by a later message of it. */
  #truncateGathered(index: number): void {
    while ((this.#entries.at(-1)?.index ?? -1) >= index) this.#entries.pop();
  }

  #reject(received: Message, nowMs: number): void {
    if (!this.#throttle.allow(received.index, nowMs)) return;
    // The leader answers by an append.
    this.#heartbeats.underWay(nowMs);
    const highest = Math.min(received.index, this.#proof?.upTo ?? received.index);
    // The entry that a leader has to show may lie before the base of our log.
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

  /** Reported once for each index and term: the leader repeats it ten times a second. */
  #lostLog(acknowledged: number): void {
    if (acknowledged === this.#lostLogAt) return;
    this.#lostLogAt = acknowledged;
    this.#events.push({ kind: 'lost-log', acknowledged, last: this.#terms.lastIndex });
  }

  #heartbeat(received: Message, nowMs: number): void {
    // The leader counts on entries that we acknowledged before our restart, so it had proven its history then.
    if (this.#proof !== undefined && received.commit > this.#proof.upTo) {
      this.#proof = undefined;
      this.#appendHeld(false, nowMs);
    }
    // A heartbeat commits only what we have acknowledged to this leader. If our log has lost the end of that, the
    // remaining entries may be older than the acknowledged ones, and may never have been committed.
    if (received.commit > this.#terms.lastIndex) this.#lostLog(received.commit);
    else this.#commitTo(received.commit);
    if (this.#answers.isAcknowledging) this.#heartbeats.underWay(nowMs);
    if (!this.#isPromoted && !this.#heartbeats.allow(nowMs, this.#terms.lastIndex)) return;
    // This answer waits for the disk: more answers queued with it would each bring a copy of the leader's append.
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
      this.#malformed(received, 'a snapshot of a cluster that we are no member of');
      return;
    }
    if (snapshot.index <= this.#commit) {
      // Do not acknowledge our commit index: this leader may have no more than the snapshot.
      this.#answers.acknowledge(snapshot.index);
      // A leader whose snapshot lies past the compared entries no longer has those that it would have to show.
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
   * Grants as raft.go Step does for MsgVote; a learner may be asked by a candidate that knows of its promotion first.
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

  /** Answers a pre-vote, which changes neither our term nor our vote. */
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

  /** Term and vote must survive a crash before anybody hears of them. */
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
