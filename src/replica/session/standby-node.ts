import { SyncerError, toSyncerError } from '../../base/errors/errors.ts';
import { Condition } from '../../base/util/condition.ts';
import { startTicking, type Ticker } from '../../base/util/pause.ts';
import { EntryType, type Message, MessageType } from '../../etcd/wire/types.ts';
import { HEARTBEAT_MS, Leader } from '../core/leader.ts';
import { FIRST_RETRY_MS, LeadershipTransfer } from '../core/leadership-transfer.ts';
import { isAddedBy } from '../core/member-change.ts';
import { ReadResponses } from '../core/read-responses.ts';
import type {
  Claim,
  LeaderEvent,
  LeaderOptions,
  LeaderReady,
  LeaderRecord,
  SourceRange,
} from '../core/types.ts';
import { ClientRequests, type ClientRequestsOptions } from '../requests/client-requests.ts';
import {
  READ_INDEX_TIMEOUT_MS,
  SnapshotSupply,
  type SnapshotSupplyOptions,
} from '../seeding/snapshot-supply.ts';
import { Cleanup, type CleanupOptions } from './cleanup.ts';
import { LeaderSteps, type LeaderStepsOptions } from './leader-steps.ts';
import { RunReader, type RunReaderOptions } from './run-reader.ts';

const TICK_MS = 50;
/** Several of etcd's default election timeouts. */
const STALL_MS = 5_000;
/** A leader learns of a higher term from the response to its next heartbeat. */
const STEP_DOWN_MS = 1_000;

/** The connection to one of the standby's etcd members. `MemberLink` implements it. */
export interface MemberTransport {
  send(message: Message): void;
  append(head: Message, term: number, entries: readonly Uint8Array[], type?: number): void;
}

export interface StandbyNodeOptions
  extends SnapshotSupplyOptions,
    CleanupOptions,
    ClientRequestsOptions,
    Pick<LeaderOptions, 'holdsTakeover'>,
    Pick<LeaderStepsOptions, 'departing'>,
    Pick<RunReaderOptions, 'onEntry' | 'onCompaction' | 'guardsOf' | 'isMember'> {
  /** The real members, until `setMembers`. */
  readonly voters: readonly bigint[];
  readonly nonVoters: readonly bigint[];
  readonly record: LeaderRecord | undefined;
  readonly claim?: Claim | undefined;
  readonly write: (record: LeaderRecord) => Promise<void>;
  readonly transports: ReadonlyMap<bigint, MemberTransport>;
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
  /** Called before each vote after such a rejection. It may end the session, and never rejects. */
  readonly checkCandidate?: (id: bigint) => Promise<void>;
  /** Returns a new ID for each injected request. */
  readonly requestId: () => bigint;
  readonly onFailed: (error: SyncerError) => void;
}

/**
 * Makes etcd-syncer the raft leader of the standby. It drives the pure `Leader` and performs its
 * I/O: feeds it messages from the members and commits from the source, persists its state, and
 * sends the members their entries from the local log. `ClientRequests` handles the requests of the
 * standby's clients.
 *
 * Besides source entries, the standby's log has injected entries (kind `own`), such as the members'
 * logins. The methods `committed`, `received`, `connected` and
 * `disconnected` are event handlers. core/types.ts explains the leader's events.
 */
export class StandbyNode {
  readonly leader: Leader;
  /** Notified after each step of the leader, and therefore at least once per tick. */
  readonly stepped = new Condition();
  readonly promotion: LeaderSteps;
  readonly requests: ClientRequests;
  /** While true, neither the snapshot on disk nor the log is cleaned up: a rehearsal needs them. */
  keepsBase = false;
  readonly #options: StandbyNodeOptions;
  readonly #runs: RunReader;
  readonly #snapshots: SnapshotSupply;
  readonly #cleanup: Cleanup;
  readonly #sendingTo = new Set<bigint>();
  readonly #readResponses = new ReadResponses();
  #isFetchingSourceCommit = false;
  #timer: Ticker | undefined;
  #hasFailed = false;
  #isClaimRefused = false;
  #hasYielded = false;
  #isSilent = false;
  #blockedSinceMs: number | undefined;
  #sentBytes = 0;
  #leadershipTransfer: LeadershipTransfer | undefined;

