import { SyncerError, toSyncerError } from '../base/errors/errors.ts';
import { Condition } from '../base/util/condition.ts';
import { type Entry, EntryType, type Message, MessageType } from '../etcd/wire/types.ts';
import { Cleanup, type CleanupOptions } from './cleanup.ts';
import { Leader, type LeaderOptions } from './core/leader.ts';
import { FIRST_RETRY_MS, LeadershipTransfer } from './core/leadership-transfer.ts';
import { encodeChangeRejection, validateMemberChange } from './core/member-change.ts';
import { classifyProposal, publishedBy } from './core/proposal.ts';
import { ReadResponses } from './core/read-responses.ts';
import type { Claim, LeaderEvent, LeaderReady, LeaderRecord } from './core/types.ts';
import { WriteRejections } from './core/write-rejections.ts';
import { LeaderSteps } from './promote/leader-steps.ts';
import { RunReader, type RunReaderOptions } from './run-reader.ts';
import {
  READ_INDEX_TIMEOUT_MS,
  SnapshotSupply,
  type SnapshotSupplyOptions,
} from './seeding/snapshot-supply.ts';

const TICK_MS = 50;
/**
 * Maximum ReadIndex requests in flight to the source. Further reads wait and share the next
 * request.
 */
const MAX_READS_IN_FLIGHT = 8;
/**
 * How long a forwarded write waits for the source to elect a leader. This is etcd's request
 * timeout, after which no client is waiting.
 */
const LEADERLESS_TIMEOUT_MS = 7_000;
export const MAX_LEADERLESS_BYTES = 64 * 1024 * 1024;
/** How long the members may take to apply a membership change. */
const MEMBER_CHANGE_MS = 10_000;

/** The connection to one of the standby's etcd members. `MemberLink` implements it. */
export interface MemberTransport {
  send(message: Message): void;
  append(head: Message, term: number, entries: readonly Uint8Array[], type?: number): void;
}

export interface StandbyNodeOptions
  extends SnapshotSupplyOptions,
    CleanupOptions,
    Pick<LeaderOptions, 'holdsTakeover'>,
    Pick<RunReaderOptions, 'onCompaction' | 'guardsOf'> {
  /**
   * The virtual member that acts as the leader. Virtual members are in the standby's member list,
   * but are played by etcd-syncer. The real members are etcd servers.
   */
  readonly id: bigint;
  /** The other virtual members. */
  readonly others: readonly bigint[];
  readonly record: LeaderRecord | undefined;
  readonly claim?: Claim | undefined;
  readonly write: (record: LeaderRecord) => Promise<void>;
  readonly transports: ReadonlyMap<bigint, MemberTransport>;
  /**
   * Proposes a client's write to the source, or returns false if that is not possible yet.
   * undefined if writes are rejected.
   */
  readonly forward: ((data: Uint8Array) => boolean) | undefined;
  /**
   * Returns true if the source has been silent for so long that its followers would have lost their
   * leader.
   */
  readonly isSourceLost: () => boolean;
  /**
   * Called when the members reject a leader that has ended replication. Returns false if they must
   * not be helped to elect their own.
   */
  readonly confirmYield?: (() => boolean) | undefined;
  /** Returns a new ID for each injected request. */
  readonly requestId: () => bigint;
  /** Reports a non-fatal error to the operator. */
  readonly report: (error: SyncerError) => void;
  readonly onFailed: (error: SyncerError) => void;
}

/**
 * Makes etcd-syncer the raft leader of the standby. It drives the pure `Leader` and performs its
 * I/O: feeds it messages from the members and commits from the source, persists its state, and
 * sends the members their entries from the local log. It also routes the reads and writes of the
 * standby's clients.
 *
 * Besides source entries, the standby's log has injected entries (kind `own`), such as the members'
 * logins. `leader.hasEnded` means that a promotion has ended replication; etcd-syncer still leads
 * until the leadership transfer. The methods `committed`, `received`, `connected` and
 * `disconnected` are event handlers. core/types.ts explains the leader's events.
 */
