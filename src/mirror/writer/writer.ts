import { SyncerError, toSyncerError } from '../../base/errors/errors.ts';
import type { ByteString } from '../../base/model/bytes.ts';
import type { Position } from '../../base/model/position.ts';
import { Condition } from '../../base/util/condition.ts';
import { required } from '../../base/util/required.ts';
import { ownsAllKeys } from '../../checkpoint/scope.ts';
import { isOpened, seedingOf, withSeedingProgress } from '../../checkpoint/stage.ts';
import type { AuditPosition, Checkpoint, PromotionRecord } from '../../checkpoint/types.ts';
import { type Permit, requirePermit } from '../../clusters/overwrite/gate.ts';
import { compactAt } from '../../etcd/client/is-compacted.ts';
import { AuthScope } from '../../ownership/auth-scope.ts';
import { type NonemptyRules, sharesRanges } from '../../ownership/ownership.ts';
import { renamedAuth } from '../../ownership/renamed-auth.ts';
import { AccessGuard, type AccessOptions } from './auth/access-guard.ts';
import { AuthRecheck } from './auth/auth-recheck.ts';
import { servesOtherPairs } from './auth/other-pairs.ts';
import { BatchScheduler } from './batch-scheduler.ts';
import { BatchSender } from './batch-sender.ts';
import { CompactionMirror } from './compaction-mirror.ts';
import { EntryQueue } from './entry-queue.ts';
import type { CommitOptions } from './guarded-commits.ts';
import { type CommitStats, GuardedCommits } from './guarded-commits.ts';
import { type ConfirmedState, LeaseRecovery } from './leases/lease-recovery.ts';
import { LeaseScope } from './leases/lease-scope.ts';
import { recordSeries } from './leases/lease-series.ts';
import { TtlRecorder } from './leases/ttl-recorder.ts';
import { PacedCommits } from './paced-commits.ts';
import type { DestinationParts } from './parts.ts';
import { type Batch, isKeysOnly, type Planned } from './planner/batch.ts';
import type { KeyOp } from './planner/key-op.ts';
import { Repair, type RepairReport, type RepairRequest } from './repair.ts';
import { RepairSave } from './repair-save.ts';
import { planAcquire } from './seeding/on-nonempty.ts';
import { Seeding, type SeedingReport, type SeedingTarget } from './seeding/seeding.ts';
import { StandalonePut } from './standalone-put.ts';
import type { EntryEffects } from './types.ts';
import { type LocalPosition, startOfFullComparison } from './validate-checkpoint.ts';

/*
 * Writes the effects of each source entry exactly once. Every transaction also updates the
 * checkpoint, and is guarded by a compare on that key.
 *
 * Read this file, then batch-sender.ts and guarded-commits.ts. planner/ holds the pure logic.
 */

/** Monotonic counters for metrics and status. */
interface WriterStats extends Readonly<CommitStats> {
  readonly splitEntries: number;
}

export interface WriterOptions
  extends DestinationParts,
    Pick<CommitOptions, 'fence' | 'onRetry' | 'onRecovered'>,
    AccessOptions,
    NonemptyRules {
  readonly skipCompaction?: boolean | undefined;
  /**
   * Called when the destination has everything up to `position`. Resolves when the local state is
   * updated. A rejection ends `run`.
   */
  readonly onConfirmed: (position: Position, checkpointIndex: number) => Promise<void>;
  /** Called when the writer begins to wait for the last `onConfirmed`. */
  readonly onStateNeeded?: () => void;
  readonly onBatch?: (batch: Batch, seconds: number) => void;
  /** Called with the destination revision of each committed transaction; 0 if it is not known. */
  readonly onRevision?: ((revision: number) => void) | undefined;
  /** Delay from an unanswered auth request to its first check; see AuthRecheck. */
  readonly authRecheckMs?: number | undefined;
}

/** Work that runs while no other write is in flight. */
interface Job {
  /** `at-end` runs once all submitted entries are confirmed; `next` runs before the next batch. */
  readonly when: 'at-end' | 'next';
  readonly run: () => Promise<void>;
  readonly reject: (reason: unknown) => void;
}

