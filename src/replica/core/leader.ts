import { EMPTY_BYTES } from '../../base/model/bytes.ts';
import type { Position } from '../../base/model/position.ts';
import type { Permit } from '../../clusters/overwrite/gate.ts';
import { message as raftMessage } from '../../etcd/wire/raft-message.ts';
import { EntryType, type Message, MessageType } from '../../etcd/wire/types.ts';
import { Candidate } from './candidate.ts';
import { type EndReason, PROMOTED } from './end-reason.ts';
import { Followers } from './followers.ts';
import type { Indexes } from './index-gap.ts';
import { InjectionQueue, withinLimits } from './injections.ts';
import { LogMap } from './log-map.ts';
import { PendingReads } from './pending-reads.ts';
import type { Progress } from './progress.ts';
import {
  type KeptWatches,
  type PendingSkip,
  PromotionState,
  type SkipProgress,
} from './promotion-state.ts';
import { afterReset } from './skip-revisions.ts';
import { lastTermOf, leadershipOf } from './terms.ts';
import type {
  Batch,
  LeaderEvent,
  LeaderOptions,
  LeaderReady,
  LeaderRecord,
  MemberView,
  SourceRange,
} from './types.ts';

/**
 * etcd's default heartbeat interval. A member starts an election after ten intervals without a
 * heartbeat.
 */
export const HEARTBEAT_MS = 100;
/** A tick that follows a late one comes a little early, and must still send its heartbeats. */
const TICK_JITTER_MS = 40;

/**
 * The raft leader of the standby, which replicates the source's log to the real members (the
 * standby's etcd servers). It leads as a virtual member: one that is in the member list, but is
 * played by etcd-syncer. It is a pure state machine, and `StandbyNode` performs its I/O.
 *
 * The real members run ordinary raft, except that their leader has no vote and stores no log. The
 * standby's log consists of source entries, read from the local copy of the source's log, and
 * injected entries, which etcd-syncer adds. The log map says which index holds which, in one span
 * per term. It is persisted with the term in the leader's record. Raft's guarantee holds: a leader
 * that lacks a committed entry is not elected.
 *
 * 1. Entries are sent only in terms of an election won with a majority of the real members, and
 *    only after the record of those terms is on disk.
 * 2. A term and an index identify one entry and all its predecessors, whichever process sent it
 *    (terms.ts, log-map.ts).
 * 3. An entry is committed once a majority has it on disk. The commit index sent to a member never
 *    exceeds what that member has acknowledged since it last connected (followers.ts).
 * 4. If the leader cannot continue the members' log, it does not guess. It reseeds all members: it
 *    sends them a snapshot at an index beyond the end of their logs.
 */
export class Leader {
  readonly #options: LeaderOptions;
  readonly #followers: Followers;
  readonly #candidate: Candidate;
  #isLeading = false;
  /** The term of the campaign and, once elected, of the newest entry. */
  #term: number;
  #logMap: LogMap | undefined;
  /** The last source entry that is both committed and stored locally. */
  #sourceIndex = 0;
  /** The last source entry that has been mapped to a standby index. */
  #lastMapped = 0;
  /** The highest standby index that this process has assigned. */
  #highestIndex = 0;
  #leadershipStart = Number.POSITIVE_INFINITY;
  readonly #injected = new InjectionQueue();
  /** The leadership that has used up its terms, during the election that follows it. */
  #renewed: number | undefined;
  readonly #promotion: PromotionState;
  /** True once `addLast` has been called. */
  #isLeaving = false;
  readonly #reads = new PendingReads();
  /** Set while a record is being written. Applies the record once it is on disk. */
  #onRecorded: (() => void) | undefined;
  #heartbeatMs = Number.NEGATIVE_INFINITY;

  /** The output of the current step, which `#ready` returns. */
  #record: LeaderRecord | undefined;
  #messages: Message[] = [];
  #events: LeaderEvent[] = [];

