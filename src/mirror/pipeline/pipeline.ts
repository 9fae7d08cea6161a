import { isAboutSource } from '../../base/errors/error-codes.ts';
import { isAbort, SyncerError, toSyncerError } from '../../base/errors/errors.ts';
import { type ByteString, utf8ToByteString } from '../../base/model/bytes.ts';
import { countEntriesBetween } from '../../base/model/position.ts';
import { repeat, untilAborted } from '../../base/util/pause.ts';
import { checkpointKey, readCheckpoint } from '../../checkpoint/checkpoint.ts';
import { isOpened, seedingOf } from '../../checkpoint/stage.ts';
import type { Checkpoint } from '../../checkpoint/types.ts';
import type { RunContext } from '../../config/context.ts';
import type { Phase, Progress } from '../../status/phase.ts';
import type { EtcdClient } from '../../etcd/client/etcd-client.ts';
import type { Fence } from '../../etcd/client/write-gate.ts';
import { ownershipOf } from '../../ownership/ownership.ts';
import { renamedAuth } from '../../ownership/renamed-auth.ts';
import { CatchUp } from '../../server/status/progress/catch-up.ts';
import { LagClock } from '../../server/status/progress/lag.ts';
import type { Stall, StallSample } from '../../server/status/progress/stall.ts';
import { StallMonitor } from '../../server/status/progress/stall-monitor.ts';
import type { LocalState } from '../../storage/data-dir/storage.ts';
import { Audits } from '../audit/audits.ts';
import { requireWritable } from '../guards/destination-health.ts';
import { holdLeases } from '../guards/lease-hold.ts';
import { logLowRevision } from '../guards/revisions.ts';
import { UpstreamWatch } from '../guards/upstream-watch.ts';
import type { OpenedSource } from '../source-api/driver.ts';
import type { ReplicationEnd, RetireResult, SourceStream } from '../source-api/stream.ts';
import { logUnmatchedPrefixes } from '../source-api/unmatched-prefixes.ts';
import { retryHeldAtStart } from '../writer/auth/retry-held.ts';
import { KeyRestorer } from '../writer/key-restorer.ts';
import { LeaseSweep } from '../writer/leases/lease-sweep.ts';
import type { DestinationFacts } from '../writer/validate-checkpoint.ts';
import { ApplyLoop } from './apply-loop.ts';
import { permitComparison } from './comparison-permit.ts';
import { copyCopierKeys } from './copier-keys.ts';
import { buildDestination, type Destination } from './destination.ts';
import { OutcomeCounts } from './outcome-counts.ts';
import { mayRequireLogin } from './protected-source.ts';
import { SnapshotInstall } from './snapshot-install.ts';
import { StandbyCompactor } from './standby-compactor.ts';
import { StateCommitter } from './state-committer.ts';

/*
 * The data path of mirror mode, for any kind of source (see source.ts). Read this file, then
 * apply-loop.ts.
 *
 * A process acquires the checkpoint at startup, which locks out earlier writers.
 */

const DRAIN_TIMEOUT_MS = 10_000;
/** How often the destination's health is checked while there is nothing to write. */
const PROBE_MS = 5_000;
const SAVE_MS = 5_000;
/** Above this many unconfirmed entries, throughput matters more than how recent the state is. */
const MIN_BACKLOG_ENTRIES = 1_000;

/** Keeps a pipeline from using the destination. The source's entries wait as they would during an outage. */
export interface Hold {
  /** The position that the source must continue. */
  readonly checkpoint: Checkpoint;
  readonly released: AbortSignal;
  /** Called once the source has started. */
  readonly onReceiving: () => void;
}

interface PipelineOptions {
  readonly hold?: Hold | undefined;
  readonly source: OpenedSource;
  /** Client of the destination. */
  readonly client: EtcdClient;
  /** With --ha: returns the proof that this instance is the active one. */
  readonly fence?: (() => Fence) | undefined;
  /**
   * Rejects if another etcd-syncer replicates in the opposite direction; see the function
   * `refuseReversed`.
   */
  readonly refuseReversed: () => Promise<void>;
  readonly followDestination?: () => Promise<DestinationFacts>;
  /**
   * Called when the destination has everything that the source had at startup, and again whenever
   * it catches up after entries were missing.
   */
  readonly onCaughtUp?: () => void;
  /**
   * Called once, when the checkpoint has been acquired. The destination can be promoted from then
   * on.
   */
  readonly onWriting?: () => void;
  /** Called while the writer retries after an error that only the operator can end. */
  readonly onRefused?: (error: SyncerError) => void;
}