/**
 * Writes effects to the destination in order, each batch in a guarded transaction. The next batch
 * fills while one is in flight, which gives low latency when idle and large batches under load.
 * Batches that only write keys are pipelined (see planner/pacing.ts). Anything else waits until all
 * earlier batches are confirmed.
 */
export class DestinationWriter {
  /** Undefined if users and roles are not replicated. */
  readonly access: AccessGuard | undefined;
  readonly #options: WriterOptions;
  readonly #commits: GuardedCommits;
  readonly #recovery: LeaseRecovery;
  readonly #compaction: CompactionMirror;
  readonly #abort = new AbortController();
  readonly #lostLeases = new Set<bigint>();
  readonly #authRecheck: AuthRecheck;
  readonly #ttls: TtlRecorder;
  readonly #queue = new EntryQueue();
  readonly #standalonePut: StandalonePut;
  readonly #paced: PacedCommits;
  readonly #scheduler: BatchScheduler;
  readonly #sender: BatchSender;
  /** Notified when the writer may have become idle, or has ended. */
  readonly #idleOrEnded = new Condition();
  #wake: (() => void) | undefined;
  /** False while the loop is waiting for a response, for the pacing, or for a batch to fill. */
  #wakesOnSubmit = true;
  /** In order of request. A job stays in the list while it runs. */
  readonly #jobs: Job[] = [];
  /** Resolves when the local state has caught up with everything that was confirmed. */
  #stateUpdated: Promise<void> = Promise.resolve();
  /** That of the latest repair, which the next request may continue. */
  #repairSave: RepairSave | undefined;
  #failure: SyncerError | undefined;
  #isRecovering = false;
  #revision = 0;