  constructor(options: StandbyNodeOptions) {
    const { id, voters, nonVoters, record, claim, holdsTakeover } = options;
    this.#options = options;
    this.leader = new Leader({
      id,
      members: voters,
      nonVoters,
      record,
      claim,
      holdsTakeover,
      random: Math.random,
    });
    this.#runs = new RunReader({
      ...options,
      // After a takeover, the members may not have applied an addition that is in the log.
      isMember: member => options.isMember(member) || isAddedBy(this.leader.changes, member),
    });
    this.#snapshots = new SnapshotSupply(options, this.leader, {
      stepped: this.stepped,
      handleReady: ready => this.#handleReady(ready),
      fail: error => this.#fail(error),
    });
    this.#cleanup = new Cleanup(options, this.leader, {
      snapshots: this.#snapshots,
      areAllFollowing: () => this.#areAllFollowing,
      keepsBase: () => this.keepsBase,
      fail: error => this.#fail(error),
    });
    this.requests = new ClientRequests(options, this.leader, {
      handleReady: ready => this.#handleReady(ready),
      areAllFollowing: () => this.#areAllFollowing,
    });
    this.promotion = new LeaderSteps(options, this.leader, {
      stepped: this.stepped,
      snapshots: this.#snapshots,
      handleReady: ready => this.#handleReady(ready),
      holdWrites: () => this.holdWrites(),
      isTransferringLeadership: () => this.isTransferringLeadership,
      handOver: encode => this.#leadershipTransfer?.handOver(encode),
      startLeadershipTransfer: successor => this.#startLeadershipTransfer(successor),
    });
  }

  start(): void {
    this.#timer ??= startTicking(
      () => this.#tick(),
      () => this.#tickMs,
    );
    this.#cleanup.start();
    this.#continueCampaign();
  }

  stop(): void {
    this.#timer?.stop();
    this.#cleanup.stop();
    this.#timer = undefined;
  }

  /** Call this when source entries up to `index` are committed and stored locally. */
  committed(index: number): void {
    this.#handleReady(this.leader.committed(index));
  }

  received(message: Message): void {
    if (this.#isSilent) return;
    const transfer = this.#leadershipTransfer;
    if (transfer === undefined) this.#handleReady(this.leader.step(message));
    else if (this.#hasYielded && message.type === MessageType.Vote)
      void this.#vote(transfer, message);
    else this.#send(transfer.step(message, performance.now()));
    this.#continueCampaign();
  }

  connected(id: bigint): void {
    this.#handleReady(this.leader.connected(id));
  }

  disconnected(id: bigint): void {
    this.leader.disconnected(id);
    this.requests.disconnected(id);
  }

  /** See `Leader.setMembers`. */
  setMembers(voters: readonly bigint[], nonVoters: readonly bigint[]): void {
    this.#handleReady(this.leader.setMembers(voters, nonVoters));
  }

  /** True if the member has proposed a NOSPACE alarm since it connected. */
  wantsSpaceAlarm(id: bigint): boolean {
    return this.requests.wantsSpaceAlarm(id);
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

  /** True if the members can serve linearizable reads, which need the source and a quorum. */
  get servesReads(): boolean {
    const { leader } = this;
    if (leader.hasEndedReplication || this.isWithholdingHeartbeats) return false;
    const following = leader.voters.filter(({ id }) => leader.isFollowing(id));
    return 2 * following.length > leader.voters.length;
  }

  /** True once a real member leads, or is about to. */
  get isTransferringLeadership(): boolean {
    return this.#leadershipTransfer !== undefined;
  }

  /** See `SnapshotSupply.undoBase`. */
  get hasUndoBase(): boolean {
    return this.#snapshots.undoBase !== undefined;
  }

  /** See `SnapshotSupply.awaitsPermit`. */
  get awaitsReseeding(): boolean {
    return this.#snapshots.awaitsPermit;
  }

  /** See `SnapshotSupply.needsDownload`. */
  get lacksSnapshot(): boolean {
    return !this.isTransferringLeadership && this.#snapshots.needsDownload;
  }

  /**
   * True if a promotion cannot continue although a quorum is connected. Either it lacks a snapshot, or
   * another process has appended entries: this one then cannot be elected, and its single vote may not
   * elect a real member either.
   */
  get isPromotionStalled(): boolean {
    const nowMs = performance.now();
    return nowMs - (this.#blockedSinceMs ?? nowMs) >= STALL_MS;
  }

  /**
   * True while the source is lost and the members are deliberately left without a leader, so that
   * their clients see the same outage as at the source's own followers. During a failover,
   * heartbeats resume once the first revisions have been skipped, or earlier if a member lags.
   */
  get isWithholdingHeartbeats(): boolean {
    const { hasEndedReplication, skip, areAllCaughtUp } = this.leader;
    // While a promotion waits for a lagging member, the others must not campaign: without pre-vote,
    // that would depose the leader.
    const needsLeader =
      hasEndedReplication && (skip.owed === 0 || skip.isSkipping || !areAllCaughtUp);
    return !needsLeader && this.#options.isSourceLost();
  }

  /**
   * Injects entries into the standby's log. Does nothing unless etcd-syncer is the leader and is
   * sending heartbeats.
   */
  add(...data: readonly Uint8Array[]): void {
    if (!this.isWithholdingHeartbeats) this.#handleReady(this.leader.add(data));
  }

  /** Like `add`, for changes that affect no voter. Does nothing once replication has ended. */
  addChanges(changes: readonly Uint8Array[]): void {
    if (this.leader.hasEndedReplication || this.isWithholdingHeartbeats) return;
    this.#handleReady(this.leader.add(changes, EntryType.ConfChange));
  }

  /** Injects an entry, and waits until it is committed. Returns false if the leadership ends first. */
  async commit(data: Uint8Array, type: number): Promise<boolean> {
    const { leader } = this;
    let index: number | undefined;
    const isCommitted = (): boolean => {
      index ??= leader.indexOf(data);
      return index !== undefined && leader.commit >= index;
    };
    this.#handleReady(leader.add([data], type));
    const { signal } = this.#options;
    await this.stepped.until(() => isCommitted() || !leader.acceptsEntries, { signal });
    return isCommitted();
  }

  get isSilent(): boolean {
    return this.#isSilent;
  }

  /** Lets the members elect another leader for the duration of `work`. This one then campaigns again. */
  async whileSilent(work: () => Promise<void>): Promise<void> {
    this.#isSilent = true;
    try {
      await work();
    } finally {
      this.#isSilent = false;
      await this.stepped.until(() => !this.leader.isLeading, { timeoutMs: STEP_DOWN_MS });
    }
  }

  /** See `Leader.omit`. */
  omit(range: SourceRange): void {
    this.#handleReady(this.leader.omit(range));
  }

  /** Starts holding client writes instead of forwarding or rejecting them. */
  holdWrites(): void {
    this.requests.holdWrites();
  }

  /** Stops holding writes, and handles those whose clients are still waiting. */
  releaseWrites(): void {
    this.requests.releaseWrites();
  }

  /**
   * Starts the leadership transfer. From now on a real member leads, or is about to. The virtual
   * member that has led so far acts as a follower until it is removed.
   */
  #startLeadershipTransfer(successor: bigint | undefined): void {
    if (this.#leadershipTransfer !== undefined) return;
    const { id, departing, requestId, logger } = this.#options;
    const { isLeading, lastPosition: end } = this.leader;
    // The term of a failed campaign may be higher than the real leader's term, whose messages would
    // then be ignored.
    const term = isLeading ? this.leader.term : 0;
    this.#leadershipTransfer = new LeadershipTransfer({
      id,
      voters: this.leader.voters.map(voter => voter.id),
      others: departing(),
      end,
      term,
      successor,
      requestId,
    });
    this.#leadershipTransfer.hold(this.requests.takeWrites());
    logger.info(
      { successor: successor?.toString(16) },
      'transferring leadership to a standby member',
    );
    if (this.#timer !== undefined) {
      this.#timer.stop();
      this.#timer = startTicking(() => this.#tick(), FIRST_RETRY_MS);
    }
    this.#tick();
  }

  #yieldLeadership(): void {
    if (this.#options.confirmYield?.() === false) return;
    this.#hasYielded = true;
    this.#startLeadershipTransfer(undefined);
  }

  /** The candidate's unknown entries may be those of a process that has yet to skip revisions. */
  async #vote(transfer: LeadershipTransfer, request: Message): Promise<void> {
    const { checkCandidate, signal } = this.#options;
    await checkCandidate?.(request.from);
    if (!signal.aborted) this.#send(transfer.step(request, performance.now()));
  }

  /** Takes an election's next step without waiting for a tick, since clients are waiting too. */
  #continueCampaign(): void {
    const isCampaigning = !this.leader.isLeading && this.#leadershipTransfer === undefined;
    if (isCampaigning && this.#timer !== undefined) this.#tick();
  }

  /** Elections and operations keep clients waiting. Otherwise only heartbeats are due. */
  get #tickMs(): number {
    const { isLeading, hasEndedReplication } = this.leader;
    const isSteady = isLeading && !hasEndedReplication && !this.requests.isHoldingWrites;
    return isSteady ? HEARTBEAT_MS : TICK_MS;
  }

  #tick(): void {
    if (this.#isSilent) return;
    const nowMs = performance.now();
    const { leader } = this;
    const hasLeader = this.#leadershipTransfer?.hasLeader ?? leader.isLeading;
    const isBlocked =
      leader.hasEndedReplication && leader.hasQuorum && (!hasLeader || this.lacksSnapshot);
    this.#blockedSinceMs = isBlocked ? (this.#blockedSinceMs ?? nowMs) : undefined;
    if (this.#leadershipTransfer !== undefined) {
      this.#send(this.#leadershipTransfer.tick(nowMs));
      this.stepped.notify();
      return;
    }
    this.#handleReady(leader.tick(nowMs, this.isWithholdingHeartbeats));
    this.requests.tick(nowMs);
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
      if (this.leader.hasEndedReplication) this.#yieldLeadership();
      else
        report(
          new SyncerError('STANDBY_LED', "the standby's members are following another leader"),
        );
    } else if (event.kind === 'unknown-history') {
      const holder =
        event.member === undefined
          ? 'the members that refused their vote'
          : event.member.toString(16);
      const text = `the standby has entries that are unknown to this data directory (on ${holder}), so all members will be reseeded`;
      report(new SyncerError('STANDBY_BEGINS_ANEW', text));
    } else if (event.kind === 'read-index') {
      this.#readResponses.requested(event.member, event.context, performance.now());
      this.requests.read(event.member, event.context);
    } else if (event.kind === 'given-away') this.#yieldLeadership();
    else if (event.kind === 'claim-refused') this.#isClaimRefused = true;
    // An appended proposal would reset the members' election timers, as a withheld heartbeat would.
    else if (!this.isWithholdingHeartbeats || this.leader.hasEndedReplication)
      this.requests.propose(event.member, event.entries);
  }

  async #fetchSourceCommit(): Promise<void> {
    if (this.#isFetchingSourceCommit) return;
    this.#isFetchingSourceCommit = true;
    const { source, signal } = this.#options;
    while (this.leader.needsSourceCommit && !signal.aborted) {
      // An undo replaces the members' log, so it need not have what they were sent.
      const index = this.hasUndoBase ? 0 : await source.readIndex(READ_INDEX_TIMEOUT_MS, signal);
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