  constructor(options: LeaderOptions) {
    const { id, members, record } = options;
    this.#options = options;
    this.#term = record?.term ?? 0;
    this.#logMap = record?.places && new LogMap(record.places);
    this.#promotion = new PromotionState(record);
    this.#lastMapped = record?.ended ?? 0;
    this.#candidate = new Candidate(members.length, this.#logMap !== undefined, options.claim);
    this.#followers = new Followers({
      id,
      members,
      log: () => ({
        logMap: this.#logMap,
        lastIndex: this.lastIndex,
        term: this.term,
        leadershipStart: this.#leadershipStart,
      }),
      send: message => void this.#messages.push(message),
      onUnknownHistory: member => this.#discardLog(member),
    });
    this.#followers.setMembers(members, options.nonVoters ?? []);
  }

  get isLeading(): boolean {
    return this.#isLeading;
  }

  /**
   * True during the election that follows a leadership without further terms. It does not wait for
   * the members' election timeout, and their requests are kept.
   */
  get isRenewing(): boolean {
    return this.#renewed !== undefined;
  }

  /** True if `add` has an effect: the election is won and the log has been started. */
  get acceptsEntries(): boolean {
    return (this.#isLeading || this.isRenewing) && this.#logMap !== undefined;
  }

  /** True if a client's request may be passed to `add`. */
  get hasRoom(): boolean {
    const logMap = this.acceptsEntries ? this.#logMap : undefined;
    return logMap !== undefined && this.#injected.hasRoom(logMap, this.commit);
  }

  /** undefined unless source entries are being replicated. */
  get indexes(): Indexes | undefined {
    if (!this.acceptsEntries || this.hasEndedReplication || this.commit < this.#leadershipStart)
      return undefined;
    return { source: this.#lastMapped, standby: this.lastIndex };
  }

  /** The term that outgoing messages carry. */
  get term(): number {
    return this.#isLeading ? lastTermOf(this.#term) : this.#term;
  }

  /** The last index of the standby's log. */
  get lastIndex(): number {
    return this.#logMap?.end(this.#lastMapped) ?? 0;
  }

  get lastPosition(): Position {
    return { index: this.lastIndex, term: this.#logMap?.termAt(this.lastIndex) ?? this.#term };
  }

  /** The standby's commit index. */
  get commit(): number {
    return this.#followers.commit;
  }

  /**
   * The last source entry that a majority has applied or is about to apply; 0 while the majority
   * waits for a snapshot.
   */
  get confirmed(): number {
    const isSeeded = this.commit >= (this.#logMap?.base.index ?? 0);
    return isSeeded && !this.#followers.isWaitingForSnapshots ? this.trimmableIndex : 0;
  }

  /**
   * The last source entry that a majority no longer needs from the local log, because it has the
   * entry or gets it in a snapshot.
   */
  get trimmableIndex(): number {
    return this.sourceAt(this.commit);
  }

  /** See `Candidate.surpassedIndex`. */
  get surpassedIndex(): number {
    return this.#candidate.surpassedIndex;
  }

  /** Returns the last source entry at or before a standby index; 0 if there is no log. */
  sourceAt(index: number): number {
    return this.#logMap?.sourceAt(index) ?? 0;
  }

  /** Returns the source index whose data a member has at this position, if that is certain. */
  sourceOf(position: Position): number | undefined {
    return this.hasEndedReplication ? undefined : this.#logMap?.sourceOf(position);
  }

  get members(): readonly MemberView[] {
    return this.#followers.all;
  }

  get voters(): readonly MemberView[] {
    return this.#followers.voters;
  }

  /** True if a majority of the voters is connected. */
  get hasQuorum(): boolean {
    return this.#followers.hasQuorum;
  }

  /** The index of the last membership change in the log; 0 if it has none. */
  get lastChangeIndex(): number {
    return this.#logMap?.lastChangeIndex ?? 0;
  }

  /** See `LogMap.changes`. */
  get changes(): LogMap['changes'] {
    return this.#logMap?.changes ?? [];
  }

  /** Returns the index of an entry that was passed to `add`; undefined until it is in the log. */
  indexOf(data: Uint8Array): number | undefined {
    return this.#logMap?.indexOf(data);
  }

  isFollowing(id: bigint): boolean {
    return this.#isLeading && this.#followers.get(id)?.state === 'following';
  }

  /**
   * True once a promotion has ended replication for good: no further source entry enters the
   * standby's log. The leader keeps leading until it has transferred leadership.
   */
  get hasEndedReplication(): boolean {
    return this.#promotion.ended !== undefined;
  }

  /** The last source entry that the standby receives; undefined until replication has ended. */
  get endedAt(): number | undefined {
    return this.#promotion.ended;
  }

  /** See `PromotionRecord`. */
  get endReason(): EndReason | undefined {
    return this.#promotion.endReason;
  }

  get skip(): SkipProgress {
    return this.#promotion;
  }

  /**
   * True if the log starts with a snapshot of the standby itself, which lagging members need
   * instead of one of the source.
   */
  get beginsWithReset(): boolean {
    const { resetIndex } = this.#promotion;
    return resetIndex !== undefined && resetIndex === this.#logMap?.base.index;
  }

  /** True if a majority has the whole log and no injected entry is waiting to be appended. */
  get isMajorityCaughtUp(): boolean {
    const isIdle = this.#onRecorded === undefined && this.#injected.first === undefined;
    return this.#isLeading && isIdle && this.commit === this.lastIndex;
  }

  /** True if all connected members have the whole log and form a majority. */
  get areAllCaughtUp(): boolean {
    const { doAllFollow, minMatch } = this.#followers;
    return doAllFollow && minMatch === this.lastIndex && this.isMajorityCaughtUp;
  }

  /**
   * The source index that the local log must reach to derive the standby's log; undefined if there
   * is no log map.
   */
  get requiredSourceIndex(): number | undefined {
    return this.#logMap?.requiredSourceIndex;
  }

  /** True if the caller must query the source's commit index and pass it to `setSourceCommit`. */
  get needsSourceCommit(): boolean {
    return this.#candidate.needsSourceCommit;
  }

  /** True if the caller must obtain a snapshot of the source and call `startLog`. */
  get needsBaseSnapshot(): boolean {
    if (!this.#isLeading || this.#logMap !== undefined || this.#onRecorded !== undefined)
      return false;
    return this.#followers.areLastIndexesKnown;
  }

  /** The last source entry that every connected member has; 0 if any of them is not following. */
  get confirmedByAll(): number {
    return this.#followers.doAllFollow ? this.sourceAt(this.#followers.minMatch) : 0;
  }

  /**
   * Call this once a membership change is committed, and before the next one is added. Successive
   * sets of voters then differ by one member, so that their majorities overlap.
   */
  setMembers(voters: readonly bigint[], nonVoters: readonly bigint[]): LeaderReady {
    this.#followers.setMembers(voters, nonVoters);
    this.#candidate.election.resize(voters.length);
    if (this.#isLeading) this.#followers.maybeCommit();
    return this.#ready();
  }

  /** Call this when a member has opened both of its streams. */
  connected(id: bigint): LeaderReady {
    const member = this.#followers.get(id);
    if (this.#isLeading && member !== undefined) this.#followers.greet(member);
    else member?.reset('greeting');
    this.#candidate.election.hurry();
    return this.#ready();
  }

  disconnected(id: bigint): void {
    this.#followers.get(id)?.reset('away');
    this.#candidate.election.forgetMember(id);
  }

  /** Call this when source entries up to `index` are committed and stored locally. */
  committed(index: number): LeaderReady {
    this.#sourceIndex = Math.max(this.#sourceIndex, index);
    this.#mapCommitted();
    return this.#ready();
  }

  /**
   * Reports the source's commit index, queried after `needsSourceCommit` became true. No previous
   * leader can have sent entries beyond it.
   */
  setSourceCommit(index: number): void {
    this.#candidate.setSourceCommit(index);
  }

  /** See `Candidate.isLogStuck`. */
  setLogStuck(isStuck: boolean): void {
    this.#candidate.isLogStuck = isStuck;
  }

  /** Call this before the first source entry after the claim is passed to `committed`. */
  endClaim(): void {
    this.#candidate.endClaim();
  }

  /** Returns the standby position of a source entry; undefined if it is not in the log. */
  positionOf(source: number): Position | undefined {
    return this.isMapped(source) ? this.#logMap?.positionOf(source) : undefined;
  }

  /**
   * Injects entries that are not from the source at the end of the standby's log. Does nothing
   * unless `acceptsEntries` is true.
   */
  add(data: readonly Uint8Array[], type: number = EntryType.Normal): LeaderReady {
    if (this.acceptsEntries) this.#injected.push(data.map(each => ({ type, data: each })));
    this.#requestNextRecord();
    return this.#ready();
  }

  /**
   * Like `committed(last)`, but replaces the entries in the range by a single empty one, unless a
   * member may have them already. The caller guarantees that they have no effect.
   */
  omit(replaces: SourceRange): LeaderReady {
    const isNew = replaces.first > Math.max(this.#sourceIndex, this.#lastMapped);
    if (isNew && this.indexes !== undefined && this.#injected.first?.replaces === undefined)
      this.#injected.push([{ type: EntryType.Normal, data: EMPTY_BYTES, replaces }]);
    this.#sourceIndex = Math.max(this.#sourceIndex, replaces.last);
    this.#mapCommitted();
    this.#requestNextRecord();
    return this.#ready();
  }

  /**
   * Ends replication after the entries that are mapped so far. This cannot be undone once the
   * record is on disk.
   *
   * @param revisionsToSkip how many revisions to skip afterwards with `addRevisionSkips`
   */
  endReplication(
    revisionsToSkip = 0,
    kept: KeptWatches = 'none',
    endReason: EndReason = PROMOTED,
    jump = 0,
  ): LeaderReady {
    this.#promotion.requestEnd(revisionsToSkip, kept, endReason, jump);
    this.#requestNextRecord();
    return this.#ready();
  }

  /**
   * Injects one round of the entries that skip revisions. After a crash before they are on disk, the
   * next process injects them again.
   */
  addRevisionSkips(data: readonly Uint8Array[], remainingSkip: PendingSkip): LeaderReady {
    const type = EntryType.Normal;
    if (this.#isLeading && this.#promotion.owed > 0) {
      this.#injected.push(data.map(each => ({ type, data: each, remainingSkip })));
    }
    this.#requestNextRecord();
    return this.#ready();
  }

  /**
   * Decides whether the log restarts with a snapshot of the standby itself, which cancels the
   * members' watches. If so, the caller guarantees that the snapshot is on disk and that no later
   * entry changes data.
   *
   * @param minJump the snapshot skips at least this many revisions
   */
  decideReset(hasSnapshot: boolean, minJump = 0): LeaderReady {
    if (hasSnapshot) this.#promotion.requestReset(minJump);
    else this.#promotion.isResetDue = false;
    this.#requestNextRecord();
    return this.#ready();
  }

  /**
   * Injects a promotion's last entry, once the other virtual members are removed. When a majority
   * has it, this leader gives way to any member that campaigns.
   */
  addLast(data: Uint8Array): LeaderReady {
    this.#isLeaving = true;
    return this.add([data]);
  }

  /** Starts a new standby log after a snapshot of the source at index `source`. */
  startLog(_: Permit<'seeding'>, source: number): LeaderReady {
    if (this.needsBaseSnapshot) {
      const lastIndexes = this.#followers.all.map(({ lastIndex = 0, committed }) =>
        Math.max(lastIndex, committed),
      );
      // The base must be above the source's index: a simple token contains a raft index of the
      // source, and a member waits for that index before it serves the request.
      const base = {
        index: Math.max(source, this.#highestIndex, ...lastIndexes) + 1,
        term: this.#term + 1,
      };
      this.#replaceLog(LogMap.afterSnapshot(base, source), base.index, source);
    }
    return this.#ready();
  }

  /**
   * True if source entry `source` has been mapped to a standby index, which `beginInstall`
   * requires.
   */
  isMapped(source: number): boolean {
    return source <= this.#lastMapped;
  }

  /** See `Followers.mustAwaitCommit`. */
  mustAwaitCommit(id: bigint, source: number): boolean {
    return this.#followers.mustAwaitCommit(id, this.positionOf(source)?.index ?? 0);
  }

  /**
   * Call this before sending a member a snapshot of the source at index `source`. Returns the
   * snapshot's position in the standby's log, or undefined if it cannot be used: for example, the
   * member has committed more, or the log starts after it.
   */
  beginInstall(id: bigint, source: number): Position | undefined {
    const position = this.positionOf(source);
    return position && this.#followers.beginInstall(id, position.index) ? position : undefined;
  }

  /** Call this when a snapshot transfer has ended, successfully or not. */
  finishInstall(id: bigint): LeaderReady {
    const member = this.#followers.get(id);
    if (member?.state === 'installing') this.#followers.greet(member);
    return this.#ready();
  }

  /**
   * Returns the next entries to send to a member. The caller reads as many as fit in a message,
   * then calls `prepareAppend`.
   */
  next(id: bigint): Batch | undefined {
    return this.#isLeading ? this.#followers.nextBatch(id) : undefined;
  }

  /**
   * Returns the MsgApp for the first `count` entries of a batch, which the caller must send
   * immediately; undefined if the batch is stale.
   */
  prepareAppend(id: bigint, batch: Batch, count: number, bytes: number): Message | undefined {
    return this.#isLeading ? this.#followers.prepareAppend(id, batch, count, bytes) : undefined;
  }

  /** Call this when the local log no longer has the entries that a member needs. */
  markBehind(id: bigint): void {
    const member = this.#followers.get(id);
    if (member?.state === 'following') member.state = 'behind';
  }

  /**
   * Queues the response to a ReadIndex request. It is sent once source entry `source` has been
   * mapped.
   */
  answerRead(member: bigint, context: Uint8Array, source: number): LeaderReady {
    if (this.#isLeading || this.isRenewing) this.#reads.add({ member, context, source });
    return this.#ready();
  }

  /** Call this when the record from a `LeaderReady` is on disk. */
  recorded(): LeaderReady {
    const apply = this.#onRecorded;
    this.#onRecorded = undefined;
    apply?.();
    this.#mapCommitted();
    this.#requestNextRecord();
    return this.#ready();
  }

  /**
   * @param withholdHeartbeats true while the source is lost, so that the members lose their leader
   *   as the source's followers would
   */
  tick(nowMs: number, withholdHeartbeats = false): LeaderReady {
    if (!this.#isLeading) this.#campaign(nowMs);
    else if (nowMs - this.#heartbeatMs >= HEARTBEAT_MS - TICK_JITTER_MS) {
      this.#heartbeatMs = nowMs;
      this.#followers.tick(nowMs, withholdHeartbeats);
    }
    return this.#ready();
  }

  step(received: Message): LeaderReady {
    const member = this.#followers.get(received.from);
    const isForLeader = received.to === this.#options.id && member !== undefined;
    // Only voters take part in an election.
    const isHeard = isForLeader && (member.isVoter || this.#isLeading);
    if (isHeard && member.state !== 'away' && this.#admitTerm(received)) {
      if (received.type === MessageType.VoteResp) this.#handleVote(received);
      else if (this.#isLeading || this.isRenewing) this.#dispatch(member, received);
    }
    return this.#ready();
  }

  /**
   * Processes a message's term. Returns false if the message belongs to another leadership or needs
   * no further handling.
   */
  #admitTerm({ type, from, term }: Message): boolean {
    // A PreVote carries a term that the member has not entered yet. It is ignored, so the member
    // gets no vote.
    if (type === MessageType.PreVote) return false;
    if (!this.#isLeading) this.#candidate.election.recordTerm(from, term);
    // A renewal must not depose a leader that has been elected meanwhile.
    if (leadershipOf(term) > (this.#renewed ?? Number.POSITIVE_INFINITY) && term !== this.#term)
      this.#stepDown(term);
    if (type === MessageType.PreVoteResp) return false;
    if (this.#isLeading && term > this.term) {
      // Members that lack or forgot the removals may not be elected, so this leader must try again.
      if (this.#isLeaving && this.isMajorityCaughtUp) this.#relinquish();
      else this.#stepDown(term);
      return false;
    }
    return term === 0 || leadershipOf(term) === leadershipOf(this.#term);
  }

  #dispatch(member: Progress, received: Message): void {
    const { type, from, entries } = received;
    if (type === MessageType.AppResp || type === MessageType.HeartbeatResp) {
      if (this.#isLeading) this.#followers.handleResponse(member, received);
    } else if (type === MessageType.ReadIndex) {
      const context = Uint8Array.from(entries[0]?.data ?? EMPTY_BYTES);
      this.#events.push({ kind: 'read-index', member: from, context });
    } else if (type === MessageType.Prop) {
      this.#events.push({ kind: 'proposal', member: from, entries });
    }
  }

  // --- elections

  #campaign(nowMs: number): void {
    const { election, hasWithdrawn } = this.#candidate;
    if (hasWithdrawn) return;
    const connected = this.voters.filter(({ state }) => state !== 'away').map(({ id }) => id);
    const log = this.#logMap && { index: this.lastIndex, logTerm: this.#logMap.lastTerm };
    const isForced = this.isRenewing || this.#options.holdsTakeover?.() === true;
    for (const [to, request] of this.#candidate.dueRequests(nowMs, connected, log, isForced)) {
      const from = this.#options.id;
      this.#messages.push(raftMessage({ from, to, term: this.#term, ...request }));
    }
    if (this.#onRecorded !== undefined) return;
    if (election.isRunning) {
      const verdict = election.checkProgress(nowMs);
      if (verdict === 'outdated') election.end();
      else if (verdict === 'ignored') this.#events.push({ kind: 'led-elsewhere' });
      // The member that would decide may be lost. But a failover that gave up would omit steps.
      else if (verdict === 'split' && !this.#promotion.hasStepsLeft) this.#handleRefusal();
    } else if (election.knowsTerms && this.#hasSourceEntries) {
      if (this.#candidate.isBackingOff(nowMs, this.#options.random)) return;
      const term = election.nextTerm(this.#term, this.#options.random());
      this.#requestRecord(term, this.#logMap, () => {
        this.#term = term;
        // A real member that is elected next must get a term above all of this leadership's.
        const hasRivals = this.#candidate.isClaiming || this.hasEndedReplication;
        const sourceIndex = this.hasEndedReplication ? undefined : this.#sourceIndex;
        this.#candidate.begin(hasRivals ? lastTermOf(term) : term, nowMs, sourceIndex);
      });
    }
  }

  /** After replication has ended, the log is complete by definition. */
  get #hasSourceEntries(): boolean {
    const required = this.requiredSourceIndex ?? 0;
    return (
      this.hasEndedReplication || this.#candidate.hasSourceEntries(this.#sourceIndex, required)
    );
  }

  #handleVote(vote: Message): void {
    const candidate = this.#candidate;
    const outcome = candidate.recordVote(vote);
    if (outcome === 'refused') this.#handleRefusal();
    if (outcome !== 'won') return;
    if (!this.isRenewing || candidate.mustReplaceLog) this.#injected.clear();
    this.#renewed = undefined;
    this.#isLeading = true;
    this.#leadershipStart = Number.POSITIVE_INFINITY;
    candidate.election.end();
    this.#events.push({ kind: 'leading', term: this.#term });
    if (candidate.mustReplaceLog) this.#logMap = undefined;
    else this.#injected.push(candidate.firstEntries);
    this.#followers.greetAll();
    this.#requestNextRecord();
  }

  #handleRefusal(): void {
    const candidate = this.#candidate;
    if (candidate.concedeIfEarly() || this.#yieldToMembers() || candidate.mustReplaceLog) return;
    this.#events.push({ kind: 'unknown-history', member: undefined });
    candidate.mustReplaceLog = true;
  }

  /**
   * Call this when members have entries that the leader lacks. Gives up and returns true if those
   * may be writes from the members' own clients: after a promotion, or during a claim.
   */
  #yieldToMembers(): boolean {
    if (this.hasEndedReplication) this.#relinquish();
    else if (this.#candidate.isClaiming) {
      this.#isLeading = false;
      this.#candidate.withdraw();
      this.#events.push({ kind: 'claim-refused' });
    } else return false;
    return true;
  }

  /**
   * Stops leading for good. The members may hold writes from their own clients, which must never be
   * overwritten.
   */
  #relinquish(): void {
    this.#renewed = undefined;
    this.#isLeading = false;
    this.#injected.clear();
    this.#events.push({ kind: 'given-away' });
  }

  #stepDown(term: number): void {
    this.#renewed = undefined;
    this.#isLeading = false;
    this.#candidate.forgetSourceCommit();
    this.#injected.clear();
    this.#reads.clear();
    this.#events.push({ kind: 'stepped-down', term });
  }

  // --- the log

  #requestRecord(
    term: number,
    logMap: LogMap | undefined,
    apply: () => void,
    ended?: number,
  ): void {
    this.#record = { term, places: logMap?.record, ...this.#promotion.record(ended) };
    this.#onRecorded = apply;
  }

  /** Requests the next pending record. Only one record is written at a time. */
  #requestNextRecord(): void {
    const logMap = this.#logMap;
    if (logMap === undefined || this.#onRecorded !== undefined) return;
    if (!this.#promotion.wantsEnd || this.hasEndedReplication) {
      if (!this.#isLeading) return;
      if (this.#promotion.wantsReset) this.#reset();
      else this.#appendInjected(logMap);
      return;
    }
    const ended = this.#lastMapped;
    const apply = (): void => {
      this.#promotion.ended = ended;
    };
    this.#requestRecord(Math.max(this.#term, logMap.lastTerm), logMap, apply, ended);
  }

  /**
   * Maps newly committed source entries to standby indexes. Waits while a record is being written,
   * because its injected entries come first.
   */
  #mapCommitted(): void {
    if (this.#onRecorded !== undefined || this.hasEndedReplication) return;
    const mayOmit = this.#isLeading && !this.#promotion.wantsEnd;
    const omitted = mayOmit ? this.#injected.first?.replaces : undefined;
    this.#lastMapped = Math.max(this.#lastMapped, omitted ? omitted.first - 1 : this.#sourceIndex);
    this.#highestIndex = Math.max(this.#highestIndex, this.lastIndex);
  }

  /** Returns the term of the next span, or ends a leadership that has used up its terms. */
  #nextTerm(): number | undefined {
    const isFirst = leadershipOf(this.#logMap?.lastTerm ?? 0) !== leadershipOf(this.#term);
    const term = isFirst ? this.#term : this.#term + 1;
    if (leadershipOf(term) === leadershipOf(this.#term)) return term;
    this.#isLeading = false;
    this.#renewed = leadershipOf(this.#term);
    this.#candidate.forgetSourceCommit();
    return undefined;
  }

  /**
   * Restarts the log beyond its last index. No member can reach the new base by appends, so each
   * must install the snapshot.
   */
  #reset(): void {
    const term = this.#nextTerm();
    if (term === undefined) return;
    const base = { index: afterReset(this.lastIndex, this.#promotion.jump), term };
    this.#promotion.markReset(base.index);
    this.#replaceLog(
      LogMap.afterSnapshot(base, this.#lastMapped),
      base.index,
      this.#lastMapped,
      () => this.#followers.greetAll(),
    );
  }

  #appendInjected(logMap: LogMap): void {
    const next = this.#injected.first;
    if (next === undefined) return;
    const term = this.#nextTerm();
    if (term === undefined) return;
    const batch = this.#injected.takeBatch();
    const remainingSkip = batch.find(each => each.remainingSkip)?.remainingSkip;
    if (remainingSkip !== undefined) this.#promotion.markSkipped(remainingSkip);
    const data = batch.map(each => each.data);
    const span = logMap.next(term, data, this.#lastMapped, next.type);
    const source = next.replaces?.first === span.source + 1 ? next.replaces.last : span.source;
    const extended = logMap.with({ ...span, source });
    const { doAllFollow, minMatch } = this.#followers;
    const kept = withinLimits(
      extended,
      this.commit,
      minMatch,
      !doAllFollow || this.hasEndedReplication,
    );
    this.#replaceLog(kept, Math.min(this.#leadershipStart, span.first), source);
  }

  #replaceLog(
    logMap: LogMap,
    leadershipStart: number,
    source: number,
    onLeading?: () => void,
  ): void {
    const { lastTerm: term } = logMap;
    this.#requestRecord(term, logMap, () => {
      // Another process may be the leader by now. The record is still valid, because none of its
      // new entries has been sent.
      this.#logMap = logMap;
      this.#candidate.mustReplaceLog = false;
      if (!this.#isLeading || leadershipOf(this.#term) !== leadershipOf(term)) return;
      this.#term = Math.max(this.#term, term);
      this.#leadershipStart = leadershipStart;
      this.#lastMapped = Math.max(this.#lastMapped, source);
      this.#mapCommitted();
      this.#followers.onLogStarted();
      for (const { id, next } of this.members) if (next <= logMap.base.index) this.markBehind(id);
      onLeading?.();
      this.#requestNextRecord();
    });
  }

  /** Discards the log, so that all members are reseeded. */
  #discardLog(member: bigint): void {
    if (this.#yieldToMembers()) return;
    this.#events.push({ kind: 'unknown-history', member });
    this.#logMap = undefined;
    this.#injected.clear();
    this.#leadershipStart = Number.POSITIVE_INFINITY;
    this.#followers.onLogDiscarded();
  }

  #answerReads(): void {
    const logMap = this.#logMap;
    if (this.#reads.isEmpty || this.#onRecorded !== undefined || logMap === undefined) return;
    if (this.isRenewing) return;
    const { id } = this.#options;
    this.#messages.push(...this.#reads.answer(logMap, this.#lastMapped, id, this.term));
  }

  #ready(): LeaderReady {
    this.#answerReads();
    const ready = { record: this.#record, messages: this.#messages, events: this.#events };
    this.#record = undefined;
    this.#messages = [];
    this.#events = [];
    return ready;
  }
}