/**
 * Replicates one open source to the destination. ApplyLoop applies the source's entries to the
 * state and turns them into destination changes, which DestinationWriter sends in batches.
 */
export class Pipeline {
  readonly storage: LocalState;
  readonly destination: Destination;
  readonly source: SourceStream;
  readonly audits: Audits;
  readonly lag = new LagClock();
  readonly outcomes = new OutcomeCounts();
  /**
   * Number of entries that the destination has confirmed since the source was opened, excluding
   * those covered by snapshots.
   */
  confirmedEntries = 0;
  readonly #context: RunContext;
  readonly #options: PipelineOptions;
  readonly #stateCommitter: StateCommitter;
  readonly #apply: ApplyLoop;
  /** Its `barrier` is the source's commit index that the destination must reach to be caught up. */
  readonly #catchUp: CatchUp;
  readonly #install: SnapshotInstall;
  readonly #stalls: StallMonitor;
  /**
   * Watches for a replication loop. undefined until the checkpoint is acquired, and with
   * --dest-is-clone.
   */
  #upstream: UpstreamWatch | undefined;
  readonly #abort = new AbortController();
  readonly #stopReason = Promise.withResolvers<SyncerError | undefined>();
  #failure: SyncerError | undefined;
  #isDraining = false;
  #isBlocked = false;
  /** Last entry that the destination confirmed. The state follows up to 500 ms later. */
  #confirmedIndex = 0;
  /** True if nothing had been replicated to the destination before this run. */
  #isNew = false;
  #isPromoted = false;
  /**
   * True if this process closed a replication loop. Its checkpoint is then deleted on shutdown,
   * because it would stop the etcd-syncer for the opposite direction.
   */
  #mustDeleteCheckpoint = false;
  #isFrozen = false;
  #hasFailedOver = false;
  #applying: Promise<void> = Promise.resolve();
  #writing: Promise<void> = Promise.resolve();
  #saving: Promise<void> = Promise.resolve();

