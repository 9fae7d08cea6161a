import { setTimeout as sleep } from 'node:timers/promises';
import type { SegmentedLog } from '../log/segmented-log.ts';
import { EMPTY_BYTES } from '../model/bytes.ts';
import type { Member } from '../model/changes.ts';
import { SyncerError, toSyncerError } from '../ops/errors.ts';
import type { Logger } from '../ops/logger.ts';
import { pause } from '../ops/pause.ts';
import { Reader, WireError } from '../wire/cursor.ts';
import { decodeCompaction } from '../wire/requests/kv.ts';
import { type Entry, EntryType, type Message } from '../wire/types.ts';
import { HandOver, removalOf } from './core/hand-over.ts';
import {
  type Batch,
  Leader,
  type LeaderEvent,
  type LeaderReady,
  type LeaderRecord,
} from './core/leader.ts';
import { flawOfChange } from './core/member-change.ts';
import { judgeProposal, publishedBy } from './core/proposal.ts';
import { Refusals } from './core/refusals.ts';
import { rewritten } from './core/rewrite.ts';
import { leadershipOf } from './core/terms.ts';
import type { Seeder } from './seeding/seeder.ts';

const TICK_MS = 50;
/** As much as etcd's own leaders send at once. */
const BATCH_BYTES = 1024 * 1024;
const READ_MS = 5_000;
/** Between two attempts to give members a database. */
const AGAIN_MS = 1_000;
/** A snapshot costs the source more than it costs us. */
const MAX_AGAIN_MS = 60_000;
const TIDY_MS = 5_000;
const LOOK_MS = 5;
/** How long members that lack something are waited for when the others have all. */
const STRAGGLER_MS = 3_000;
/** Time that members may need to apply a change of members. */
const CHANGE_MS = 10_000;
const COMPACTION_TAG = 0x3a;
/** Shares of --log-max-size: above the first, entries go that all members have; above the second, those that a majority has. */
const TIDY_SHARE = 0.5;
const FULL_SHARE = 0.8;

/** What the source says, as SourceLink has it. */
export interface FollowedSource {
  /** An index that was committed when this was called; undefined when the source told none in time. */
  readIndex(timeoutMs: number, signal: AbortSignal): Promise<number | undefined>;
}

/** The way to a real member, as MemberLink has it. */
export interface MemberPath {
  send(message: Message): void;
  append(head: Message, term: number, entries: readonly Uint8Array[], type?: number): void;
}

export interface StandbyNodeOptions {
  /** Our member that speaks. */
  readonly id: bigint;
  /** Others of ours. */
  readonly others: readonly bigint[];
  readonly members: readonly Member[];
  readonly record: LeaderRecord | undefined;
  readonly write: (record: LeaderRecord) => Promise<void>;
  /** Our copy of the source's log. */
  readonly log: SegmentedLog;
  readonly source: FollowedSource;
  readonly paths: ReadonlyMap<bigint, MemberPath>;
  readonly seeder: Pick<Seeder, 'newest' | 'newestRevision' | 'save' | 'send' | 'clear'>;
  /** The newest revision that a member of the standby has. */
  readonly highestRevision: () => Promise<number>;
  readonly logger: Logger;
  /** Proposes a client's write to the source; undefined = it is refused. */
  readonly forward: ((data: Uint8Array) => void) | undefined;
  /** A new one for each request of ours. */
  readonly requestId: () => bigint;
  /** Members are given a compaction of the source. */
  readonly onCompaction: (revision: number) => void;
  /** Keeps an error for `status`. */
  readonly note: (error: SyncerError) => void;
  /** Something that an operator should know of; it goes on. */
  readonly report: (error: SyncerError) => void;
  readonly onFailed: (error: SyncerError) => void;
  readonly maxLogBytes: number;
  readonly signal: AbortSignal;
}

/**
 * The shell around the pure leader: feeds it what the members and the source say, writes down what it wants written, and sends members what
 * they lack, read from our log of the source.
 */
export class StandbyNode {
  readonly leader: Leader;
  readonly #options: StandbyNodeOptions;
  readonly #members: ReadonlyMap<bigint, Member>;
  readonly #pumping = new Set<bigint>();
  readonly #refusals = new Refusals();
  #questions: { readonly member: bigint; readonly context: Uint8Array }[] = [];
  #isAsking = false;
  #isSeeding = false;
  #isLearningFloor = false;
  #timer: NodeJS.Timeout | undefined;
  #tidying: NodeJS.Timeout | undefined;
  #hasFailed = false;
  /** Members that are above their quotas. */
  readonly #full = new Set<bigint>();
  /** When a change of members was made last. */
  #changedMs = Number.NEGATIVE_INFINITY;
  /** Writes of clients that wait for what becomes of the standby; undefined = they do not. */
  #held: Entry[] | undefined;
  #handOver: HandOver | undefined;

