import { SyncerError, toSyncerError } from '../base/errors/errors.ts';
import { Condition } from '../base/util/condition.ts';
import { type Entry, EntryType, type Message } from '../etcd/wire/types.ts';
import { Leader } from './core/leader.ts';
import { HandOver } from './core/leadership-transfer.ts';
import { flawOfChange, refusalOfChange } from './core/member-change.ts';
import { judgeProposal, publishedBy } from './core/proposal.ts';
import { Refusals } from './core/refusals.ts';
import type { LeaderEvent, LeaderReady, LeaderRecord } from './core/types.ts';
import { LeaderSteps } from './promote/leader-steps.ts';
import { RunReader, type RunReaderOptions } from './run-reader.ts';
import { DatabaseSupply, type DatabaseSupplyOptions, READ_MS } from './seeding/snapshot-supply.ts';

const TICK_MS = 50;
const TIDY_MS = 5_000;
/** ReadIndex requests in flight at the source. Further ones wait, and share the next request. */
const MAX_READS_IN_FLIGHT = 8;
/** Writes wait this long for the source to elect a leader: etcd's request timeout, after which no client waits for them. */
const LEADERLESS_MS = 7_000;
const MAX_LEADERLESS_BYTES = 16 * 1024 * 1024;
/** Time that members may need to apply a change of members. */
const CHANGE_MS = 10_000;
/** Shares of --log-max-size: above the first, entries go that all members have; above the second, those that a majority has. */
const TIDY_SHARE = 0.5;
const FULL_SHARE = 0.8;

/** The way to a real member, as MemberLink has it. */
export interface MemberPath {
  send(message: Message): void;
  append(head: Message, term: number, entries: readonly Uint8Array[], type?: number): void;
}

export interface StandbyNodeOptions
  extends DatabaseSupplyOptions,
    Pick<RunReaderOptions, 'onCompaction' | 'guardsOf'> {
  /** Our member that speaks. */
  readonly id: bigint;
  /** Our other members. */
  readonly others: readonly bigint[];
  readonly record: LeaderRecord | undefined;
  readonly write: (record: LeaderRecord) => Promise<void>;
  readonly paths: ReadonlyMap<bigint, MemberPath>;
  /** Proposes a client's write to the source, or returns false while that has no leader. undefined = writes are refused. */
  readonly forward: ((data: Uint8Array) => boolean) | undefined;
  /** Returns true when the source has been silent for so long that its followers would have lost their leader. */
  readonly isSourceLost: () => boolean;
  /** Returns a new ID for each request of ours. */
  readonly requestId: () => bigint;
  /** Reports an error that an operator should know of, and that does not stop us. */
  readonly report: (error: SyncerError) => void;
  readonly onFailed: (error: SyncerError) => void;
  readonly maxLogBytes: number;
}

/**
 * The shell around the pure leader: feeds it what the members and the source say, writes down what it wants written, and sends members what
 * they lack, read from our log of the source.
 */
export class StandbyNode {
  readonly leader: Leader;
  /** Notified after each step of the leader, and so at least with every tick. */
  readonly stepped = new Condition();
  readonly promotion: LeaderSteps;
  readonly #options: StandbyNodeOptions;
  readonly #runs: RunReader;
  readonly #databases: DatabaseSupply;
  readonly #pumping = new Set<bigint>();
  readonly #refusals = new Refusals();
  /** Requests by which members publish their names, until the log has begun: a member repeats one only after 7 s. */
  readonly #names = new Map<bigint, Uint8Array>();
  #questions: { readonly member: bigint; readonly context: Uint8Array }[] = [];
  #readsInFlight = 0;
  /** Forwarded writes that wait for the source to have a leader. */
  #leaderless: { readonly entry: Entry; readonly sinceMs: number }[] = [];
  #leaderlessBytes = 0;
  #isLearningFloor = false;
  #timer: NodeJS.Timeout | undefined;
  #tidying: NodeJS.Timeout | undefined;
  #hasFailed = false;
  #sentBytes = 0;
  /** Members that are above their quotas. */
  readonly #full = new Set<bigint>();
  /** When a change of members was made last. */
  #changedMs = Number.NEGATIVE_INFINITY;
  /** Clients' writes that wait for the outcome of a promotion; undefined = writes are not held. */
  #held: Entry[] | undefined;
  #handOver: HandOver | undefined;

