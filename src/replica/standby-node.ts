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
/**
 * Maximum ReadIndex requests in flight to the source. Further reads wait and share the next
 * request.
 */
const MAX_READS_IN_FLIGHT = 8;
/**
 * How long a forwarded write waits for the source to elect a leader. This is etcd's request
 * timeout, after which no client is waiting.
 */
const LEADERLESS_MS = 7_000;
const MAX_LEADERLESS_BYTES = 16 * 1024 * 1024;
/** How long the members may take to apply a membership change. */
const CHANGE_MS = 10_000;
/**
 * Fractions of --log-max-size. Above the first, entries that all members have are trimmed. Above
 * the second, so are those that only a majority has.
 */
const TIDY_SHARE = 0.5;
const FULL_SHARE = 0.8;

/** The connection to a real member. `MemberLink` implements it. */
export interface MemberPath {
  send(message: Message): void;
  append(head: Message, term: number, entries: readonly Uint8Array[], type?: number): void;
}

export interface StandbyNodeOptions
  extends DatabaseSupplyOptions,
    Pick<RunReaderOptions, 'onCompaction' | 'guardsOf'> {
  /** The virtual member that acts as the leader. */
  readonly id: bigint;
  /** The other virtual members. */
  readonly others: readonly bigint[];
  readonly record: LeaderRecord | undefined;
  readonly write: (record: LeaderRecord) => Promise<void>;
  readonly paths: ReadonlyMap<bigint, MemberPath>;
  /**
   * Proposes a client's write to the source, or returns false if the source has no leader.
   * undefined if writes are rejected.
   */
  readonly forward: ((data: Uint8Array) => boolean) | undefined;
  /**
   * Returns true if the source has been silent for so long that its followers would have lost their
   * leader.
   */
  readonly isSourceLost: () => boolean;
  /** Returns a new ID for each injected request. */
  readonly requestId: () => bigint;
  /** Reports a non-fatal error to the operator. */
  readonly report: (error: SyncerError) => void;
  readonly onFailed: (error: SyncerError) => void;
  readonly maxLogBytes: number;
}

/**
 * Drives the pure `Leader` and performs its I/O: feeds it messages from the members and commits
 * from the source, persists its records, and sends the members their entries from the local log.
 * Also routes the reads and writes of the standby's clients.
 */
export class StandbyNode {
  readonly leader: Leader;
  /** Notified after each step of the leader, and therefore at least once per tick. */
  readonly stepped = new Condition();
  readonly promotion: LeaderSteps;
  readonly #options: StandbyNodeOptions;
  readonly #runs: RunReader;
  readonly #databases: DatabaseSupply;
  readonly #pumping = new Set<bigint>();
  readonly #refusals = new Refusals();
  /**
   * Requests that publish a member's attributes, held until the log has started. A member would
   * retry only after 7 s.
   */
  readonly #names = new Map<bigint, Uint8Array>();
  #questions: { readonly member: bigint; readonly context: Uint8Array }[] = [];
  #readsInFlight = 0;
  /** Forwarded writes that are waiting for the source to elect a leader. */
  #leaderless: { readonly entry: Entry; readonly sinceMs: number }[] = [];
  #leaderlessBytes = 0;
  #isLearningFloor = false;
  #timer: NodeJS.Timeout | undefined;
  #tidying: NodeJS.Timeout | undefined;
  #hasFailed = false;
  #sentBytes = 0;
  /** Members that have been reported as over their quota. */
  readonly #full = new Set<bigint>();
  /** When the last membership change was proposed. */
  #changedMs = Number.NEGATIVE_INFINITY;
  /**
   * Client writes that are waiting for the outcome of a promotion; undefined while writes are not
   * held.
   */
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

  /** Call this when source entries up to `index` are committed and stored locally. */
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

  /** The bytes of all entries sent, summed over all members. */
  get sentBytes(): number {
    return this.#sentBytes;
  }

  /** True while a membership change may be in progress. */
  get isChanging(): boolean {
    return performance.now() - this.#changedMs < CHANGE_MS;
  }

  /**
   * True while the source is lost and the members are deliberately left without a leader, like the
   * source's own followers. A promotion ends this with its first entries.
   */
  get isCutOff(): boolean {
    const { hasEnded, owed, isEven } = this.leader;
    // While a promotion waits for a lagging member, the others must not campaign: without pre-vote,
    // that would depose the leader.
    const needsLeader = hasEnded && (owed === 0 || !isEven);
    return !needsLeader && this.#options.isSourceLost();
  }

  /**
   * Injects an entry into the standby's log. Does nothing unless etcd-syncer is actively leading.
   */
  add(data: Uint8Array): void {
    if (!this.isCutOff) this.#take(this.leader.add([data]));
  }

  /** Starts holding client writes instead of forwarding or rejecting them. */
  holdWrites(): void {
    this.#held ??= [];
  }

  /** Stops holding writes, and handles the held ones as if they had just arrived. */
  releaseWrites(): void {
    const held = this.#held ?? [];
    this.#held = undefined;
    for (const entry of held) this.#write(entry);
  }