  constructor(options: StandbyNodeOptions) {
    const { id, members, record } = options;
    this.#options = options;
    this.#members = new Map(members.map(member => [member.id, member]));
    const ids = members.map(member => member.id);
    this.leader = new Leader({ id, members: ids, record, chance: Math.random });
  }

  start(): void {
    this.#timer = setInterval(() => this.#tick(), TICK_MS);
    this.#tidying = setInterval(() => void this.#tidy(), TIDY_MS);
  }

  stop(): void {
    clearInterval(this.#timer);
    clearInterval(this.#tidying);
  }

  /** The source has committed, and our log holds, entries up to `index`. */
  committed(index: number): void {
    this.#take(this.leader.committed(index));
  }

  received(message: Message): void {
    if (this.#handOver === undefined) this.#take(this.leader.step(message));
    else this.#send(this.#handOver.step(message, performance.now()));
  }

  connected(id: bigint): void {
    this.#take(this.leader.connected(id));
  }

  disconnected(id: bigint): void {
    this.leader.disconnected(id);
  }

  /** A change of members may be on its way. */
  get isChanging(): boolean {
    return performance.now() - this.#changedMs < CHANGE_MS;
  }

  /** Adds an entry of our own to the standby's log, when we lead. */
  add(data: Uint8Array): void {
    this.#take(this.leader.add([data]));
  }

  /** Has clients' writes wait: nothing more of the standby's gets into the source. */
  holdWrites(): void {
    this.#held ??= [];
  }

  /** They are done where they would have been. */
  releaseWrites(): void {
    const held = this.#held ?? [];
    this.#held = undefined;
    for (const entry of held) this.#write(entry);
  }

  /**
   * Ends the following for good; what clients write from now on is the standby's own.
   *
   * @param owed revisions to leave out before that: see `leaveOut`
   */
  async end(owed: number, signal: AbortSignal): Promise<void> {
    this.#take(this.leader.close(owed));
    while (!this.leader.hasEnded) await pause(LOOK_MS, signal);
  }

  /** Leaves out the revisions that are owed. Clients' writes wait for it. */
  async leaveOut(
    entries: (count: number) => Promise<readonly Uint8Array[]>,
    signal: AbortSignal,
  ): Promise<void> {
    while (this.leader.owed > 0 && this.#handOver === undefined) {
      await this.#untilLevel(signal);
      const { owed } = this.leader;
      if (owed > 0) this.#take(this.leader.pay(await entries(owed)));
    }
    if (this.leader.owed === 0) return;
    const text =
      'the standby leads itself already, and no revisions were left out: start anew what keeps them';
    this.#options.logger.warn(text);
  }

  /** Removes all our members of the standby but the one that speaks, and has a real member lead. It is over when that one was removed, too. */
  async giveAway(signal: AbortSignal): Promise<void> {
    const { requestId, others } = this.#options;
    this.releaseWrites();
    let asked: number | undefined;
    while (this.#handOver === undefined) {
      await this.#untilLevel(signal);
      const { isLeading, term } = this.leader;
      if (!isLeading) continue;
      if (asked === leadershipOf(term)) break;
      // What a former leadership has added may not have come to its members.
      asked = leadershipOf(term);
      this.#take(this.leader.leave(others.map(id => removalOf(id, requestId()))));
    }
    const { members, end } = this.leader;
    this.#beginHandOver(members.find(({ match }) => match === end)?.id);
  }

  /** All members have all, or a majority has, and others do not come to it: their disks hang, or nobody can give them a database. */
  async #untilLevel(signal: AbortSignal): Promise<void> {
    for (let safeMs: number | undefined; this.#handOver === undefined; ) {
      if (this.leader.isEven) return;
      const nowMs = performance.now();
      safeMs = this.leader.isSafe ? (safeMs ?? nowMs) : undefined;
      if (safeMs !== undefined && nowMs - safeMs >= STRAGGLER_MS) return;
      await pause(LOOK_MS, signal);
    }
  }

  /** Real members lead, or are about to: we only vote until ours is removed. */
  #beginHandOver(successor: bigint | undefined): void {
    if (this.#handOver !== undefined) return;
    const { id, others, requestId, logger } = this.#options;
    const { term, lastPosition: end } = this.leader;
    this.#handOver = new HandOver({ id, others, end, term, successor, requestId });
    const held = this.#held ?? [];
    this.#held = undefined;
    this.#handOver.hold(held);
    logger.info({ successor: successor?.toString(16) }, 'a member of the standby is to lead it');
    this.#tick();
  }

  #tick(): void {
    const nowMs = performance.now();
    if (this.#handOver !== undefined) {
      this.#send(this.#handOver.tick(nowMs));
      return;
    }
    this.#take(this.leader.tick(nowMs));
    const refusals = this.#refusals.take(nowMs);
    if (refusals.length > 0) this.#take(this.leader.add(refusals));
  }

  #send(messages: readonly Message[]): void {
    for (const message of messages) this.#options.paths.get(message.to)?.send(message);
  }

