import { EMPTY_BYTES } from '../../base/model/bytes.ts';
import type { Position } from '../../base/model/position.ts';
import { message as raftMessage } from '../../etcd/wire/raft-message.ts';
import { EntryType, type Message, MessageType } from '../../etcd/wire/types.ts';
import { Election } from './election.ts';
import { Followers } from './followers.ts';
import { Places } from './log-map.ts';
import type { Progress } from './progress.ts';
import { PromotionState } from './promotion-state.ts';
import { lastTermOf, leadershipOf } from './terms.ts';
import type { Batch, LeaderEvent, LeaderReady, LeaderRecord, MemberView } from './types.ts';

/**
 * etcd's default heartbeat interval. A member starts an election after ten intervals without a
 * heartbeat.
 */
const BEAT_MS = 100;
/** Maximum number of spans to keep for disconnected members. */
const MAX_SPANS = 1_000;
/**
 * The limit while a connected member may be waiting for a snapshot, since it needs every span after
 * that snapshot.
 */
const MAX_SPANS_WHILE_SEEDING = 20_000;

export interface LeaderOptions {
  /** The virtual member that acts as the leader. */
  readonly id: bigint;
  /** The real members. Only they vote and count towards the commit index. */
  readonly members: readonly bigint[];
  readonly record: LeaderRecord | undefined;
  /** Returns a random number between 0 and 1. */
  readonly chance: () => number;
}

interface Own {
  readonly type: number;
  readonly data: Uint8Array;
  /** True for the entries that skip revisions during a failover. */
  readonly isPayment?: boolean;
}

interface Read {
  readonly member: bigint;
  readonly context: Uint8Array;
  /** The source index that the read must reflect. */
  readonly source: number;
}

/**
 * The raft leader of the standby, which replicates the source's log to the real members. Like
 * `Learner`, it is a pure state machine without I/O.
 *
 * The real members run ordinary raft, except that their leader has no vote and stores no log: it
 * derives each entry from the source's log and the log map. Raft's guarantee therefore holds: a
 * leader that lacks a committed entry is not elected.
 *
 * 1. Entries are sent only in terms of an election won with a majority of the real members, and
 *    only after the record of those terms is on disk.
 * 2. A term and an index identify one entry and all its predecessors, whichever process sent it
 *    (terms.ts, log-map.ts).
 * 3. An entry is committed once a majority has it on disk. The commit index sent to a member never
 *    exceeds what that member has acknowledged since it last connected (followers.ts).
 * 4. If the leader cannot continue the members' log, it does not guess. It reseeds all members with
 *    a snapshot at an index beyond the end of their logs.
 */
export class Leader {
  readonly #options: LeaderOptions;
  readonly #followers: Followers;
  readonly #election: Election;
  #isLeading = false;
  /** The term of the campaign and, once elected, of the newest entry. */
  #term: number;
  #places: Places | undefined;
  /**
   * True if there is no log, or the members rejected it in an election. The leader then campaigns
   * to replace their logs.
   */
  #claims: boolean;
  /** The last source entry that is both committed and stored locally. */
  #source = 0;
  /**
   * The source's commit index at the last query; undefined if it must be queried before the next
   * campaign.
   */
  #floor: number | undefined;
  /** The last source entry that has been mapped to a standby index. */
  #assigned = 0;
  /** The highest standby index that this process has assigned. */
  #reached = 0;
  #since = Number.POSITIVE_INFINITY;
  #own: Own[] = [];
  readonly #promotion: PromotionState;
  /**
   * True once the other virtual members are being removed. From then on a real member can be
   * elected.
   */
  #isLeaving = false;
  #reads: Read[] = [];
  /** Set while a record is being written. Applies the record once it is on disk. */
  #pending: (() => void) | undefined;
  #beatMs = Number.NEGATIVE_INFINITY;

  /** The output of the current step, which `#ready` returns. */
  #record: LeaderRecord | undefined;
  #messages: Message[] = [];
  #events: LeaderEvent[] = [];