  constructor(context: RunContext, options: PipelineOptions) {
    const { config, logger, metrics, errors } = context;
    const { client } = options;
    const { storage } = options.source;
    const { state } = storage;
    this.#context = context;
    this.#options = options;
    this.storage = storage;
    this.#stateCommitter = new StateCommitter(state, () => {
      const backlog = countEntriesBetween(this.confirmed, this.committed);
      return backlog > MIN_BACKLOG_ENTRIES ? state.gainsFromLaterCommit : state.hasMinorChanges;
    });
    this.#catchUp = new CatchUp(logger, () => {
      logLowRevision(this, this.#isNew, logger);
      logUnmatchedPrefixes(config, state, logger);
      options.onCaughtUp?.();
    });
    this.#stalls = new StallMonitor(() => this.#stallSample(), errors, logger);
    this.source = options.source.openStream({
      signal: this.#abort.signal,
      isPassive: () => false,
      checkpoint: () => this.destination.writer.checkpoint,
      held: () => this.destination.auth?.held ?? [],
      onCommitted: commit => this.#onCommitted(commit),
      onSourceProgress: () => this.#onSourceProgress(),
      onAuthHidden: () => void this.destination.writer.access?.probe(),
      onSnapshotReady: () => this.#apply.wake(),
      onFailed: error => this.#fail(error),
    });
    this.destination = buildDestination(config, client, this.source.identity.clusterId, logger, {
      onConfirmed: (position, checkpointIndex) =>
        this.#onConfirmed(position.index, checkpointIndex),
      onStateNeeded: () => void this.#stateCommitter.flush(),
      onBatch: (_, seconds) => metrics.observe('etcd_syncer_batch_seconds', seconds),
      onRetry: error => {
        this.#isBlocked = true;
        errors.record(error);
        if (error.code === 'FAILBACK_UNSAVED_WRITES') options.onRefused?.(error);
      },
      onRecovered: () => {
        this.#isBlocked = false;
      },
      onError: error => errors.record(error),
      onRevision: revision => this.audits.noteOwn(revision),
      fence: options.fence,
      hidesAuth: this.source.hidesAuth?.bind(this.source),
    });
    this.audits = new Audits(context, this);
    this.#install = new SnapshotInstall({
      pending: storage.snapshots,
      state,
      writer: this.destination.writer,
      former: storage.former,
      permit: candidate => permitComparison(context, candidate, this.#abort.signal),
      backupFolders: () => config.dataDir.failbackFolders(),
      logger,
      signal: this.#abort.signal,
      onInstalled: index => this.#onDestinationReached(index),
    });
    this.#apply = new ApplyLoop({
      install: this.#install,
      sourceIndex: () => this.#catchUp.barrier,
      mayRequireLogin: () => mayRequireLogin(context),
      entries: this.source.entries,
      state,
      writer: this.destination.writer,
      filter: this.destination.filter,
      onApplied: ({ outcome, changes }) => {
        this.outcomes.count(outcome);
        // 'left-out' is a write to etcd's v2 store, which is not replicated.
        if (outcome.kind === 'left-out') this.source.entries.skipped?.();
        this.#upstream?.onApplied(changes);
      },
      onReady: () => this.#onDestinationReached(state.confirmed.index),
    });
  }

  get phase(): Phase {
    if (this.stall !== undefined) return 'stalled';
    if (this.progress !== undefined) return 'bootstrapping';
    if (this.#isDraining) return 'draining';
    // Until the checkpoint is acquired, the destination may hold anything.
    const { checkpoint } = this.destination.writer;
    const isComplete = checkpoint !== undefined && seedingOf(checkpoint) === undefined;
    return this.#catchUp.isDone && isComplete ? 'replicating' : 'catching-up';
  }

  /** undefined unless the source is ahead and the destination has stopped making progress. */
  get stall(): Stall | undefined {
    return this.#isDraining ? undefined : this.#stalls.stall;
  }

  /** The error that ended the pipeline, if any. */
  get failure(): SyncerError | undefined {
    return this.#failure;
  }

  /**
   * True if the last attempt to write to the destination failed, the checkpoint is not acquired yet, or
   * keys have to wait.
   */
  get isBlocked(): boolean {
    if (this.#isHeld) return false;
    const { checkpoint, access } = this.destination.writer;
    return this.#isBlocked || checkpoint === undefined || access?.waitReason !== undefined;
  }

  /** undefined unless a bootstrap is running. */
  get progress(): Progress | undefined {
    const incomingProgress = this.source.incomingSnapshot?.progress;
    const progress = incomingProgress && { ...incomingProgress, writes: 0 };
    return this.#install.progress ?? progress;
  }

  /** True from acquiring the checkpoint until the pipeline ends. */
  get isWriting(): boolean {
    return this.destination.writer.checkpoint !== undefined && !this.#abort.signal.aborted;
  }

  /** True once `freeze` has been called for a promotion. */
  get isFrozen(): boolean {
    return this.#isFrozen;
  }

  /** Aborted when the pipeline ends, for whatever reason. */
  get endSignal(): AbortSignal {
    return this.#abort.signal;
  }

  get received(): number {
    return this.source.stats().received;
  }

  get committed(): number {
    return this.source.committed;
  }

  /** Last entry that the source is known to have committed, whether or not it has been received. */
  get sourceCommitted(): number {
    return Math.max(this.committed, this.source.progress.index);
  }

  /** Last entry that the destination has. */
  get confirmed(): number {
    return Math.max(this.#confirmedIndex, this.storage.state.confirmed.index);
  }

  get isReady(): boolean {
    return this.#apply.isReady;
  }

  get isDrained(): boolean {
    return this.#apply.isIdle && this.destination.writer.isIdle;
  }

  get writes(): number {
    return this.#apply.writes;
  }

  writtenKeys(count: number): readonly ByteString[] {
    return this.#apply.writtenKeys(count);
  }

  get silentMs(): number | undefined {
    return this.source.contact.silentMs;
  }

  get msSinceCaughtUp(): number | undefined {
    return this.source.progress.msSinceCaughtUp;
  }

  get sourceRate(): number {
    return this.source.progress.rate;
  }

  /** True while a snapshot is being received or written to the destination. */
  get isSnapshotComing(): boolean {
    return this.source.incomingSnapshot !== undefined || this.progress !== undefined;
  }

  /**
   * Returns an index that was committed at the time of the call, or undefined if the source does
   * not respond in time.
   */
  async readIndex(timeoutMs: number, signal: AbortSignal): Promise<number | undefined> {
    return await this.source.barrier(timeoutMs, signal);
  }

  get isContradicted(): boolean {
    return this.source.isContradicted === true;
  }

  async findRefutation(signal: AbortSignal): Promise<string | undefined> {
    return await this.source.findRefutation?.(signal);
  }

  /** See `ApplyLoop.hold`. */
  holdEntries(): Disposable {
    return this.#apply.hold();
  }

  /**
   * Permanently stops accepting entries, for a promotion. Resolves when all accepted entries are
   * confirmed.
   */
  async freeze(): Promise<void> {
    this.#isFrozen = true;
    this.audits.suspendRepairs();
    this.#apply.stop();
    await this.#applying;
    if (!(await this.destination.writer.drain(Number.POSITIVE_INFINITY))) {
      throw new SyncerError('INTERNAL', 'the writer stopped before all entries were confirmed');
    }
  }

  /**
   * Records that the destination is promoted. From now on, losing the source or the learner is not
   * a failure.
   */
  promoted(): void {
    this.#isPromoted = true;
  }

  async retire(end: ReplicationEnd, signal: AbortSignal): Promise<RetireResult> {
    return await this.source.retire(end, signal);
  }

  async writesAfter(index: number): Promise<number | undefined> {
    return await this.source.writesAfter(index);
  }

  /** Replicates until `stop` is called. Rejects with the first error that a retry cannot fix. */
  async run(signal: AbortSignal): Promise<void> {
    try {
      if (this.#options.source.isStarted === true) this.#attachToSource();
      else await this.#holdingLeases(this.source.start(signal));
      this.#startWriting(signal);
      this.#stalls.start(this.#abort.signal);
      const error = await this.#stopReason.promise;
      if (error !== undefined) throw error;
    } finally {
      // Also needed after a partial start: the components already running would keep the process
      // alive.
      await this.#shutDown();
    }
  }

  /** Stops once the pending writes are confirmed, or after DRAIN_TIMEOUT_MS. */
  stop(): void {
    this.#stopReason.resolve(undefined);
  }

  /** Like `stop`, but leaves the source running for the next pipeline, if it supports that. */
  handOver(): void {
    this.#hasFailedOver = true;
    this.stop();
  }

  /**
   * Stops immediately, without draining, for example because another instance has become active.
   */
  abandon(error: SyncerError): void {
    this.destination.writer.stop();
    this.#fail(error);
  }

  /**
   * After a takeover or `handOver`, the source is already running, and has reported its positions to
   * its previous consumer. Reads them now, rather than waiting for the next event.
   */
  #attachToSource(): void {
    this.#onCommitted(this.committed);
    this.#onSourceProgress();
  }

  /** Waits for a start-up step that may need the source. The writer does not renew leases yet. */
  async #holdingLeases(step: Promise<void>): Promise<void> {
    const { clusterId } = this.source.identity;
    using _leases = holdLeases({ ...this.#context, clusterId }, this.storage.state.confirmedReader);
    await step;
  }

  /** Starts writing in the background. Any error other than an abort fails the pipeline. */
  #startWriting(signal: AbortSignal): void {
    this.#writing = this.#writeToDestination().catch((error: unknown) => {
      if (error !== signal.reason && !isAbort(error)) this.#fail(toSyncerError(error));
    });
  }

  get #isHeld(): boolean {
    return this.#options.hold?.released.aborted === false;
  }

  async #receiveOnly({ checkpoint, released, onReceiving }: Hold): Promise<void> {
    onReceiving();
    await this.source.verify(checkpoint);
    await untilAborted(AbortSignal.any([released, this.endSignal]));
    this.endSignal.throwIfAborted();
    this.#catchUp.restart(this.sourceCommitted, this.confirmed);
  }

  async #writeToDestination(): Promise<void> {
    const { storage } = this;
    const { logger } = this.#context;
    const { clusterId, kind, memberId } = this.source.identity;
    const { writer } = this.destination;
    const { followDestination } = this.#options;
    const local = {
      clusterId,
      source: kind,
      learnerId: memberId,
      confirmed: storage.state.confirmed,
      checkpointIndex: storage.state.checkpointIndex,
      history: storage.history,
      refuseReversed: this.#options.refuseReversed,
      ...(followDestination && { followDestination }),
    };
    if (this.#options.hold) await this.#receiveOnly(this.#options.hold);
    const checkpoint = await writer.open(local);
    logger.info({ index: checkpoint.index, term: checkpoint.term }, 'claimed the checkpoint');
    await this.#holdingLeases(this.source.verify(checkpoint));
    if (seedingOf(checkpoint) === undefined) await storage.former.drop();
    this.#isNew = checkpoint.index === 0;
    this.#watchUpstream(this.#isNew);
    // Unknown leases may be revoked only if no other writer uses the destination.
    if (ownershipOf(this.destination.filter, checkpoint).leases) void this.#sweepLeases();
    // The destination's own clients may write the same keys, and delete them when their leases end.
    if (this.destination.filter.sharesKeys) void this.#restoreDeletedKeys();
    await this.#retryHeldAuth(checkpoint);
    // Entries that the destination has are known to be committed, even if the source has no leader
    // to confirm it.
    const hasEntries = this.source.holds(checkpoint);
    this.#apply.committed(Math.max(this.committed, hasEntries ? checkpoint.index : 0));
    this.#applying = this.#apply.run(checkpoint);
    const done = Promise.all([writer.run(), this.#applying]);
    this.#options.onWriting?.();
    void this.audits.run();
    if (this.#context.config.compactStandby) void new StandbyCompactor(this.#context, this).run();
    void repeat(() => this.#probeDestination(), PROBE_MS, this.#abort.signal);
    void repeat(async () => await writer.access?.probe(), PROBE_MS, this.#abort.signal);
    this.#saving = repeat(() => this.destination.recentDeletes.save(), SAVE_MS, this.#abort.signal);
    void copyCopierKeys(this.#context, this);
    await done;
  }

  /**
   * Retries the changes to users and roles that earlier runs could not apply ("held" changes), but
   * only if the state is at the checkpoint's position. An older state would undo later changes.
   */
  async #retryHeldAuth({ index, partsDone, stage, isChangingAuth }: Checkpoint): Promise<void> {
    const { client, auth, filter, writer } = this.destination;
    const { confirmedReader, checkpointIndex } = this.storage.state;
    const isConsistent =
      partsDone === 0 && stage.kind !== 'seeding' && isChangingAuth === undefined;
    if (auth === undefined || !isConsistent || checkpointIndex !== index) return;
    const wanted = renamedAuth(confirmedReader.auth, filter);
    if (auth.held.length > 0) await writer.access?.limitScope({ before: wanted, after: wanted });
    await retryHeldAtStart({ client, auth, wanted, logger: this.#context.logger });
  }

  /**
   * Ends the pipeline if a replication loop appears, since an etcd-syncer for the opposite
   * direction may start at the same time or later. The newer of the two exits, and the older one
   * waits for that.
   */
  #watchUpstream(isNew: boolean): void {
    const { config } = this.#context;
    const { clusterId } = this.#options.client;
    if (config.destIsClone || clusterId === undefined) return;
    const { state } = this.storage;
    const { writer } = this.destination;
    const { signal } = this.#abort;
    this.#upstream = new UpstreamWatch({
      checkpointPrefix: config.checkpointPrefix,
      destinationId: clusterId,
      state,
      isCurrent: () => {
        const { barrier } = this.#catchUp;
        const isCaughtUp = barrier !== undefined && state.resolved.index >= barrier;
        return isCaughtUp && !this.#isFrozen;
      },
      onUpstream: clusterIds => writer.setUpstream(clusterIds),
    });
    const watch = this.#upstream;
    watch.run(isNew, signal).then(
      error => {
        this.#mustDeleteCheckpoint = watch.hasCausedLoop;
        this.abandon(error);
      },
      (error: unknown) => {
        if (!signal.aborted) this.#fail(toSyncerError(error));
      },
    );
  }

  /**
   * Makes an idle writer rewrite the checkpoint if the destination looks unhealthy. That write
   * reports the fault, and is retried until the destination has recovered. It also ends a process
   * that was cut off during `promote --standby-only`, which must stop renewing and sweeping leases.
   */
  async #probeDestination(): Promise<void> {
    const { client, writer } = this.destination;
    if (!this.isDrained || this.#isBlocked || this.#isFrozen) return;
    const { checkpointPrefix } = this.#context.config;
    const key = checkpointKey(utf8ToByteString(checkpointPrefix), this.source.identity.clusterId);
    try {
      await requireWritable(client, checkpointPrefix);
      const { checkpoint } = await readCheckpoint(client, key);
      if (isOpened(checkpoint)) writer.refreshCheckpoint();
    } catch {
      writer.refreshCheckpoint();
    }
  }

  async #sweepLeases(): Promise<void> {
    const sweep = new LeaseSweep({
      ...this.destination,
      logger: this.#context.logger,
      signal: this.#abort.signal,
      isDue: () => this.isReady && !this.#isFrozen,
    });
    await sweep.run();
  }

  async #restoreDeletedKeys(): Promise<void> {
    const { client, filter, writer } = this.destination;
    const { state } = this.storage;
    const options = {
      client,
      filter,
      logger: this.#context.logger,
      signal: this.#abort.signal,
      existsAtSource: (key: ByteString) => !this.#isFrozen && state.getKeyHead(key) !== undefined,
      repair: (keys: readonly ByteString[]) =>
        writer.repair({ keys, leases: [], users: [], roles: [] }),
    };
    await new KeyRestorer(options, writer.revision).run();
  }

  #onCommitted(commit: number): void {
    this.lag.committed(commit, Math.floor(performance.now()));
    this.#apply.committed(commit);
  }

  async #onConfirmed(index: number, checkpointIndex: number): Promise<void> {
    this.confirmedEntries += countEntriesBetween(this.confirmed, index);
    this.#confirmedIndex = index;
    this.#onDestinationReached(index);
    try {
      await this.#stateCommitter.confirm(index, checkpointIndex);
      await this.source.confirmed();
    } catch (error) {
      this.#fail(toSyncerError(error));
    }
  }

  #onDestinationReached(index: number): void {
    this.lag.confirmed(index);
    this.#context.metrics.set('etcd_syncer_last_confirmed_timestamp_seconds', Date.now() / 1000);
    this.#catchUp.confirmed(this.confirmed);
    const { writer } = this.destination;
    if (this.#catchUp.isDone) writer.noteBacklogWritten();
    // Record the learner only once its addition is known to be in the source's log. A source that
    // later knows nothing of that member then has a different history.
    const { memberId, isMemberProven } = this.source.identity;
    if (
      memberId !== undefined &&
      isMemberProven === true &&
      writer.checkpoint?.learnerId !== memberId
    )
      writer.setLearnerId(memberId);
  }

  #onSourceProgress(): void {
    const { index, isMissing } = this.source.progress;
    // A progress event can arrive before the source has reported its first index.
    if (index > 0) {
      this.lag.committed(index, Math.floor(performance.now()));
      this.#catchUp.sourceCommitted(index, isMissing);
      this.#catchUp.confirmed(this.confirmed);
    }
    // The apply loop may be waiting for the source's position.
    this.#apply.wake();
  }

  #stallSample(): StallSample {
    const { source, confirmed, progress } = this;
    const { writer, leases } = this.destination;
    const hasEntries = source.committed > confirmed || this.#install.progress !== undefined;
    const isPaused = this.#isFrozen || this.#isHeld;
    const isBehind = !isPaused && (hasEntries || this.sourceCommitted > confirmed);
    const side = hasEntries || this.isBlocked ? 'destination' : 'source';
    // Lease requests count as progress only during startup, or while received entries are waiting.
    // Some sources poll leases separately, so lease activity does not show that missing entries are
    // arriving.
    const leaseWork = hasEntries || !this.isReady ? leases.stats.granted + leases.stats.revoked : 0;
    const incoming = source.incomingSnapshot;
    return {
      waitingFor: isBehind ? side : undefined,
      confirmed,
      work: leaseWork + (writer.checkpoint?.partsDone ?? 0),
      snapshot: progress ?? (incoming && { step: 'receiving', done: incoming.bytes ?? 0 }),
    };
  }

  async #shutDown(): Promise<void> {
    const { storage } = this;
    const { logger } = this.#context;
    const { writer } = this.destination;
    this.#isDraining = true;
    this.#apply.stop();
    const mayDrain = writer.checkpoint !== undefined && !writer.access?.isWaiting;
    const drained = mayDrain && (await writer.drain(DRAIN_TIMEOUT_MS));
    writer.stop();
    const detach = this.#hasFailedOver && !this.#failure ? this.#options.source.detach : undefined;
    detach?.();
    this.#abort.abort();
    await this.#writing;
    await this.#saving.then(() => this.destination.recentDeletes.save());
    if (this.#mustDeleteCheckpoint) await writer.withdraw();
    await this.#stateCommitter.flush();
    if (detach === undefined) await this.source.stop();
    logger.info({ drained, confirmed: storage.state.confirmed.index }, 'stopped');
  }

  #fail(error: SyncerError): void {
    // After a promotion, errors of the source or the learner no longer matter.
    if (this.#isPromoted && isAboutSource(error.code)) return;
    // Queued entries may belong to the diverged history, and must not reach the destination.
    if (error.code === 'SOURCE_HISTORY_DIVERGED') this.destination.writer.stop();
    this.#failure ??= error;
    this.#stopReason.resolve(error);
  }
}