  constructor(options: WriterOptions) {
    this.#options = options;
    this.#commits = new GuardedCommits(options, {
      fence: options.fence,
      onRetry: options.onRetry,
      onRecovered: options.onRecovered,
      signal: this.#abort.signal,
      onLeaseMissing: ops => this.#recovery.recoverForOps(ops),
      onTooLarge: (checkpoint, key, op) => this.#standalonePut.write(checkpoint, key, op),
      onWritten: ops => {
        options.leases.noteWritten(ops);
        if (this.#sharesRanges) options.recentDeletes?.noteWritten(ops);
      },
      onCommitted: (checkpoint, revision) => {
        this.#revision = Math.max(this.#revision, revision);
        this.#compaction.confirmed(checkpoint.revision, revision);
        options.onRevision?.(revision);
      },
    });
    this.#compaction = new CompactionMirror(this.#commits, options.logger, options.onError);
    this.access =
      options.auth &&
      new AccessGuard(options, options.auth, {
        commits: this.#commits,
        signal: this.#abort.signal,
        hidesAuth: options.hidesAuth,
        onWaiting: options.onWaiting,
      });
    this.#standalonePut = new StandalonePut(options, this.#commits);
    this.#paced = new PacedCommits(this.#commits);
    this.#scheduler = new BatchScheduler(this.#queue, this.#paced, options.limits);
    this.#authRecheck = new AuthRecheck(options, {
      authRecheckMs: options.authRecheckMs,
      commits: this.#commits,
      signal: this.#abort.signal,
      onDue: () => this.#wake?.(),
    });
    this.#ttls = new TtlRecorder(options, this.#commits, () => this.#wake?.());
    this.#recovery = new LeaseRecovery(options, {
      commits: this.#commits,
      queuedTtl: id => this.#queue.leaseTtl(id),
      stateUpdated: () => this.#untilStateUpdated(),
    });
    this.#sender = new BatchSender(options, {
      commits: this.#commits,
      recovery: this.#recovery,
      access: this.access,
      onBatch: options.onBatch,
    });
  }

  get stats(): WriterStats {
    return { ...this.#commits.stats, splitEntries: this.#sender.splitEntries };
  }

  /** The last checkpoint that is known to be committed. */
  get checkpoint(): Checkpoint | undefined {
    return this.#commits.checkpoint;
  }

  /** They may not have been committed yet. */
  get differingMembers(): Checkpoint['differingMembers'] {
    return this.#commits.differingMembers;
  }

  /** See `Checkpoint.doubt`. It may not have been committed yet. */
  get doubt(): string | undefined {
    return this.#commits.doubt;
  }

  /** The destination's revision as of the last batch; 0 until the checkpoint is acquired. */
  get revision(): number {
    return this.#revision;
  }

  /** False while the destination is being seeded, or a split entry is only partly written. */
  get consistent(): boolean {
    const { partsDone = 0 } = this.checkpoint ?? {};
    return !this.#sender.isSplitting && partsDone === 0 && seedingOf(this.checkpoint) === undefined;
  }

  /** True if the destination was empty and nothing has been written to it yet. */
  get isBlank(): boolean {
    const { index, partsDone, isChangingAuth, stage } = this.checkpoint ?? {};
    const isUntouched =
      index === 0 && partsDone === 0 && isChangingAuth === undefined && stage?.kind !== 'seeding';
    return isUntouched && ownsAllKeys(this.checkpoint);
  }

  get queuedEntries(): number {
    return this.#queue.entries.length;
  }

  get isIdle(): boolean {
    return this.queuedEntries === 0 && this.#lostLeases.size === 0 && !this.#isRecovering;
  }

  /**
   * Reads the destination's checkpoint, validates it, applies --on-nonempty, and acquires it by
   * rewriting it under this process's name. Retries while the destination is unreachable. Throws
   * like refuseSource, validateCheckpoint and permitAcquire.
   */
  async open(local: LocalPosition): Promise<Checkpoint> {
    const { leases, auth, filter } = this.#options;
    const acquired = await this.#commits.acquire(local, found =>
      planAcquire(found, this.#options, local.isGone === true),
    );
    leases.writer = this.#commits.writer;
    leases.setScope(new LeaseScope(filter, acquired));
    if (this.#sharesRanges) {
      await this.#options.recentDeletes?.load();
      recordSeries(leases, acquired.leaseSeries ?? [], series =>
        this.#setField('leaseSeries', series),
      );
    }
    if (auth !== undefined) {
      auth.writer = this.#commits.writer;
      auth.scope = AuthScope.of(filter, acquired);
      auth.servesOtherPairs = () => servesOtherPairs(this.#options.client, filter, acquired);
    }
    // Acquiring the checkpoint makes an earlier process's delayed transactions fail, but not its
    // plain put of a very large value; see StandalonePut.
    if (acquired.partsDone > 0 || seedingOf(acquired) !== undefined)
      await this.#standalonePut.revokeFence();
    return acquired;
  }

  /**
   * Keeps the leases of an older state alive until `reconcileLeases`. The newer state may first
   * have to be loaded from a snapshot, which can take longer than their TTL.
   */
  async keepLeases(state: ConfirmedState): Promise<void> {
    await this.#recovery.adopt(state);
    if (!this.#abort.signal.aborted) this.#options.leases.start();
  }

  /**
   * Brings the destination's leases in line with the state before anything else is replicated, and
   * keeps them alive from then on. Rejects if the writer is stopped.
   *
   * It runs inside the send loop, because that loop may already be recovering a lease that was lost
   * since seeding. Two concurrent recoveries would mistake each other's checkpoints for their own.
   *
   * @param state the state at the destination's checkpoint; later recoveries read it again
   */
  async reconcileLeases(state: ConfirmedState): Promise<void> {
    await this.#exclusively('at-end', async () => {
      await this.#recovery.reconcile(state);
      await this.access?.start(state.auth);
    });
    this.#ttls.schedule();
    if (!this.#abort.signal.aborted) this.#options.leases.start();
  }

  /**
   * Brings the destination to a snapshot's state, once all submitted entries are confirmed. Nothing
   * may be submitted in the meantime. Rejects if the writer is stopped.
   */
  async seed(permit: Permit<'comparison'>, target: SeedingTarget): Promise<SeedingReport> {
    const { signal } = this.#abort;
    const recoveries = (): number => this.#recovery.count;
    const options = { commits: this.#commits, signal, recoveries, access: this.access };
    const seeding = new Seeding(this.#options, options, target);
    await this.#exclusively('at-end', () => {
      // A lease that is lost from now on is restored with the snapshot's keys.
      this.#recovery.setState(target.state);
      return seeding.run(permit);
    });
    this.#ttls.schedule();
    return seeding.report;
  }

  /** Returns false if another client has already compacted at least this far. */
  async compact(revision: number): Promise<boolean> {
    return await compactAt(this.#commits.writer, revision);
  }

  /** Makes the checkpoint demand a comparison of all keys, and returns it. */
  async requestComparison(): Promise<Checkpoint> {
    return await this.#exclusively('at-end', async () => {
      const before = required(this.checkpoint, 'the acquired checkpoint');
      const stage = withSeedingProgress(before.stage, startOfFullComparison(before));
      await this.#commits.commit({ ...before, stage }, new Map());
      return { ...before, stage };
    });
  }

  /**
   * Ends replication by writing a promoted checkpoint, once all submitted entries are confirmed. No
   * etcd-syncer can replicate to the destination afterwards.
   */
  async promote(
    position: Position,
    revision: number,
    promotionRecord: PromotionRecord,
  ): Promise<void> {
    const progress = { ...position, revision, partsDone: 0, stage: promotionRecord };
    await this.#exclusively('at-end', () => this.#commits.commit(progress, new Map()));
  }

  /**
   * Revokes leases that were revoked by entries up to the checkpoint, but that a crashed process
   * left at the destination.
   */
  async revokeOrphaned(ids: readonly bigint[]): Promise<void> {
    await this.#recovery.revokeOrphaned(ids);
  }

  /**
   * Repairs the named keys, leases, users and roles between two batches. Throws REPAIR_NOT_NOW if
   * another repair is running, or the destination is promoted or not yet consistent. Rejects if the
   * writer is stopped.
   */
  async repair(request: RepairRequest): Promise<RepairReport> {
    if (this.#jobs.some(({ when }) => when === 'next')) {
      throw new SyncerError('REPAIR_NOT_NOW', 'another repair is in progress');
    }
    return await this.#exclusively('next', () => this.#repairNow(request));
  }

  /**
   * Recreates leases whose TTL at the destination is too short, once all submitted entries are
   * confirmed. Covers the leases in `ttls`, which have new TTLs in seconds, and those that an
   * earlier process left too short. Rejects if the writer is stopped.
   */
  async lengthenLeases(ttls: readonly { id: bigint; ttl: number }[]): Promise<void> {
    const { leases } = this.#options;
    if (ttls.length === 0 && !leases.hasTooShort) return;
    const isIdle = await this.drain(Number.POSITIVE_INFINITY);
    this.#ttls.schedule();
    const leftTooShort = leases.takeTooShort();
    if (!isIdle || !this.consistent || isOpened(this.checkpoint)) return;
    const short = ttls.filter(({ id, ttl }) => !leases.isLongEnough(leases.ttlOf(id, ttl), ttl));
    const ids = [...new Set([...leftTooShort, ...short.map(({ id }) => id)])];
    const request = { keys: [], leases: ids, users: [], roles: [] };
    await this.#exclusively('next', () => this.#repairNow(request));
  }

  /**
   * Deletes the checkpoint, after this process was found to close a replication loop. Call after
   * `stop`.
   */
  async withdraw(): Promise<void> {
    await this.#commits.withdraw();
  }

  /**
   * Records in the checkpoint the clusters whose changes the source receives through other
   * etcd-syncers.
   */
  setUpstream(clusterIds: readonly bigint[]): void {
    this.#setField('upstream', clusterIds);
  }

  /**
   * Records in the checkpoint the learner through which the data arrived; undefined if there is
   * none, as for a snapshot file.
   */
  setLearnerId(learnerId: bigint | undefined): void {
    this.#setField('learnerId', learnerId);
  }

  /** Records in the checkpoint why the destination may differ from the source, or that it no longer does. */
  setDoubt(doubt: string | undefined): void {
    this.#setField('doubt', doubt);
  }

  setDifferingMembers(ids: Checkpoint['differingMembers']): void {
    this.#setField('differingMembers', ids);
  }

  /** See `Checkpoint.hasOtherWriters`. */
  noteOtherWriter(): void {
    this.#setField('hasOtherWriters', true);
  }

  /** Writes a key below the checkpoint. Returns false instead unless the destination is a whole copy. */
  async writeOwnKey(key: ByteString, op: KeyOp): Promise<boolean> {
    return await this.#exclusively('at-end', async () => {
      const { checkpoint } = this;
      if (checkpoint === undefined || isOpened(checkpoint) || !this.consistent) return false;
      await this.#commits.commit(checkpoint, new Map([[key, op]]));
      return true;
    });
  }

  setAudited(audited: AuditPosition): void {
    this.#commits.setAudited(audited);
  }

  noteBacklogWritten(): void {
    this.#commits.noteBacklogWritten();
  }

  /** Rewrites the checkpoint as soon as the writer is idle. */
  refreshCheckpoint(): void {
    this.#sender.requestRefresh();
    this.#wake?.();
  }

  /**
   * Queues the effects of the next entry.
   *
   * @param hasMore true if the entry after it is already available
   */
  submit(entry: EntryEffects, hasMore = false): void {
    const endsFilling = this.#scheduler.add(entry, hasMore);
    if (this.#wakesOnSubmit || endsFilling) this.#wake?.();
  }

  /** Resolves when the queue has room. Rejects if the writer is stopped. */
  async waitForRoom(): Promise<void> {
    await this.#queue.waitForRoom(this.#abort.signal);
  }

  /** Schedules the recovery of a lease that the destination has lost, along with its keys. */
  onLeaseLost(id: bigint): void {
    // After a promotion, keys and leases belong to the destination's clients.
    if (isOpened(this.checkpoint)) return;
    this.#lostLeases.add(id);
    this.#wake?.();
  }

  /** Schedules a recheck of a user or role after a request about it got no response. */
  onAuthUnanswered(subject: string): void {
    this.#authRecheck.schedule(subject);
  }

  /** The users and roles with unanswered requests that may still be applied late. */
  get unansweredAuth(): readonly string[] {
    return this.#authRecheck.subjects;
  }

  /** Sends batches until stopped. Rejects with the first error that a retry cannot fix. */
  async run(): Promise<void> {
    try {
      await this.#sendAll();
    } catch (error) {
      this.#failure ??= toSyncerError(error);
      this.#idleOrEnded.notify();
      throw error;
    }
  }

  /**
   * Waits until all submitted entries are confirmed and the local state is updated. Returns false
   * if the timeout expires, or the writer fails or stops, before then.
   */
  async drain(timeoutMs: number): Promise<boolean> {
    await this.#idleOrEnded.until(() => this.isIdle || this.#isStoppedOrFailed, { timeoutMs });
    await this.#untilStateUpdated();
    return this.isIdle;
  }

  /**
   * Stops immediately. An in-flight request may still be applied, but nothing more is confirmed.
   */
  stop(): void {
    this.#abort.abort();
    this.#options.leases.stop();
    this.#ttls.stop();
    this.#wake?.();
    this.#queue.onStopped();
    this.#idleOrEnded.notify();
    for (const job of this.#jobs) job.reject(this.#abort.signal.reason);
  }

  /** True if other clients may write within the replicated ranges. */
  get #sharesRanges(): boolean {
    return sharesRanges(this.#options.filter, this.checkpoint);
  }

  readonly #setField: GuardedCommits['setField'] = (name, value) => {
    this.#commits.setField(name, value);
    if (this.#sender.refreshInMs === 0) this.#wake?.();
  };

  async #sendAll(): Promise<void> {
    while (!this.#abort.signal.aborted) {
      this.#idleOrEnded.notify();
      if (this.#failure !== undefined) throw this.#failure;
      await this.#nextStep();
    }
  }

  /**
   * Pipelines the next batch if it only writes keys. Anything else waits until no batch is in
   * flight, and `#priorityWork` then goes before the next batch.
   */
  async #nextStep(): Promise<void> {
    const { delayMs } = this.#scheduler;
    if (delayMs > 0) return await this.#sleep(false, delayMs);
    const planned = this.#scheduler.plan();
    const priorityWork = this.#priorityWork ?? this.#waitBefore(planned);
    const isNext = priorityWork === undefined && planned !== undefined && 'batch' in planned;
    if (isNext && this.#mayPipeline(planned.batch)) return this.#sendPipelined(planned.batch);
    if (this.#paced.inFlight > 0) return await this.#sleep(planned === undefined);
    if (priorityWork !== undefined) return await priorityWork();
    if (planned === undefined) return await this.#idle();
    await this.#sendAlone(planned);
  }

  /** The work to do before the next batch, if any: a lease recovery, an auth recheck, a job, or storing TTLs. */
  get #priorityWork(): (() => Promise<void>) | undefined {
    if (this.#lostLeases.size > 0) return () => this.#recoverLostLeases();
    if (this.#isAuthRecheckDue) return () => this.#recheckAuth();
    const isAtEnd = this.#queue.entries.length === 0;
    const job = this.#jobs.find(({ when }) => when === 'next' || isAtEnd);
    return job ? () => this.#runJob(job) : this.#ttlWork;
  }

  /** Keys wait while the destination is more open than the source. */
  #waitBefore(planned: Planned | undefined): (() => Promise<void>) | undefined {
    const { access } = this;
    const hasKeys = planned !== undefined && !('batch' in planned && planned.batch.ops.size === 0);
    return hasKeys && access?.waitReason ? () => access.untilSafe() : undefined;
  }

  get #ttlWork(): (() => Promise<void>) | undefined {
    const { state } = this.#recovery;
    if (!(this.#ttls.isDue && state && this.consistent) || isOpened(this.checkpoint))
      return undefined;
    return () => this.#untilStateUpdated().then(() => this.#ttls.run(state));
  }

  /** Waits for work, and refreshes the checkpoint periodically in the meantime. */
  async #idle(): Promise<void> {
    const { refreshInMs } = this.#sender;
    if (refreshInMs === 0) await this.#sender.refresh();
    else await this.#sleep(true, refreshInMs);
  }

  async #sendAlone(planned: Planned): Promise<void> {
    const { batch } = 'batch' in planned ? planned : planned.oversize;
    this.#scheduler.markSent(batch);
    if ('batch' in planned) await this.#sender.send(batch);
    else await this.#sender.sendOversize(planned.oversize);
    this.#confirm(batch);
  }

  #mayPipeline(batch: Batch): boolean {
    const hasNoPartialEntry = (this.checkpoint?.partsDone ?? 0) === 0;
    return isKeysOnly(batch) && hasNoPartialEntry && this.#paced.mayPipeline;
  }

  #sendPipelined(batch: Batch): void {
    this.#scheduler.markSent(batch);
    this.#paced
      .send(this.#sender.progressOf(batch), batch.ops, (result, tookMs) => {
        if (result === 'refused') {
          // All later batches are refused too. Their entries are requeued after the last refusal.
          if (this.#paced.inFlight === 0) this.#queue.requeue();
          return;
        }
        this.#options.onBatch?.(batch, tookMs / 1000);
        this.#confirm(batch);
      })
      .catch((error: unknown) => {
        if (!this.#abort.signal.aborted) this.#failure ??= toSyncerError(error);
      })
      .finally(() => this.#wake?.());
  }

  /** Runs `work` from the send loop, while no other write is in flight. */
  #exclusively<T>(when: Job['when'], work: () => Promise<T>): Promise<T> {
    return new Promise((resolve, reject) => {
      // A stopped writer would neither run the job nor reject it.
      this.#abort.signal.throwIfAborted();
      this.#jobs.push({ when, run: async () => resolve(await work()), reject });
      this.#wake?.();
    });
  }

  async #runJob(job: Job): Promise<void> {
    try {
      await this.#untilStateUpdated();
      await job.run();
    } catch (error) {
      job.reject(error);
    } finally {
      this.#jobs.splice(this.#jobs.indexOf(job), 1);
    }
  }

  /** Waits until there may be work, for at most `maxMs`. */
  async #sleep(wakesOnSubmit: boolean, maxMs = Number.POSITIVE_INFINITY): Promise<void> {
    const timer = Number.isFinite(maxMs) ? setTimeout(() => this.#wake?.(), maxMs) : undefined;
    await new Promise<void>(resolve => {
      this.#wakesOnSubmit = wakesOnSubmit;
      this.#wake = () => {
        this.#wake = undefined;
        resolve();
      };
      if (this.#isStoppedOrFailed || (wakesOnSubmit && this.#hasWork)) this.#wake();
    });
    clearTimeout(timer);
  }

  get #isStoppedOrFailed(): boolean {
    return this.#failure !== undefined || this.#abort.signal.aborted;
  }

  get #hasWork(): boolean {
    return (
      this.#queue.waiting > 0 || (this.#paced.inFlight === 0 && this.#priorityWork !== undefined)
    );
  }

  async #repairNow(request: RepairRequest): Promise<RepairReport> {
    const { state } = this.#recovery;
    const isConsistent = state !== undefined && this.consistent;
    const evidence = { kind: 'key-repair', checkpoint: this.checkpoint, isConsistent } as const;
    const permit = requirePermit(evidence, 'REPAIR_NOT_NOW');
    const save = this.#saveFor(request, required(state, 'the state'));
    const repair = new Repair(this.#options, {
      commits: this.#commits,
      recovery: this.#recovery,
      state: save.state,
      save,
    });
    try {
      return await repair.run(permit, request);
    } catch (error) {
      // The repair left its mark for a full comparison in the checkpoint. Stop the writer, because
      // the next batch would clear that mark, and let the next start do the comparison.
      if (!this.consistent) this.#failure ??= toSyncerError(error);
      throw error;
    } finally {
      await save.finish();
    }
  }

  /** A snapshot that was installed between two requests has replaced the state, and ends the save. */
  #saveFor({ continues }: RepairRequest, state: ConfirmedState): RepairSave {
    if (continues && this.#repairSave?.state === state) return this.#repairSave;
    const save = new RepairSave(this.#options, required(this.checkpoint, 'the checkpoint'), state);
    // The service's own repairs have only one request.
    if (continues !== undefined) this.#repairSave = save;
    return save;
  }

  #confirm({ position, entries, compactRevision, grants }: Batch): void {
    this.#abort.signal.throwIfAborted();
    const { logger, onConfirmed } = this.#options;
    if (compactRevision !== undefined)
      this.#compaction.compact(compactRevision, this.#options.skipCompaction);
    if (grants.size > 0) this.#ttls.schedule();
    logger.trace({ index: position.index, entries }, 'batch confirmed');
    this.#queue.confirm(entries, position);
    const checkpointIndex = this.checkpoint?.index ?? 0;
    this.#stateUpdated = onConfirmed(position, checkpointIndex).catch((error: unknown) => {
      this.#failure ??= toSyncerError(error);
      this.#wake?.();
    });
    this.#idleOrEnded.notify();
  }

  #untilStateUpdated(): Promise<void> {
    this.#options.onStateNeeded?.();
    return this.#stateUpdated;
  }

  async #recoverLostLeases(): Promise<void> {
    const lost = [...this.#lostLeases];
    // Clear first, because a lease may be lost again during its recovery.
    this.#lostLeases.clear();
    // Replication may have ended since the losses were reported.
    if (isOpened(this.checkpoint)) return;
    this.#isRecovering = true;
    await this.#recovery.recover(lost);
    this.#isRecovering = false;
  }

  get #isAuthRecheckDue(): boolean {
    if (!this.#authRecheck.isDue || this.#recovery.state === undefined) return false;
    return this.consistent && !isOpened(this.checkpoint);
  }

  async #recheckAuth(): Promise<void> {
    await this.#untilStateUpdated();
    const wanted = this.#recovery.state?.auth;
    if (wanted !== undefined) {
      await this.#authRecheck.run(renamedAuth(wanted, this.#options.filter));
    }
  }
}