export class StandbyNode {
  readonly leader: Leader;
  /** Notified after each step of the leader, and therefore at least once per tick. */
  readonly stepped = new Condition();
  readonly promotion: LeaderSteps;
  readonly #options: StandbyNodeOptions;
  readonly #runs: RunReader;
  readonly #snapshots: SnapshotSupply;
  readonly #cleanup: Cleanup;
  readonly #sendingTo = new Set<bigint>();
  readonly #rejections = new WriteRejections();
  /**
   * Requests that publish a member's attributes, which arrived before the leader could append
   * entries. They are queued because the member would retry only after 7 s.
   */
  readonly #pendingPublishes = new Map<bigint, Uint8Array>();
  #pendingReads: { readonly member: bigint; readonly context: Uint8Array }[] = [];
  #readsInFlight = 0;
  readonly #readResponses = new ReadResponses();
  /** Forwarded writes that are waiting for the source to elect a leader. */
  #awaitingSourceLeader: { readonly entry: Entry; readonly sinceMs: number }[] = [];
  #leaderlessBytes = 0;
  #isFetchingSourceCommit = false;
  #timer: NodeJS.Timeout | undefined;
  #hasFailed = false;
  #isClaimRefused = false;
  #sentBytes = 0;
  /** Members that have been reported as over their quota. */
  readonly #overQuota = new Set<bigint>();
  /** When the last membership change was proposed. */
  #changedMs = Number.NEGATIVE_INFINITY;
  /**
   * Client writes that are waiting for the outcome of a promotion; undefined while writes are not
   * held.
   */
  #heldWrites: Entry[] | undefined;
  #leadershipTransfer: LeadershipTransfer | undefined;