  #take({ record, messages, events }: LeaderReady): void {
    if (this.#hasFailed || this.#options.signal.aborted) return;
    if (record !== undefined) void this.#record(record);
    this.#send(messages);
    for (const event of events) this.#handle(event);
    if (this.leader.needsFloor) void this.#learnFloor();
    if (!this.leader.isLeading) return;
    for (const { id, state } of this.leader.members) {
      if (state === 'following') void this.#pump(id);
    }
    if (this.#needsDatabase) void this.#seed();
  }

  async #record(record: LeaderRecord): Promise<void> {
    try {
      // Nobody tells these entries again.
      if (record.ended !== undefined) await this.#options.log.sync();
      await this.#options.write(record);
    } catch (error) {
      this.#fail(error);
      return;
    }
    this.#take(this.leader.recorded());
  }

  #handle(event: LeaderEvent): void {
    const { logger, report } = this.#options;
    if (event.kind === 'leading') logger.info({ term: event.term }, 'leads the standby');
    else if (event.kind === 'stepped-down') {
      logger.warn(
        { term: event.term },
        'members of the standby are in a later term: asks for votes again',
      );
    } else if (event.kind === 'led-elsewhere') {
      if (this.leader.hasEnded) this.#beginHandOver(undefined);
      else report(new SyncerError('STANDBY_LED', 'members of the standby follow another leader'));
    } else if (event.kind === 'unknown-history') {
      const who = event.member === undefined ? 'a majority' : event.member.toString(16);
      const text = `${who} of the standby holds entries that our data directory does not know of`;
      report(new SyncerError('STANDBY_BEGINS_ANEW', text));
    } else if (event.kind === 'read-index') {
      this.#questions.push(event);
      void this.#answerReads();
    } else if (event.kind === 'given-away') this.#beginHandOver(undefined);
    else this.#proposed(event.member, event.entries);
  }

  #proposed(from: bigint, entries: readonly Entry[]): void {
    const own: Uint8Array[] = [];
    for (const entry of entries) {
      if (entry.type === EntryType.ConfChange) {
        this.#changeMembers(Uint8Array.from(entry.data));
        continue;
      }
      const kind = judgeProposal(entry, from);
      // The bytes are a part of what the stream has read.
      const data = Uint8Array.from(entry.data);
      if (kind === 'own') own.push(data);
      else if (kind === 'write') this.#write({ ...entry, data });
      else if (kind === 'alarm') this.#lacksSpace(from);
      else this.#options.logger.debug({ member: from.toString(16) }, 'refused a proposal');
    }
    if (own.length > 0) this.#take(this.leader.add(own));
  }

  /** It applies what the source has all the same, and raises the alarm with each entry. */
  #lacksSpace(member: bigint): void {
    if (this.#full.has(member)) return;
    this.#full.add(member);
    const text = `${member.toString(16)} is above its --quota-backend-bytes`;
    this.#options.report(new SyncerError('STANDBY_SPACE', text));
  }

  /**
   * Somebody wants to add, remove or move a member. Who is given a database at the time would not learn of it, and a second change may rest on the
   * first: so one at a time, when all follow. FedStandby sees when members have it, and begins anew with them.
   */
  #changeMembers(data: Uint8Array): void {
    const { others, id, report, logger } = this.#options;
    const flaw = flawOfChange(data, { real: [...this.#members.keys()], own: [id, ...others] });
    const isSettled = this.leader.members.every(
      ({ state }) => state === 'following' || state === 'away',
    );
    const isFree = isSettled && !this.#isSeeding && !this.isChanging && !this.leader.hasEnded;
    const busy = isFree ? undefined : 'another change or a database is on its way: try again';
    const reason = flaw ?? busy;
    if (reason !== undefined) {
      report(new SyncerError('STANDBY_CHANGE_REFUSED', `not changed: ${reason}`));
      return;
    }
    logger.info('a change of the members of the standby was asked for');
    this.#changedMs = performance.now();
    this.#take(this.leader.add([data], EntryType.ConfChange));
  }

  /** Takes a write of a client of the standby. Its member answers it when the entry comes back with the log. */
  #write(entry: Entry): void {
    // None may get a revision that the source has given out.
    if (this.leader.owed > 0 && this.#handOver === undefined) this.holdWrites();
    if (this.#held !== undefined) this.#held.push(entry);
    else if (this.#handOver !== undefined) this.#handOver.hold([entry]);
    else if (this.leader.hasEnded) this.#take(this.leader.add([entry.data]));
    else if (this.#options.forward !== undefined) this.#options.forward(entry.data);
    else this.#refusals.add(entry.data);
  }

  /** Questions that come while one is under way have to be asked again: writes may have been acknowledged meanwhile. */
  async #answerReads(): Promise<void> {
    if (this.#isAsking) return;
    this.#isAsking = true;
    const { source, signal } = this.#options;
    while (this.#questions.length > 0 && !signal.aborted) {
      const asked = this.#questions;
      this.#questions = [];
      const index = await source.readIndex(READ_MS, signal);
      if (index === undefined) continue;
      for (const { member, context } of asked) {
        this.#take(this.leader.answerRead(member, context, index));
      }
    }
    this.#isAsking = false;
  }

  async #learnFloor(): Promise<void> {
    if (this.#isLearningFloor) return;
    this.#isLearningFloor = true;
    const { source, signal } = this.#options;
    while (this.leader.needsFloor && !signal.aborted) {
      const index = await source.readIndex(READ_MS, signal);
      if (index !== undefined) this.leader.floor(index);
    }
    this.#isLearningFloor = false;
  }

  // --- entries

  async #pump(id: bigint): Promise<void> {
    if (this.#pumping.has(id)) return;
    this.#pumping.add(id);
    try {
      for (let batch = this.leader.next(id); batch !== undefined; batch = this.leader.next(id)) {
        const data = await this.#read(batch);
        if (data === undefined) {
          this.leader.lost(id);
          break;
        }
        const bytes = data.reduce((sum, { length }) => sum + length, 0);
        const head = this.leader.sending(id, batch, data.length, bytes);
        const { run } = batch;
        const type = run.kind === 'own' ? run.type : undefined;
        if (head !== undefined) this.#options.paths.get(id)?.append(head, run.term, data, type);
      }
    } catch (error) {
      this.#fail(error);
    } finally {
      this.#pumping.delete(id);
    }
  }

  /** undefined = our log begins behind it. Errors: LOG_DAMAGED, STANDBY_ENTRY. */
  async #read({ run }: Batch): Promise<readonly Uint8Array[] | undefined> {
    if (run.kind === 'own') {
      if (run.type !== EntryType.Normal) return run.data;
      return run.data.map(data => (this.#isOfMember(data) ? data : EMPTY_BYTES));
    }
    const { log } = this.#options;
    if (run.from <= log.base.index) return undefined;
    let entries: readonly Entry[];
    try {
      entries = await log.read(run.from, run.from + run.count - 1, BATCH_BYTES);
    } catch (error) {
      // It was trimmed, or begins anew behind a snapshot of the source.
      if (run.from <= log.base.index) return undefined;
      throw error;
    }
    return entries.map(entry => {
      try {
        this.#lookForCompaction(entry);
        return rewritten(entry);
      } catch (error) {
        if (!(error instanceof WireError)) throw error;
        const text = `entry ${entry.index} of the source: ${error.message}`;
        throw new SyncerError('STANDBY_ENTRY', text, {}, { cause: error });
      }
    });
  }

  /**
   * One that was removed has published its name before. Who has got a database since does not know it, and would end by that; for all others it is
   * of no matter any more.
   */
  #isOfMember(data: Uint8Array): boolean {
    const { id, others } = this.#options;
    const named = publishedBy(data) ?? id;
    return named === id || this.#members.has(named) || others.includes(named);
  }

  /** InternalRaftRequest: 7 compaction { 1 revision }. Members write the request first. */
  #lookForCompaction({ data }: Entry): void {
    if (data[0] !== COMPACTION_TAG) return;
    const request = decodeCompaction(new Reader(data, 1).nested());
    if (request.kind === 'compaction') this.#options.onCompaction(Number(request.revision));
  }

  // --- databases

  get #needsDatabase(): boolean {
    // The source has gone on without it: whoever leads next gives it one of the standby.
    if (this.leader.hasEnded || this.isChanging) return false;
    return this.leader.needsBase || this.leader.members.some(({ state }) => state === 'behind');
  }

  async #seed(): Promise<void> {
    if (this.#isSeeding) return;
    this.#isSeeding = true;
    const { signal, logger, note } = this.#options;
    let delayMs = AGAIN_MS;
    while (this.#needsDatabase && this.leader.isLeading && !signal.aborted) {
      try {
        await this.#seedOnce();
        delayMs = AGAIN_MS;
      } catch (error) {
        if (signal.aborted) break;
        const failure = toSyncerError(error);
        if (failure.code === 'STANDBY_AHEAD') {
          this.#fail(failure);
          break;
        }
        note(failure);
        const facts = { code: failure.code, reason: failure.message };
        logger.warn(facts, 'could not give the standby a database, trying again');
        await sleep(delayMs, undefined, { signal }).catch(() => undefined);
        delayMs = Math.min(2 * delayMs, MAX_AGAIN_MS);
      }
    }
    this.#isSeeding = false;
  }

  async #seedOnce(): Promise<void> {
    const { seeder, source, signal, logger } = this.#options;
    // Members may have shown clients all that the source has committed by now, and must not go back.
    const floor = await source.readIndex(READ_MS, signal);
    if (floor === undefined) return;
    if (this.leader.needsBase) {
      await this.#save(floor);
      await this.#refuseNewer();
      this.#take(this.leader.begin(seeder.newest ?? 0));
      logger.info(
        { source_index: seeder.newest },
        'the standby begins with a database of the source',
      );
      return;
    }
    for (const { id, state } of this.leader.members) {
      const member = this.#members.get(id);
      if (state === 'behind' && member !== undefined) await this.#install(member, floor);
    }
  }

  /** Has a snapshot that is not older than entry `floor`. Errors: those of Seeder.save, STANDBY_SNAPSHOT_OLD. */
  async #save(floor: number): Promise<void> {
    const { seeder } = this.#options;
    if ((seeder.newest ?? 0) >= floor) return;
    await seeder.save();
    const { newest = 0 } = seeder;
    if (newest >= floor) return;
    const text = `the member of the source that was asked has come to entry ${newest}, and ${floor} is committed`;
    throw new SyncerError('STANDBY_SNAPSHOT_OLD', text);
  }

  /**
   * A standby that has more than the source may be all that is left of it: a source that was restored from a backup must not take that
   * away. Errors: STANDBY_AHEAD, STANDBY_UNREACHABLE.
   */
  async #refuseNewer(): Promise<void> {
    const { seeder, highestRevision } = this.#options;
    const [source, standby] = [await seeder.newestRevision(), await highestRevision()];
    if (standby <= source) return;
    const text = `the standby is at revision ${standby}, the source at ${source}`;
    throw new SyncerError('STANDBY_AHEAD', text);
  }

  async #install(member: Member, floor: number): Promise<void> {
    const { seeder, log, logger } = this.#options;
    const { id } = member;
    const { newest = 0 } = seeder;
    // Our log has yet to come so far. A newer snapshot would have it wait for longer.
    const isAhead = newest > log.lastIndex;
    const joinsOn = newest >= log.base.index && !isAhead;
    const position = joinsOn ? this.leader.install(id, newest) : undefined;
    if (position === undefined) {
      if (newest < floor && !isAhead) await this.#save(floor);
      else await sleep(AGAIN_MS);
      return;
    }
    logger.info(
      { member: id.toString(16), ...position },
      'sends a member of the standby a database',
    );
    try {
      await seeder.send(member, position, this.leader.term);
    } finally {
      this.#take(this.leader.installed(id));
    }
  }

  /** Frees what no member needs that is there: databases, and entries when the log is half full. */
  async #tidy(): Promise<void> {
    const { seeder, log, maxLogBytes } = this.#options;
    const isSettled = this.leader.members.every(
      ({ state }) => state === 'following' || state === 'away',
    );
    // Whoever lacks entries when the following has ended can't be given a database of the source.
    if (!this.leader.isLeading || this.leader.hasEnded) return;
    try {
      if (isSettled && !this.#isSeeding && seeder.newest !== undefined) await seeder.clear();
      const share = log.sizeBytes / maxLogBytes;
      if (share > FULL_SHARE) {
        // A full log takes nothing more for anybody. Who hangs, or takes its database for long, gets another one.
        await log.trim(this.leader.confirmed);
      } else if (share > TIDY_SHARE && isSettled && !this.#isSeeding) {
        await log.trim(this.leader.neededFrom - 1);
      }
    } catch (error) {
      this.#fail(error);
    }
  }

  #fail(error: unknown): void {
    if (this.#hasFailed || this.#options.signal.aborted) return;
    this.#hasFailed = true;
    this.stop();
    this.#options.onFailed(toSyncerError(error));
  }
}
