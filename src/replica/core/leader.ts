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

/** Heartbeat interval, etcd's default: a member that hears nothing for ten times as long looks for another leader. */
const BEAT_MS = 100;
/** Most spans that are kept for members that are away. */
const MAX_SPANS = 1_000;
/** The same while a connected member may be waiting for a snapshot: it needs every span after that snapshot. */
const MAX_SPANS_WHILE_SEEDING = 20_000;

export interface LeaderOptions {
  /** Our member of the standby that speaks. */
  readonly id: bigint;
  /** The real members. They alone vote, and they alone decide what is committed. */
  readonly members: readonly bigint[];
  readonly record: LeaderRecord | undefined;
  /** Returns a random number from 0 to 1. */
  readonly chance: () => number;
}

interface Own {
  readonly type: number;
  readonly data: Uint8Array;
  /** True for the entries that leave out the owed revisions. */
  readonly isPayment?: boolean;
}

interface Read {
  readonly member: bigint;
  readonly context: Uint8Array;
  /** The source's entry that the reader has to have seen. */
  readonly source: number;
}

/**
 * The only possible leader of the standby: it gives its members the source's log. Pure, as Learner is.
 *
 * It is raft among the real members, with a leader that has no vote and keeps no log, for it can derive each entry at
 * any time. So what raft promises holds here: what a majority of them has, each later leader has, too, or is not voted
 * for.
 *
 * 1. Nothing is sent but in terms that a majority has voted for us in, and after the record of them is on the disk.
 * 2. A term and an index name one entry, and all before it, whoever has sent it (terms.ts, log-map.ts).
 * 3. A member is told that entries are committed when a majority has them on their disks, and never of more than it has itself
 *    shown to have since it was last connected (followers.ts).
 * 4. A log that we can't continue is never guessed at: all members begin anew with a database, behind all that they have.
 */
export class Leader {
  readonly #options: LeaderOptions;
  readonly #followers: Followers;
  readonly #election: Election;
  #isLeading = false;
  /** The term of our campaign, and then of our newest entry. */
  #term: number;
  #places: Places | undefined;
  /** True when we have no log, or one that members did not vote for: we campaign to replace theirs. */
  #claims: boolean;
  /** The last entry that the source has committed and we hold. */
  #source = 0;
  /** The source's commit index when it was last asked; undefined = it has to be asked before we stand for election. */
  #floor: number | undefined;
  /** The source's entries up to here have a place. */
  #assigned = 0;
  /** The highest place that was ever given. */
  #reached = 0;
  #since = Number.POSITIVE_INFINITY;
  #own: Own[] = [];
  readonly #promotion: PromotionState;
  /** True once our other members are being removed: real ones may be elected from then on. */
  #isLeaving = false;
  #reads: Read[] = [];
  /** Puts into effect the record that is being written, once it is on disk. */
  #pending: (() => void) | undefined;
  #beatMs = Number.NEGATIVE_INFINITY;

  /** Gathered during one step. */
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

  /** True when `add` has an effect: we lead, and the log has begun. */
  get takesEntries(): boolean {
    return this.#isLeading && this.#places !== undefined;
  }

  /** The term of our messages. */
  get term(): number {
    return this.#isLeading ? lastTermOf(this.#term) : this.#term;
  }

  /** The standby's last place. */
  get end(): number {
    return this.#places?.end(this.#assigned) ?? 0;
  }