  constructor(options: StandbyNodeOptions) {
    const { id, others, members, record, log, guardsOf, onCompaction } = options;
    this.#options = options;
    const ids = members.map(member => member.id);
    this.leader = new Leader({ id, members: ids, record, chance: Math.random });
    const memberIds = [id, ...others, ...ids];
    this.#runs = new RunReader({ log, memberIds, guardsOf, onCompaction });
    this.#databases = new DatabaseSupply(options, this.leader, {
      stepped: this.stepped,
      take: ready => this.#take(ready),
      isChanging: () => this.isChanging,
      fail: error => this.#fail(error),
    });
    this.promotion = new LeaderSteps(options, this.leader, {
      stepped: this.stepped,
      snapshots: this.#databases,
      take: ready => this.#take(ready),
      holdWrites: () => this.holdWrites(),
      isHandingOver: () => this.#handOver !== undefined,
      beginHandOver: successor => this.#beginHandOver(successor),
    });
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

  /** Bytes of the entries that were sent, summed over all members. */
  get sentBytes(): number {
    return this.#sentBytes;
  }

  /** True while a change of members may be under way. */
  get isChanging(): boolean {
    return performance.now() - this.#changedMs < CHANGE_MS;
  }

  /** True while members are left without a leader, as the source's followers are. A promotion ends it with its first entries. */
  get isCutOff(): boolean {
    const { hasEnded, owed, isEven } = this.leader;
    // While a promotion waits for a member that is behind, the others must not campaign: without pre-vote that deposes us.
    const needsLeader = hasEnded && (owed === 0 || !isEven);
    return !needsLeader && this.#options.isSourceLost();
  }

  /** Adds an entry of our own to the standby's log, when we lead. */
  add(data: Uint8Array): void {
    if (!this.isCutOff) this.#take(this.leader.add([data]));
  }

  /** Holds clients' writes: none is forwarded to the source any more. */
  holdWrites(): void {
    this.#held ??= [];
  }

  /** Stops holding writes, and handles the held ones as if they came now. */
  releaseWrites(): void {
    const held = this.#held ?? [];
    this.#held = undefined;
    for (const entry of held) this.#write(entry);
  }

  /** Begins the hand-over: real members lead, or are about to, and we only vote until our last member is removed. */
  #beginHandOver(successor: bigint | undefined): void {
    if (this.#handOver !== undefined) return;
    const { id, others, requestId, logger } = this.#options;
    const { isLeading, lastPosition: end } = this.leader;
    // A term that we have campaigned in without success may be above that of the member who leads, and would shut it out.
    const term = isLeading ? this.leader.term : 0;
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
      this.stepped.notify();
      return;
    }
    this.#take(this.leader.tick(nowMs, this.isCutOff));
    this.#retryLeaderless(nowMs);
    const own = [...this.#refusals.take(nowMs)];
    if (this.leader.takesEntries) {
      own.push(...this.#names.values());
      this.#names.clear();
    }
    if (own.length > 0) this.#take(this.leader.add(own));
  }

  #retryLeaderless(nowMs: number): void {
    this.#leaderlessBytes = 0;
    for (const { entry, sinceMs } of this.#leaderless.splice(0)) {
      if (nowMs - sinceMs < LEADERLESS_MS) this.#write(entry, sinceMs);
    }
  }

  #send(messages: readonly Message[]): void {
    for (const message of messages) this.#options.paths.get(message.to)?.send(message);
  }

  #take({ record, messages, events }: LeaderReady): void {
    if (this.#hasFailed || this.#options.signal.aborted) return;
    if (record !== undefined) void this.#record(record);
    this.#send(messages);
    for (const event of events) this.#handle(event);
    this.stepped.notify();
    if (this.leader.needsFloor) void this.#learnFloor();
    if (!this.leader.isLeading) return;
    for (const { id, state } of this.leader.members) {
      if (state === 'following') void this.#pump(id);
    }
    this.#databases.look();
  }

  async #record(record: LeaderRecord): Promise<void> {
    try {
      // After the end, the source does not send these entries again.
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
    // Every entry of ours would restart the members' election timers.
    if (this.isCutOff && !this.leader.hasEnded) return;
    const own: Uint8Array[] = [];
    for (const entry of entries) {
      if (entry.type === EntryType.ConfChange) {
        this.#changeMembers(Uint8Array.from(entry.data));
        continue;
      }
      const kind = judgeProposal(entry, from);
      // The bytes are a part of what the stream has read.
      const data = Uint8Array.from(entry.data);
      const isEarly = kind === 'own' && !this.leader.takesEntries;
      if (isEarly && publishedBy(data) !== undefined) this.#names.set(from, data);
      else if (kind === 'own') own.push(data);
      else if (kind === 'write') this.#write({ ...entry, data });
      else if (kind === 'no-space') this.#lacksSpace(from);
      else if (kind === 'alarm') this.#refusals.add(data);
      else this.#options.logger.debug({ member: from.toString(16) }, 'refused a proposal');
    }
    if (own.length > 0) this.#take(this.leader.add(own));
  }

  /** Reports a member above its quota, once. It still applies the source's entries, and raises the alarm with each. */
  #lacksSpace(member: bigint): void {
    if (this.#full.has(member)) return;
    this.#full.add(member);
    const text = `${member.toString(16)} is above its --quota-backend-bytes`;
    this.#options.report(new SyncerError('STANDBY_SPACE', text));
  }

  /**
   * Handles a request to add, remove or move a member. A member that is being given a database would miss the change,
   * and a second change may rest on the first: so changes are made one at a time, when all members follow. FedStandby
   * sees when members have applied one, and begins anew with them.
   */
  #changeMembers(data: Uint8Array): void {
    const { others, id, members, report, logger } = this.#options;
    const flaw = flawOfChange(data, {
      real: members.map(member => member.id),
      own: [id, ...others],
    });
    const isFree = this.#isSettled && !this.isChanging && !this.leader.hasEnded;
    const busy = isFree ? undefined : 'another change or a database is on its way: try again';
    const reason = flaw ?? busy;
    if (reason !== undefined) {
      report(new SyncerError('STANDBY_CHANGE_REFUSED', `not changed: ${reason}`));
      const refusal = this.leader.hasEnded ? undefined : refusalOfChange(data, id);
      if (refusal !== undefined) this.#take(this.leader.add([refusal], EntryType.ConfChange));
      return;
    }
    logger.info('a change of the members of the standby was asked for');
    this.#changedMs = performance.now();
    this.#take(this.leader.add([data], EntryType.ConfChange));
  }

  /** Takes a write of a client of the standby. Its member answers it when the entry comes back with the log. */
  #write(entry: Entry, sinceMs = performance.now()): void {
    // No write may get a revision that the source has given out.
    const { owed, isResetDue } = this.leader;
    if ((owed > 0 || isResetDue) && this.#handOver === undefined) this.holdWrites();
    if (this.#held !== undefined) this.#held.push(entry);
    else if (this.#handOver !== undefined) this.#handOver.hold([entry]);
    else if (this.leader.hasEnded) this.#take(this.leader.add([entry.data]));
    else if (this.#options.forward === undefined) this.#refusals.add(entry.data);
    else if (!this.#options.forward(entry.data) && this.#leaderlessBytes < MAX_LEADERLESS_BYTES) {
      this.#leaderless.push({ entry, sinceMs });
      this.#leaderlessBytes += entry.data.length;
    }
  }

  /**
   * Answers ReadIndex requests by asking the source. Requests that come meanwhile need a new question: writes may have
   * been acknowledged since the last.
   */
  async #answerReads(): Promise<void> {
    if (this.#readsInFlight >= MAX_READS_IN_FLIGHT) return;
    this.#readsInFlight += 1;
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
    this.#readsInFlight -= 1;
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

  async #pump(id: bigint): Promise<void> {
    if (this.#pumping.has(id)) return;
    this.#pumping.add(id);
    try {
      for (let batch = this.leader.next(id); batch !== undefined; batch = this.leader.next(id)) {
        const data = await this.#runs.read(batch.run);
        if (data === undefined) {
          this.leader.lost(id);
          break;
        }
        const bytes = data.reduce((sum, { length }) => sum + length, 0);
        const head = this.leader.sending(id, batch, data.length, bytes);
        const { run } = batch;
        const type = run.kind === 'own' ? run.type : undefined;
        if (head === undefined) continue;
        this.#options.paths.get(id)?.append(head, run.term, data, type);
        this.#sentBytes += bytes;
      }
    } catch (error) {
      this.#fail(error);
    } finally {
      this.#pumping.delete(id);
    }
  }

  /** True when all connected members follow, and no database is on its way. */
  get #isSettled(): boolean {
    const { members } = this.leader;
    return (
      !this.#databases.isBusy &&
      members.every(({ state }) => state === 'following' || state === 'away')
    );
  }

  /** Frees what no connected member needs: databases, and entries when the log is half full. */
  async #tidy(): Promise<void> {
    const { seeder, log, maxLogBytes } = this.#options;
    // After the end of following, a member that lacks entries can't be given a database of the source.
    if (!this.leader.isLeading || this.leader.hasEnded) return;
    try {
      if (this.#isSettled && seeder.newest !== undefined) await seeder.clear();
      const share = log.sizeBytes / maxLogBytes;
      if (share > FULL_SHARE) {
        // A full log stalls all members. A member that hangs, or is slow to take its database, gets a new database.
        await log.trim(this.leader.dispensable);
      } else if (share > TIDY_SHARE && this.#isSettled) {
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