  constructor(options: StandbyNodeOptions) {
    const { id, others, members, record, claim, holdsTakeover, log, guardsOf, onCompaction } =
      options;
    this.#options = options;
    const ids = members.map(member => member.id);
    this.leader = new Leader({
      id,
      members: ids,
      record,
      claim,
      holdsTakeover,
      random: Math.random,
    });
    const memberIds = [id, ...others, ...ids];
    this.#runs = new RunReader({ log, memberIds, guardsOf, onCompaction });
    this.#snapshots = new SnapshotSupply(options, this.leader, {
      stepped: this.stepped,
      handleReady: ready => this.#handleReady(ready),
      isChangingMembers: () => this.isChangingMembers,
      fail: error => this.#fail(error),
    });
    this.#cleanup = new Cleanup(options, this.leader, {
      snapshots: this.#snapshots,
      areAllFollowing: () => this.#areAllFollowing,
      fail: error => this.#fail(error),
    });
    this.promotion = new LeaderSteps(options, this.leader, {
      stepped: this.stepped,
      snapshots: this.#snapshots,
      handleReady: ready => this.#handleReady(ready),
      holdWrites: () => this.holdWrites(),
      isTransferringLeadership: () => this.#leadershipTransfer !== undefined,
      startLeadershipTransfer: successor => this.#startLeadershipTransfer(successor),
    });
  }

  start(): void {
    this.#timer ??= setInterval(() => this.#tick(), TICK_MS);
    this.#cleanup.start();
    this.#continueCampaign();
  }

  stop(): void {
    clearInterval(this.#timer);
    this.#cleanup.stop();
    this.#timer = undefined;
  }

  /** Call this when source entries up to `index` are committed and stored locally. */
  committed(index: number): void {
    this.#handleReady(this.leader.committed(index));
  }

  received(message: Message): void {
    if (this.#leadershipTransfer === undefined) this.#handleReady(this.leader.step(message));
    else this.#send(this.#leadershipTransfer.step(message, performance.now()));
    this.#continueCampaign();
  }

  connected(id: bigint): void {
    this.#handleReady(this.leader.connected(id));
  }

  disconnected(id: bigint): void {
    this.leader.disconnected(id);
    // It may return with a higher quota.
    this.#overQuota.delete(id);
  }

  /** True if the member has proposed a NOSPACE alarm since it connected. */
  wantsSpaceAlarm(id: bigint): boolean {
    return this.#overQuota.has(id);
  }

  /** The bytes of all entries sent, summed over all members. */
  get sentBytes(): number {
    return this.#sentBytes;
  }

  /** True if a member has entries beyond the claim (`Claim`). */
  get isClaimRefused(): boolean {
    return this.#isClaimRefused;
  }

  /** Call this when the claimed cluster has removed the virtual members. */
  refuseClaim(): void {
    this.#isClaimRefused = true;
  }

  /** True while a membership change may be in progress. */
  get isChangingMembers(): boolean {
    return performance.now() - this.#changedMs < MEMBER_CHANGE_MS;
  }

  /**
   * True while the source is lost and the members are deliberately left without a leader, so that
   * their clients see the same outage as at the source's own followers. During a failover,
   * heartbeats resume once revisions have been skipped, or earlier if a member lags.
   */
  get isWithholdingHeartbeats(): boolean {
    const { hasEnded, revisionsToSkip, areAllCaughtUp } = this.leader;
    // While a promotion waits for a lagging member, the others must not campaign: without pre-vote,
    // that would depose the leader.
    const needsLeader = hasEnded && (revisionsToSkip === 0 || !areAllCaughtUp);
    return !needsLeader && this.#options.isSourceLost();
  }

  /**
   * Injects an entry into the standby's log. Does nothing unless etcd-syncer is the leader and is
   * sending heartbeats.
   */
  add(data: Uint8Array): void {
    if (!this.isWithholdingHeartbeats) this.#handleReady(this.leader.add([data]));
  }

  /** Starts holding client writes instead of forwarding or rejecting them. */
  holdWrites(): void {
    this.#heldWrites ??= [];
  }

  /** Stops holding writes, and handles the held ones as if they had just arrived. */
  releaseWrites(): void {
    const held = this.#heldWrites ?? [];
    this.#heldWrites = undefined;
    for (const entry of held) this.#handleWrite(entry);
  }

  /**
   * Starts the leadership transfer. From now on a real member leads, or is about to. The virtual
   * member that has led so far acts as a follower until it is removed.
   */
  #startLeadershipTransfer(successor: bigint | undefined): void {
    if (this.#leadershipTransfer !== undefined) return;
    const { id, others, requestId, logger } = this.#options;
    const { isLeading, lastPosition: end } = this.leader;
    // The term of a failed campaign may be higher than the real leader's term, whose messages would
    // then be ignored.
    const term = isLeading ? this.leader.term : 0;
    this.#leadershipTransfer = new LeadershipTransfer({
      id,
      others,
      end,
      term,
      successor,
      requestId,
    });
    const held = this.#heldWrites ?? [];
    this.#heldWrites = undefined;
    this.#leadershipTransfer.hold(held);
    logger.info(
      { successor: successor?.toString(16) },
      'transferring leadership to a standby member',
    );
    if (this.#timer !== undefined) {
      clearInterval(this.#timer);
      this.#timer = setInterval(() => this.#tick(), FIRST_RETRY_MS);
    }
    this.#tick();
  }

  #yieldLeadership(): void {
    if (this.#options.confirmYield?.() !== false) this.#startLeadershipTransfer(undefined);
  }

  /** Takes an election's next step without waiting for a tick, since clients are waiting too. */
  #continueCampaign(): void {
    const isCampaigning = !this.leader.isLeading && this.#leadershipTransfer === undefined;
    if (isCampaigning && this.#timer !== undefined) this.#tick();
  }

  #tick(): void {
    const nowMs = performance.now();
    if (this.#leadershipTransfer !== undefined) {
      this.#send(this.#leadershipTransfer.tick(nowMs));
      this.stepped.notify();
      return;
    }
    this.#handleReady(this.leader.tick(nowMs, this.isWithholdingHeartbeats));
    this.#retryLeaderless(nowMs);
    const injected = [...this.#rejections.take(nowMs)];
    if (this.leader.acceptsEntries) {
      injected.push(...this.#pendingPublishes.values());
      this.#pendingPublishes.clear();
    }
    if (injected.length > 0) this.#handleReady(this.leader.add(injected));
  }

  #retryLeaderless(nowMs: number): void {
    this.#leaderlessBytes = 0;
    for (const { entry, sinceMs } of this.#awaitingSourceLeader.splice(0)) {
      if (nowMs - sinceMs < LEADERLESS_TIMEOUT_MS) this.#handleWrite(entry, sinceMs);
    }
  }

  #send(messages: readonly Message[]): void {
    for (const message of messages) {
      const { type, to, entries } = message;
      const context = type === MessageType.ReadIndexResp ? entries[0]?.data : undefined;
      if (context === undefined || this.#readResponses.take(to, context, performance.now()))
        this.#options.transports.get(to)?.send(message);
    }
  }

  #handleReady({ record, messages, events }: LeaderReady): void {
    if (this.#hasFailed || this.#options.signal.aborted) return;
    if (record !== undefined) void this.#persist(record);
    this.#send(messages);
    for (const event of events) this.#handleEvent(event);
    this.stepped.notify();
    if (this.leader.needsSourceCommit) void this.#fetchSourceCommit();
    if (!this.leader.isLeading) return;
    for (const { id, state } of this.leader.members) {
      if (state === 'following') void this.#sendEntries(id);
    }
    this.#snapshots.poll();
  }

  async #persist(record: LeaderRecord): Promise<void> {
    try {
      // Sync the log first: once replication has ended, the source will not send these entries
      // again.
      if (record.ended !== undefined) await this.#options.log.sync();
      await this.#options.write(record);
    } catch (error) {
      this.#fail(error);
      return;
    }
    this.#handleReady(this.leader.recorded());
    this.#continueCampaign();
  }

  #handleEvent(event: LeaderEvent): void {
    const { logger, report } = this.#options;
    if (event.kind === 'leading')
      logger.info({ term: event.term }, 'elected leader of the standby');
    else if (event.kind === 'stepped-down') {
      logger.warn(
        { term: event.term },
        'a standby member has a higher term; stepping down and campaigning again',
      );
    } else if (event.kind === 'led-elsewhere') {
      if (this.leader.hasEnded) this.#yieldLeadership();
      else
        report(
          new SyncerError('STANDBY_LED', "the standby's members are following another leader"),
        );
    } else if (event.kind === 'unknown-history') {
      const holder =
        event.member === undefined ? 'a majority of its members' : event.member.toString(16);
      const text = `the standby has entries that are unknown to this data directory (on ${holder}), so all members will be reseeded`;
      report(new SyncerError('STANDBY_BEGINS_ANEW', text));
    } else if (event.kind === 'read-index') {
      this.#readResponses.requested(event.member, event.context, performance.now());
      this.#pendingReads.push(event);
      void this.#answerReads();
    } else if (event.kind === 'given-away') this.#yieldLeadership();
    else if (event.kind === 'claim-refused') this.#isClaimRefused = true;
    else this.#handleProposals(event.member, event.entries);
  }

  #handleProposals(from: bigint, entries: readonly Entry[]): void {
    // Drop the proposals. Appending one would reset the members' election timers, just as the
    // withheld heartbeats would.
    if (this.isWithholdingHeartbeats && !this.leader.hasEnded) return;
    const injected: Uint8Array[] = [];
    for (const entry of entries) {
      if (entry.type === EntryType.ConfChange) {
        this.#changeMembers(Uint8Array.from(entry.data));
        continue;
      }
      const kind = classifyProposal(entry, from);
      // Copy the data, which is a view into the stream's read buffer.
      const data = Uint8Array.from(entry.data);
      const isEarly = kind === 'own' && !this.leader.acceptsEntries;
      if (isEarly && publishedBy(data) !== undefined) this.#pendingPublishes.set(from, data);
      else if (kind === 'own') injected.push(data);
      else if (kind === 'write') this.#handleWrite({ ...entry, data });
      else if (kind === 'no-space') this.#reportOverQuota(from);
      else if (kind === 'alarm') this.#rejections.add(data);
      else
        this.#options.logger.debug(
          { member: from.toString(16) },
          'dropped an invalid proposal from a standby member',
        );
    }
    if (injected.length > 0) this.#handleReady(this.leader.add(injected));
  }

  /**
   * Reports, once, that a member is over its quota. It keeps applying source entries, and proposes
   * the alarm again with each.
   */
  #reportOverQuota(member: bigint): void {
    if (this.#overQuota.has(member)) return;
    this.#overQuota.add(member);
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
    const violation = validateMemberChange(data, {
      real: members.map(member => member.id),
      virtual: [id, ...others],
    });
    const canChange = this.#areAllFollowing && !this.isChangingMembers && !this.leader.hasEnded;
    const busy = canChange
      ? undefined
      : 'another membership change or a snapshot transfer is in progress; try again later';
    const reason = violation ?? busy;
    if (reason !== undefined) {
      report(new SyncerError('STANDBY_CHANGE_REFUSED', `membership change rejected: ${reason}`));
      const rejection = this.leader.hasEnded ? undefined : encodeChangeRejection(data, id);
      if (rejection !== undefined)
        this.#handleReady(this.leader.add([rejection], EntryType.ConfChange));
      return;
    }
    logger.info('proposing a membership change requested at the standby');
    this.#changedMs = performance.now();
    this.#handleReady(this.leader.add([data], EntryType.ConfChange));
  }

  /**
   * Handles a write from a client of the standby. The client's member responds when it applies the
   * entry with the request's ID.
   */
  #handleWrite(entry: Entry, sinceMs = performance.now()): void {
    // During a failover, hold writes until revisions have been skipped and watches cancelled. A
    // write must not get a revision that the lost source has already issued.
    const { revisionsToSkip, isResetDue } = this.leader;
    if ((revisionsToSkip > 0 || isResetDue) && this.#leadershipTransfer === undefined)
      this.holdWrites();
    if (this.#heldWrites !== undefined) this.#heldWrites.push(entry);
    else if (this.#leadershipTransfer !== undefined) this.#leadershipTransfer.hold([entry]);
    else if (this.leader.hasEnded) this.#handleReady(this.leader.add([entry.data]));
    else if (this.#options.forward === undefined) this.#rejections.add(entry.data);
    else if (!this.#options.forward(entry.data) && this.#leaderlessBytes < MAX_LEADERLESS_BYTES) {
      this.#awaitingSourceLeader.push({ entry, sinceMs });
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
    while (this.#pendingReads.length > 0 && !signal.aborted) {
      const reads = this.#pendingReads;
      this.#pendingReads = [];
      // Cancelling a failover's watches may need a login, which starts with a linearizable read.
      // The source is gone by then, and the virtual members still rule out another leader.
      const { isResetDue, revisionsToSkip, endedAt } = this.leader;
      const isFinal = isResetDue && revisionsToSkip === 0;
      const index = isFinal ? endedAt : await source.readIndex(READ_INDEX_TIMEOUT_MS, signal);
      if (index === undefined) continue;
      for (const { member, context } of reads) {
        this.#handleReady(this.leader.answerRead(member, context, index));
      }
    }
    this.#readsInFlight -= 1;
  }

  async #fetchSourceCommit(): Promise<void> {
    if (this.#isFetchingSourceCommit) return;
    this.#isFetchingSourceCommit = true;
    const { source, signal } = this.#options;
    while (this.leader.needsSourceCommit && !signal.aborted) {
      const index = await source.readIndex(READ_INDEX_TIMEOUT_MS, signal);
      if (index !== undefined) this.leader.setSourceCommit(index);
    }
    this.#isFetchingSourceCommit = false;
  }

  async #sendEntries(id: bigint): Promise<void> {
    if (this.#sendingTo.has(id)) return;
    this.#sendingTo.add(id);
    try {
      for (let batch = this.leader.next(id); batch !== undefined; batch = this.leader.next(id)) {
        const data = await this.#runs.read(batch.run);
        if (data === undefined) {
          this.leader.markBehind(id);
          break;
        }
        const bytes = data.reduce((sum, { length }) => sum + length, 0);
        const head = this.leader.prepareAppend(id, batch, data.length, bytes);
        const { run } = batch;
        const type = run.kind === 'own' ? run.type : undefined;
        if (head === undefined) continue;
        this.#options.transports.get(id)?.append(head, run.term, data, type);
        this.#sentBytes += bytes;
      }
    } catch (error) {
      this.#fail(error);
    } finally {
      this.#sendingTo.delete(id);
    }
  }

  /** True if all connected members are following and no snapshot is being prepared or sent. */
  get #areAllFollowing(): boolean {
    const { members } = this.leader;
    return (
      !this.#snapshots.isBusy &&
      members.every(({ state }) => state === 'following' || state === 'away')
    );
  }

  #fail(error: unknown): void {
    if (this.#hasFailed || this.#options.signal.aborted) return;
    this.#hasFailed = true;
    this.stop();
    this.#options.onFailed(toSyncerError(error));
  }
}