  get lastPosition(): Position {
    return { index: this.end, term: this.#places?.termAt(this.end) ?? this.#term };
  }

  /** The last place that a majority has. */
  get commit(): number {
    return this.#followers.commit;
  }

  /** The last entry of the source that a majority has applied, or is about to; 0 while it waits for a database. */
  get confirmed(): number {
    const isSeeded = this.commit >= (this.#places?.base.index ?? 0);
    return isSeeded && !this.#followers.needDatabases ? this.dispensable : 0;
  }

  /** The last entry of the source that a majority does not need from our log: it has it, or gets it with a database. */
  get dispensable(): number {
    return this.#places?.sourceAt(this.commit) ?? 0;
  }

  get members(): readonly MemberView[] {
    return this.#followers.all;
  }

  isFollowing(id: bigint): boolean {
    return this.#isLeading && this.#followers.get(id)?.state === 'following';
  }

  /** True when nothing more of the source goes into the standby's log. */
  get hasEnded(): boolean {
    return this.#promotion.ended !== undefined;
  }

  /** The last entry of the source that the standby gets; undefined = the standby still follows. */
  get endedAt(): number | undefined {
    return this.#promotion.ended;
  }

  /** Revisions that are to be left out before the standby is given away. */
  get owed(): number {
    return this.#promotion.owed;
  }

  /** True when writes of the source may be lost, and `settleReset` has not taken effect yet. */
  get isResetDue(): boolean {
    return this.#promotion.isResetDue;
  }

  /** True when the log begins with the standby's own snapshot, which members that are behind need. */
  get beginsWithReset(): boolean {
    const { resetIndex } = this.#promotion;
    return resetIndex !== undefined && resetIndex === this.#places?.base.index;
  }

  /** True when a majority of the members has our whole log. */
  get isSafe(): boolean {
    const isIdle = this.#pending === undefined && this.#own.length === 0;
    return this.#isLeading && isIdle && this.commit === this.end;
  }

  /** True when all connected members have our whole log, and are a majority. */
  get isEven(): boolean {
    const { there } = this.#followers;
    const areEven = there.every(({ state, match }) => state === 'following' && match === this.end);
    return areEven && this.isSafe;
  }

  /** The newest source entry that we must hold to derive the standby's log; undefined = that log is not known. */
  get newestSource(): number | undefined {
    return this.#places?.newestSource;
  }

  /** True when the source has to be asked for its commit index: see `floor`. */
  get needsFloor(): boolean {
    return this.#floor === undefined;
  }

  /** True when a new log is to begin, with a database that is given to `begin`. */
  get needsBase(): boolean {
    if (!this.#isLeading || this.#places !== undefined || this.#pending !== undefined) return false;
    const { there } = this.#followers;
    return this.#election.isMajority(there.length) && there.every(({ end }) => end !== undefined);
  }

  /** The first entry of the source that connected members may still need. */
  get neededFrom(): number {
    return (this.#places?.sourceAt(this.#least) ?? this.#assigned) + 1;
  }

  /** The last entry of the source that every connected member has; 0 while one of them does not follow. */
  get confirmedByAll(): number {
    const doAllFollow = this.#followers.there.every(({ state }) => state === 'following');
    return doAllFollow ? this.neededFrom - 1 : 0;
  }

  /** The last place that all following members have. */
  get #least(): number {
    const following = this.#followers.all.filter(({ state }) => state === 'following');
    return Math.min(this.end, ...following.map(({ match }) => match));
  }

  /** A member has dialed us, on both streams. */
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

  /** The source has committed, and our log of it holds, entries up to `index`. */
  committed(index: number): LeaderReady {
    this.#source = Math.max(this.#source, index);
    this.#assign();
    return this.#ready();
  }

  /** The source had committed `index` when it was asked, after `needsFloor` was true: no former leader has sent more. */
  floor(index: number): void {
    this.#floor ??= index;
  }

  /** Adds entries of our own at the end of the standby's log; without effect unless `takesEntries`. */
  add(data: readonly Uint8Array[], type: number = EntryType.Normal): LeaderReady {
    if (this.takesEntries) this.#own.push(...data.map(each => ({ type, data: each })));
    this.#writeNext();
    return this.#ready();
  }

  /**
   * Ends the standby's following for good, after the entries that have a place now. There is no way back once it is
   * written down.
   *
   * @param owed revisions to leave out after the end, with `pay`
   */
  close(owed = 0): LeaderReady {
    this.#promotion.requestEnd(owed);
    this.#writeNext();
    return this.#ready();
  }

  /** Adds entries that leave out the owed revisions. If we die before they are on disk, the next process does it. */
  pay(data: readonly Uint8Array[]): LeaderReady {
    const type = EntryType.Normal;
    if (this.#isLeading && this.#promotion.owed > 0) {
      this.#own.push(...data.map(each => ({ type, data: each, isPayment: true })));
    }
    this.#writeNext();
    return this.#ready();
  }

  /**
   * Decides whether the log restarts with a snapshot of the standby itself, which cancels the members' watches. The caller
   * guarantees that the snapshot is on disk, and that no entry after it changes data.
   */
  settleReset(hasSnapshot: boolean): LeaderReady {
    if (hasSnapshot) this.#promotion.wantsReset = this.#promotion.isResetDue;
    else this.#promotion.isResetDue = false;
    this.#writeNext();
    return this.#ready();
  }

  /** Removes our other members by these changes: then real members can be elected. Call it after `close`. */
  leave(removals: readonly Uint8Array[]): LeaderReady {
    this.#isLeaving = true;
    return this.add(removals, EntryType.ConfChange);
  }

  /** Begins the standby's log anew after a database that has the source's state at entry `source`. */
  begin(source: number): LeaderReady {
    if (this.needsBase) {
      const ends = this.#followers.all.map(({ end = 0, committed }) => Math.max(end, committed));
      // A simple token ends in a raft index of the source, and a member waits for that index before it answers.
      const base = { index: Math.max(source, this.#reached, ...ends) + 1, term: this.#term + 1 };
      this.#replaceLog(Places.behind(base, source), base.index, source);
    }
    return this.#ready();
  }

  /** True when the source's entry `source` has a position in the standby's log, which `install` requires. */
  isAssigned(source: number): boolean {
    return source <= this.#assigned;
  }

  /**
   * Notes that a database with the source's state at entry `source` is about to be sent to a member. Returns its
   * position; undefined when a newer one is needed, since the member has committed more, or our log begins after it.
   */
  install(id: bigint, source: number): Position | undefined {
    const member = this.#followers.get(id);
    const position = this.#places?.positionOf(source);
    if (member?.state !== 'behind' || position === undefined || source > this.#assigned) return;
    if (position.index <= member.committed) return undefined;
    member.state = 'installing';
    return position;
  }

  /** Notes that a member's database has arrived, or that the transfer broke off. */
  installed(id: bigint): LeaderReady {
    const member = this.#followers.get(id);
    if (member?.state === 'installing') this.#followers.greet(member);
    return this.#ready();
  }

  /** Returns the entries to send to a member now. The shell reads some of them, and then calls `sending`. */
  next(id: bigint): Batch | undefined {
    const member = this.#followers.get(id);
    if (member?.state !== 'following' || !this.#isLeading || !member.hasRoom) return undefined;
    const { session, next: first } = member;
    const run = first <= this.end ? this.#places?.runAt(first) : undefined;
    if (run === undefined || run.kind === 'own') return run && { session, first, run };
    return { session, first, run: { ...run, count: Math.min(run.count, this.end - first + 1) } };
  }

  /**
   * The message for the first `count` entries of a batch, which is to be written at once; undefined when they are not wanted any more.
   */
  sending(id: bigint, batch: Batch, count: number, bytes: number): Message | undefined {
    const member = this.#followers.get(id);
    const isWanted = member?.state === 'following' && member.session === batch.session;
    if (!isWanted || !this.#isLeading || member.next !== batch.first) return undefined;
    member.sent(batch.first + count - 1, bytes);
    return this.#followers.append(member, batch.first - 1);
  }

  /** Notes that our log no longer has the entries that a member lacks. */
  lost(id: bigint): void {
    const member = this.#followers.get(id);
    if (member?.state === 'following') member.state = 'behind';
  }

  /** Answers a question for a linearizable read, when the source's entry `source` has its place. */
  answerRead(member: bigint, context: Uint8Array, source: number): LeaderReady {
    if (this.#isLeading) this.#reads.push({ member, context, source });
    return this.#ready();
  }

  /** The record that a step has asked for is on the disk. */
  recorded(): LeaderReady {
    const apply = this.#pending;
    this.#pending = undefined;
    apply?.();
    this.#assign();
    this.#writeNext();
    return this.#ready();
  }

  /** @param isCutOff true = the source is lost: members get no heartbeats, so they lose their leader as its followers do */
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

  /** Returns false when the message is of another leadership, or needs no handling beyond its term. */
  #admitTerm({ type, from, term }: Message): boolean {
    // A member asks for votes in a term that is not there yet; it gets none.
    if (type === MessageType.PreVote) return false;
    if (!this.#isLeading) this.#election.heard(from, term);
    if (type === MessageType.PreVoteResp) return false;
    if (this.#isLeading && term > this.term) {
      if (this.#isLeaving) this.#giveAway();
      else this.#stepDown(term);
      return false;
    }
    // Proposals and ReadIndex requests have no term.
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

  // --- the way to the lead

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

  /** True when we hold all that a former leader can have sent, and all source entries that our own log refers to. */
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
    // A raft leader begins with an empty entry: committing it commits all entries before it.
    else this.#own = [{ type: EntryType.Normal, data: EMPTY_BYTES }];
    this.#followers.greetAll();
    this.#writeNext();
  }

  /** Stops leading for good: members hold clients' own writes, which our entries must never replace. */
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

  /** Asks for the next record that waits to be written, one at a time. */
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
   * Gives places to what the source has committed. Entries of our own that are being written down get their places
   * first.
   */
  #assign(): void {
    if (this.#pending !== undefined || this.hasEnded) return;
    this.#assigned = Math.max(this.#assigned, this.#source);
    this.#reached = Math.max(this.#reached, this.end);
  }

  /** Returns the term of the next span. Steps down instead when this leadership has used up its terms. */
  #nextTerm(): number | undefined {
    const isFirst = leadershipOf(this.#places?.lastTerm ?? 0) !== leadershipOf(this.#term);
    const term = isFirst ? this.#term : this.#term + 1;
    if (leadershipOf(term) === leadershipOf(this.#term)) return term;
    this.#stepDown(term);
    return undefined;
  }

  /** Restarts the log after its end. No member can reach the new base by entries, so each installs the snapshot. */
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
      // Somebody else may lead by now. The record stays right: nobody was sent any of it.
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

  /** Gives up our log: all members begin anew, unless the following has ended. */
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