  /**
   * Starts the leadership transfer. From now on a real member leads, or is about to, and the last
   * virtual member only votes until it is removed.
   */
  #beginHandOver(successor: bigint | undefined): void {
    if (this.#handOver !== undefined) return;
    const { id, others, requestId, logger } = this.#options;
    const { isLeading, lastPosition: end } = this.leader;
    // The term of a failed campaign may be higher than the real leader's term, whose messages would
    // then be ignored.
    const term = isLeading ? this.leader.term : 0;
    this.#handOver = new HandOver({ id, others, end, term, successor, requestId });
    const held = this.#held ?? [];
    this.#held = undefined;
    this.#handOver.hold(held);
    logger.info({ successor: successor?.toString(16) }, 'transferring leadership to a standby member');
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
      // Sync the log first: once replication has ended, the source will not send these entries
      // again.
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
    if (event.kind === 'leading') logger.info({ term: event.term }, 'elected leader of the standby');
    else if (event.kind === 'stepped-down') {
      logger.warn(
        { term: event.term },
        'a standby member has a higher term; stepping down and campaigning again',
      );
    } else if (event.kind === 'led-elsewhere') {
      if (this.leader.hasEnded) this.#beginHandOver(undefined);
      else report(new SyncerError('STANDBY_LED', "the standby's members are following another leader"));
    } else if (event.kind === 'unknown-history') {
      const who = event.member === undefined ? 'a majority of its members' : event.member.toString(16);
      const text = `the standby has entries that are unknown to this data directory (on ${who}), so all members will be reseeded`;
      report(new SyncerError('STANDBY_BEGINS_ANEW', text));
    } else if (event.kind === 'read-index') {
      this.#questions.push(event);
      void this.#answerReads();
    } else if (event.kind === 'given-away') this.#beginHandOver(undefined);
    else this.#proposed(event.member, event.entries);
  }

  #proposed(from: bigint, entries: readonly Entry[]): void {
    // Drop the proposals: every injected entry would reset the members' election timers.
    if (this.isCutOff && !this.leader.hasEnded) return;
    const own: Uint8Array[] = [];
    for (const entry of entries) {
      if (entry.type === EntryType.ConfChange) {
        this.#changeMembers(Uint8Array.from(entry.data));
        continue;
      }
      const kind = judgeProposal(entry, from);
      // Copy the data, which is a view into the stream's read buffer.
      const data = Uint8Array.from(entry.data);
      const isEarly = kind === 'own' && !this.leader.takesEntries;
      if (isEarly && publishedBy(data) !== undefined) this.#names.set(from, data);
      else if (kind === 'own') own.push(data);
      else if (kind === 'write') this.#write({ ...entry, data });
      else if (kind === 'no-space') this.#lacksSpace(from);
      else if (kind === 'alarm') this.#refusals.add(data);
      else this.#options.logger.debug({ member: from.toString(16) }, 'dropped an invalid proposal from a standby member');
    }
    if (own.length > 0) this.#take(this.leader.add(own));
  }

  /**
   * Reports, once, that a member is over its quota. It keeps applying source entries, and proposes
   * the alarm again with each.
   */
  #lacksSpace(member: bigint): void {
    if (this.#full.has(member)) return;
    this.#full.add(member);
    const text = `standby member ${member.toString(16)} has exceeded its --quota-backend-bytes`;
    this.#options.report(new SyncerError('STANDBY_SPACE', text));
  }

  /**
   * Handles a request to add, remove or update a member. Changes are made one at a time, and only
   * while all connected members are following: a member that is receiving a snapshot would miss the
   * change, and a second change may depend on the first. `ReplicaSession` detects when the change
   * has been applied, and ends so that a new session can start.
   */
  #changeMembers(data: Uint8Array): void {
    const { others, id, members, report, logger } = this.#options;
    const flaw = flawOfChange(data, {
      real: members.map(member => member.id),
      own: [id, ...others],
    });
    const isFree = this.#isSettled && !this.isChanging && !this.leader.hasEnded;
    const busy = isFree ? undefined : 'another membership change or a snapshot transfer is in progress; try again later';
    const reason = flaw ?? busy;
    if (reason !== undefined) {
      report(new SyncerError('STANDBY_CHANGE_REFUSED', `membership change rejected: ${reason}`));
      const refusal = this.leader.hasEnded ? undefined : refusalOfChange(data, id);
      if (refusal !== undefined) this.#take(this.leader.add([refusal], EntryType.ConfChange));
      return;
    }
    logger.info('proposing a membership change requested at the standby');
    this.#changedMs = performance.now();
    this.#take(this.leader.add([data], EntryType.ConfChange));
  }

  /**
   * Handles a write from a client of the standby. The client's member responds when it applies the
   * entry with the request's ID.
   */
  #write(entry: Entry, sinceMs = performance.now()): void {
    // A write must not get a revision that the source has already issued.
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
   * Answers the members' ReadIndex requests with the source's commit index. A request that arrives
   * during a query needs a new one, because the source may have acknowledged more writes in
   * between.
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

  /** True if all connected members are following and no snapshot is being prepared or sent. */
  get #isSettled(): boolean {
    const { members } = this.leader;
    return (
      !this.#databases.isBusy &&
      members.every(({ state }) => state === 'following' || state === 'away')
    );
  }

  /** Frees what no connected member needs: snapshots, and log entries once the log is half full. */
  async #tidy(): Promise<void> {
    const { seeder, log, maxLogBytes } = this.#options;
    // Keep everything once replication has ended: a member that lacks entries can no longer be sent
    // a snapshot of the source.
    if (!this.leader.isLeading || this.leader.hasEnded) return;
    try {
      if (this.#isSettled && seeder.newest !== undefined) await seeder.clear();
      const share = log.sizeBytes / maxLogBytes;
      if (share > FULL_SHARE) {
        // A full log would stall all members. Trim past a member that hangs or is slow to install
        // its snapshot, and reseed it later.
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