  constructor(options: LeaderOptions) {
    const { id, members, record } = options;
    this.#options = options;
    this.#term = record?.term ?? 0;
    this.#places = record?.places && new Places(record.places);
    this.#claims = this.#places === undefined;
    this.#promotion = new PromotionState(record);
    this.#assigned = record?.ended ?? 0;
    this.#election = new Election(members.length);
    this.#followers = new Followers({
      id,
      members,
      log: () => ({
        places: this.#places,
        end: this.end,
        term: this.term,
        since: this.#since,
      }),
      send: message => void this.#messages.push(message),
      onUnknownHistory: member => this.#giveUpLog(member),
    });
  }

  get isLeading(): boolean {
    return this.#isLeading;
  }

  /** True if `add` has an effect: the election is won and the log has been started. */
  get takesEntries(): boolean {
    return this.#isLeading && this.#places !== undefined;
  }

  /** The term that outgoing messages carry. */
  get term(): number {
    return this.#isLeading ? lastTermOf(this.#term) : this.#term;
  }

  /** The last index of the standby's log. */
  get end(): number {
    return this.#places?.end(this.#assigned) ?? 0;
  }

  get lastPosition(): Position {
    return { index: this.end, term: this.#places?.termAt(this.end) ?? this.#term };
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
    const isSeeded = this.commit >= (this.#places?.base.index ?? 0);
    return isSeeded && !this.#followers.needDatabases ? this.dispensable : 0;
  }

  /**
   * The last source entry that a majority no longer needs from the local log, because it has the
   * entry or gets it in a snapshot.
   */
  get dispensable(): number {
    return this.#places?.sourceAt(this.commit) ?? 0;
  }

  get members(): readonly MemberView[] {
    return this.#followers.all;
  }

  isFollowing(id: bigint): boolean {
    return this.#isLeading && this.#followers.get(id)?.state === 'following';
  }

  /** True once replication has ended for good: no further source entry enters the standby's log. */
  get hasEnded(): boolean {
    return this.#promotion.ended !== undefined;
  }

  /** The last source entry that the standby receives; undefined until replication has ended. */
  get endedAt(): number | undefined {
    return this.#promotion.ended;
  }

  /** The number of revisions that must still be skipped before leadership is transferred. */
  get owed(): number {
    return this.#promotion.owed;
  }

  /** True if source writes may have been lost and `decideReset` has not taken effect yet. */
  get isResetDue(): boolean {
    return this.#promotion.isResetDue;
  }

  /**
   * True if the log starts with a snapshot of the standby itself, which lagging members need
   * instead of one of the source.
   */
  get beginsWithReset(): boolean {
    const { resetIndex } = this.#promotion;
    return resetIndex !== undefined && resetIndex === this.#places?.base.index;
  }

  /** True if a majority has the whole log and no injected entry is waiting to be appended. */
  get isSafe(): boolean {
    const isIdle = this.#pending === undefined && this.#own.length === 0;
    return this.#isLeading && isIdle && this.commit === this.end;
  }

  /** True if all connected members have the whole log and form a majority. */
  get isEven(): boolean {
    const { there } = this.#followers;
    const areEven = there.every(({ state, match }) => state === 'following' && match === this.end);
    return areEven && this.isSafe;
  }

  /**
   * The source index that the local log must reach to derive the standby's log; undefined if there
   * is no log map.
   */
  get newestSource(): number | undefined {
    return this.#places?.newestSource;
  }

  /** True if the caller must query the source's commit index and pass it to `setSourceCommit`. */
  get needsFloor(): boolean {
    return this.#floor === undefined;
  }

  /** True if the caller must obtain a snapshot of the source and call `startLog`. */
  get needsBase(): boolean {
    if (!this.#isLeading || this.#places !== undefined || this.#pending !== undefined) return false;
    const { there } = this.#followers;
    return this.#election.isMajority(there.length) && there.every(({ end }) => end !== undefined);
  }

  /** The first source entry that a following member may still need. */
  get neededFrom(): number {
    return (this.#places?.sourceAt(this.#least) ?? this.#assigned) + 1;
  }

  /** The last source entry that every connected member has; 0 if any of them is not following. */
  get confirmedByAll(): number {
    const doAllFollow = this.#followers.there.every(({ state }) => state === 'following');
    return doAllFollow ? this.neededFrom - 1 : 0;
  }

  /** The highest standby index that all following members have. */
  get #least(): number {
    const following = this.#followers.all.filter(({ state }) => state === 'following');
    return Math.min(this.end, ...following.map(({ match }) => match));
  }

  /** Call this when a member has opened both of its streams. */
  connected(id: bigint): LeaderReady {
    const member = this.#followers.get(id);
    if (this.#isLeading && member !== undefined) this.#followers.greet(member);
    else member?.reset('greeting');
    return this.#ready();
  }

  disconnected(id: bigint): void {
    this.#followers.get(id)?.reset('away');
    this.#election.left(id);
  }

  /** Call this when source entries up to `index` are committed and stored locally. */
  committed(index: number): LeaderReady {
    this.#source = Math.max(this.#source, index);
    this.#assign();
    return this.#ready();
  }

  /**
   * Reports the source's commit index, queried after `needsSourceCommit` became true. No previous
   * leader can have sent entries beyond it.
   */
  floor(index: number): void {
    this.#floor ??= index;
  }

  /**
   * Injects entries that are not from the source at the end of the standby's log. Does nothing
   * unless `acceptsEntries` is true.
   */
  add(data: readonly Uint8Array[], type: number = EntryType.Normal): LeaderReady {
    if (this.takesEntries) this.#own.push(...data.map(each => ({ type, data: each })));
    this.#writeNext();
    return this.#ready();
  }

  /**
   * Ends replication after the entries that are mapped so far. This cannot be undone once the
   * record is on disk.
   *
   * @param revisionsToSkip how many revisions to skip afterwards with `addRevisionSkips`
   */
  close(owed = 0): LeaderReady {
    this.#promotion.requestEnd(owed);
    this.#writeNext();
    return this.#ready();
  }

  /**
   * Injects the entries that skip revisions. After a crash before they are on disk, the next
   * process injects them again.
   */
  pay(data: readonly Uint8Array[]): LeaderReady {
    const type = EntryType.Normal;
    if (this.#isLeading && this.#promotion.owed > 0) {
      this.#own.push(...data.map(each => ({ type, data: each, isPayment: true })));
    }
    this.#writeNext();
    return this.#ready();
  }

  /**
   * Decides whether the log restarts with a snapshot of the standby itself, which cancels the
   * members' watches. If so, the caller guarantees that the snapshot is on disk and that no later
   * entry changes data.
   */
  settleReset(hasSnapshot: boolean): LeaderReady {
    if (hasSnapshot) this.#promotion.wantsReset = this.#promotion.isResetDue;
    else this.#promotion.isResetDue = false;
    this.#writeNext();
    return this.#ready();
  }

  /**
   * Injects the configuration changes that remove the other virtual members, after which a real
   * member can be elected. Call `endReplication` first.
   */
  leave(removals: readonly Uint8Array[]): LeaderReady {
    this.#isLeaving = true;
    return this.add(removals, EntryType.ConfChange);
  }

  /** Starts a new standby log after a snapshot of the source at index `source`. */
  begin(source: number): LeaderReady {
    if (this.needsBase) {
      const ends = this.#followers.all.map(({ end = 0, committed }) => Math.max(end, committed));
      // The base must be above the source's index: a simple token contains a raft index of the
      // source, and a member waits for that index before it serves the request.
      const base = { index: Math.max(source, this.#reached, ...ends) + 1, term: this.#term + 1 };
      this.#replaceLog(Places.behind(base, source), base.index, source);
    }
    return this.#ready();
  }

  /**
   * True if source entry `source` has been mapped to a standby index, which `beginInstall`
   * requires.
   */
  isAssigned(source: number): boolean {
    return source <= this.#assigned;
  }

  /**
   * Call this before sending a member a snapshot of the source at index `source`. Returns the
   * snapshot's position in the standby's log, or undefined if it cannot be used: for example, the
   * member has committed more, or the log starts after it.
   */
  install(id: bigint, source: number): Position | undefined {
    const member = this.#followers.get(id);
    const position = this.#places?.positionOf(source);
    if (member?.state !== 'behind' || position === undefined || source > this.#assigned) return;
    if (position.index <= member.committed) return undefined;
    member.state = 'installing';
    return position;
  }

  /** Call this when a snapshot transfer has ended, successfully or not. */
  installed(id: bigint): LeaderReady {
    const member = this.#followers.get(id);
    if (member?.state === 'installing') this.#followers.greet(member);
    return this.#ready();
  }

  /**
   * Returns the next entries to send to a member. The caller reads as many as fit in a message,
   * then calls `prepareAppend`.
   */
  next(id: bigint): Batch | undefined {
    const member = this.#followers.get(id);
    if (member?.state !== 'following' || !this.#isLeading || !member.hasRoom) return undefined;
    const { session, next: first } = member;
    const run = first <= this.end ? this.#places?.runAt(first) : undefined;
    if (run === undefined || run.kind === 'own') return run && { session, first, run };
    return { session, first, run: { ...run, count: Math.min(run.count, this.end - first + 1) } };
  }

  /**
   * Returns the MsgApp for the first `count` entries of a batch, which the caller must send
   * immediately; undefined if the batch is stale.
   */
  sending(id: bigint, batch: Batch, count: number, bytes: number): Message | undefined {
    const member = this.#followers.get(id);
    const isWanted = member?.state === 'following' && member.session === batch.session;
    if (!isWanted || !this.#isLeading || member.next !== batch.first) return undefined;
    member.sent(batch.first + count - 1, bytes);
    return this.#followers.append(member, batch.first - 1);
  }

  /** Call this when the local log no longer has the entries that a member needs. */
  lost(id: bigint): void {
    const member = this.#followers.get(id);
    if (member?.state === 'following') member.state = 'behind';
  }

  /**
   * Queues the response to a ReadIndex request. It is sent once source entry `source` has been
   * mapped.
   */
  answerRead(member: bigint, context: Uint8Array, source: number): LeaderReady {
    if (this.#isLeading) this.#reads.push({ member, context, source });
    return this.#ready();
  }

  /** Call this when the record from a `LeaderReady` is on disk. */
  recorded(): LeaderReady {
    const apply = this.#pending;
    this.#pending = undefined;
    apply?.();
    this.#assign();
    this.#writeNext();
    return this.#ready();
  }

  /**
   * @param withholdHeartbeats true while the source is lost, so that the members lose their leader
   *   as the source's followers would
   */
  tick(nowMs: number, isCutOff = false): LeaderReady {
    if (!this.#isLeading) this.#campaign(nowMs);
    else if (nowMs - this.#beatMs >= BEAT_MS) {
      this.#beatMs = nowMs;
      this.#followers.tick(nowMs, isCutOff);
    }
    return this.#ready();
  }

  step(received: Message): LeaderReady {
    const member = this.#followers.get(received.from);
    const isOurs = received.to === this.#options.id && member !== undefined;
    if (isOurs && member.state !== 'away' && this.#admitTerm(received)) {
      if (received.type === MessageType.VoteResp) this.#voted(received);
      else if (this.#isLeading) this.#dispatch(member, received);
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
    if (!this.#isLeading) this.#election.heard(from, term);
    if (type === MessageType.PreVoteResp) return false;
    if (this.#isLeading && term > this.term) {
      if (this.#isLeaving) this.#giveAway();
      else this.#stepDown(term);
      return false;
    }
    return term === 0 || leadershipOf(term) === leadershipOf(this.#term);
  }

  #dispatch(member: Progress, received: Message): void {
    const { type, from, entries } = received;
    if (type === MessageType.AppResp || type === MessageType.HeartbeatResp) {
      this.#followers.answered(member, received);
    } else if (type === MessageType.ReadIndex) {
      const context = Uint8Array.from(entries[0]?.data ?? EMPTY_BYTES);
      this.#events.push({ kind: 'read-index', member: from, context });
    } else if (type === MessageType.Prop) {
      this.#events.push({ kind: 'proposal', member: from, entries });
    }
  }

  // --- elections

  #campaign(nowMs: number): void {
    const there = this.#followers.there.map(({ id }) => id);
    const log =
      this.#claims || this.#places === undefined
        ? undefined
        : { index: this.end, logTerm: this.#places.lastTerm };
    for (const [to, question] of this.#election.questions(nowMs, there, log)) {
      const from = this.#options.id;
      this.#messages.push(raftMessage({ from, to, term: this.#term, ...question }));
    }
    if (this.#pending !== undefined) return;
    if (this.#election.isRunning) {
      const verdict = this.#election.judge(nowMs);
      if (verdict === 'outdated') this.#election.end();
      else if (verdict === 'ignored') this.#events.push({ kind: 'led-elsewhere' });
    } else if (this.#mayCampaign) {
      const term = this.#election.nextTerm(this.#term, this.#options.chance());
      this.#write(term, this.#places, () => {
        this.#term = term;
        this.#election.begin(term, nowMs);
      });
    }
  }

  /**
   * True once the members' terms are known, and the local log has every source entry that a
   * previous leader may have sent or that the log map refers to. After replication has ended, only
   * the terms are needed.
   */
  get #mayCampaign(): boolean {
    if (this.hasEnded) return this.#election.knowsTerms;
    const least = Math.max(
      this.#floor ?? Number.POSITIVE_INFINITY,
      this.#places?.newestSource ?? 0,
    );
    return this.#source >= least && this.#election.knowsTerms;
  }

  #voted(vote: Message): void {
    const outcome = this.#election.voted(vote);
    if (outcome === 'refused' && this.hasEnded) this.#giveAway();
    else if (outcome === 'refused') {
      if (!this.#claims) this.#events.push({ kind: 'unknown-history', member: undefined });
      this.#claims = true;
    }
    if (outcome !== 'won') return;
    this.#isLeading = true;
    this.#since = Number.POSITIVE_INFINITY;
    this.#election.end();
    this.#events.push({ kind: 'leading', term: this.#term });
    if (this.#claims) this.#places = undefined;
    // A raft leader starts with an empty entry: committing it commits all earlier entries.
    else this.#own = [{ type: EntryType.Normal, data: EMPTY_BYTES }];
    this.#followers.greetAll();
    this.#writeNext();
  }

  /**
   * Stops leading for good. The members may hold writes from their own clients, which must never be
   * overwritten.
   */
  #giveAway(): void {
    this.#isLeading = false;
    this.#own = [];
    this.#events.push({ kind: 'given-away' });
  }

  #stepDown(term: number): void {
    this.#isLeading = false;
    this.#floor = undefined;
    this.#own = [];
    this.#reads = [];
    this.#events.push({ kind: 'stepped-down', term });
  }

  // --- the log

  #write(term: number, places: Places | undefined, apply: () => void, ended?: number): void {
    this.#record = { term, places: places?.record, ...this.#promotion.record(ended) };
    this.#pending = apply;
  }

  /** Requests the next pending record. Only one record is written at a time. */
  #writeNext(): void {
    const places = this.#places;
    if (places === undefined || this.#pending !== undefined) return;
    if (!this.#promotion.wantsEnd || this.hasEnded) {
      if (!this.#isLeading) return;
      if (this.#promotion.wantsReset) this.#reset();
      else this.#addOwn(places);
      return;
    }
    const ended = this.#assigned;
    const apply = (): void => {
      this.#promotion.ended = ended;
    };
    this.#write(Math.max(this.#term, places.lastTerm), places, apply, ended);
  }

  /**
   * Maps newly committed source entries to standby indexes. Waits while a record is being written,
   * because its injected entries come first.
   */
  #assign(): void {
    if (this.#pending !== undefined || this.hasEnded) return;
    this.#assigned = Math.max(this.#assigned, this.#source);
    this.#reached = Math.max(this.#reached, this.end);
  }

  /** Returns the term of the next span, or steps down if this leadership has used up its terms. */
  #nextTerm(): number | undefined {
    const isFirst = leadershipOf(this.#places?.lastTerm ?? 0) !== leadershipOf(this.#term);
    const term = isFirst ? this.#term : this.#term + 1;
    if (leadershipOf(term) === leadershipOf(this.#term)) return term;
    this.#stepDown(term);
    return undefined;
  }

  /**
   * Restarts the log beyond its last index. No member can reach the new base by appends, so each
   * must install the snapshot.
   */
  #reset(): void {
    const term = this.#nextTerm();
    if (term === undefined) return;
    const base = { index: this.end + 1, term };
    this.#promotion.markReset(base.index);
    this.#replaceLog(Places.behind(base, this.#assigned), base.index, this.#assigned, () =>
      this.#followers.greetAll(),
    );
  }

  #addOwn(places: Places): void {
    const [next] = this.#own;
    if (next === undefined) return;
    const term = this.#nextTerm();
    if (term === undefined) return;
    const other = this.#own.findIndex(({ type }) => type !== next.type);
    const own = this.#own.splice(0, other < 0 ? this.#own.length : other);
    if (own.some(({ isPayment }) => isPayment)) this.#promotion.owed = 0;
    const data = own.map(each => each.data);
    const span = places.next(term, data, this.#assigned, next.type);
    const longer = places.with(span);
    const isSeeding = this.#followers.there.some(({ state }) => state !== 'following');
    const most = isSeeding ? MAX_SPANS_WHILE_SEEDING : MAX_SPANS;
    const kept = longer.size > most ? longer.trimmed(this.#least) : longer;
    this.#replaceLog(kept, Math.min(this.#since, span.first), this.#assigned);
  }

  #replaceLog(places: Places, since: number, source: number, onLeading?: () => void): void {
    const { lastTerm: term } = places;
    this.#write(term, places, () => {
      // Another process may be the leader by now. The record is still valid, because none of its
      // new entries has been sent.
      this.#places = places;
      this.#claims = false;
      if (!this.#isLeading || leadershipOf(this.#term) !== leadershipOf(term)) return;
      this.#term = Math.max(this.#term, term);
      this.#since = since;
      this.#assigned = Math.max(this.#assigned, source);
      this.#assign();
      this.#followers.begun();
      onLeading?.();
      this.#writeNext();
    });
  }

  /**
   * Discards the log, so that all members are reseeded. After replication has ended, gives up
   * leadership instead.
   */
  #giveUpLog(member: bigint): void {
    if (this.hasEnded) {
      this.#giveAway();
      return;
    }
    this.#events.push({ kind: 'unknown-history', member });
    this.#places = undefined;
    this.#own = [];
    this.#since = Number.POSITIVE_INFINITY;
    this.#followers.forget();
  }

  #answerReads(): void {
    const places = this.#places;
    if (this.#reads.length === 0 || this.#pending !== undefined || places === undefined) return;
    const known = this.#reads.filter(({ source }) => source <= this.#assigned);
    this.#reads = this.#reads.filter(({ source }) => source > this.#assigned);
    for (const { member, context, source } of known) {
      const { index } = places.positionOf(source) ?? places.base;
      const entries = [{ type: EntryType.Normal, term: 0, index: 0, data: context }];
      const to = { from: this.#options.id, to: member, term: this.term };
      this.#messages.push(raftMessage({ type: MessageType.ReadIndexResp, ...to, index, entries }));
    }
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
