import { SyncerError, toSyncerError } from '../../base/errors/errors.ts';
import type { Position } from '../../base/model/position.ts';
import { Condition } from '../../base/util/condition.ts';
import { BatchSender } from './batch-sender.ts';
import { CompactionMirror } from './compaction-mirror.ts';
import { EntryQueue } from './entry-queue.ts';
import type { CommitOptions } from './guarded-commits.ts';
import { type CommitStats, GuardedCommits } from './guarded-commits.ts';
import { LateAuth } from './late-auth.ts';
import { type ConfirmedState, LeaseRecovery } from './lease-recovery.ts';
import { LeaseScope } from './lease-scope.ts';
import { LonePut } from './lone-put.ts';
import { claimTerms, type OnNonempty } from './on-nonempty.ts';
import { PacedCommits } from './paced-commits.ts';
import type { DestinationParts } from './parts.ts';
import { type Batch, isPlain, type Planned, planBatch } from './planner/batch.ts';
import { renamedAuth } from './planner/renamed-auth.ts';
import { Repair, type RepairReport, type RepairRequest } from './repair.ts';
import { Seeding, type SeedingReport, type SeedingTarget } from './seeding.ts';
import type { Checkpoint, EntryEffects, Promoted } from './types.ts';
import type { LocalPosition } from './validate-checkpoint.ts';

/*
 * Brings effects to the destination, each exactly once. Read this file, then batch-sender.ts and
 * guarded-commits.ts; planner/ is the pure part. It does not know what kind of source there is.
 */

/** Counters for metrics and status; they only grow. */
interface WriterStats extends Readonly<CommitStats> {
  readonly splitEntries: number;
}

export interface WriterOptions
  extends DestinationParts,
    Pick<CommitOptions, 'fence' | 'onRetry' | 'onRecovered'> {
  readonly onNonempty: OnNonempty;
  /**
   * Everything up to `position` is at the destination. Resolves when the state has taken note; its rejection ends
   * `run`.
   */
  readonly onConfirmed: (position: Position, checkpointIndex: number) => Promise<void>;
  readonly onBatch?: (batch: Batch, seconds: number) => void;
  /** Told of failures outside the batches, such as of a compaction, which do not stop the writes. */
  readonly onTrouble?: ((error: SyncerError) => void) | undefined;
  /** Time from an unanswered request about users and roles to their first check; see LateAuth. */
  readonly lateAuthMs?: number | undefined;
}

/** Work that is done while nothing else is written. */
interface Job {
  /** `at-end` = when all submitted entries are confirmed; `next` = before the next batch. */
  readonly when: 'at-end' | 'next';
  readonly run: () => Promise<void>;
  readonly reject: (reason: unknown) => void;
}

/**
 * Writes effects to the destination in order, each batch in a guarded transaction. While one is under way the next one
 * fills up: no waiting when idle, large batches when busy. Batches that only write keys are sent while others are under
 * way, as far as it pays (planner/pacing.ts); anything else waits until all before it is confirmed.
 */
export class DestinationWriter {
  readonly #options: WriterOptions;
  readonly #commits: GuardedCommits;
  readonly #recovery: LeaseRecovery;
  readonly #compaction: CompactionMirror;
  readonly #abort = new AbortController();
  readonly #lostLeases = new Set<bigint>();
  readonly #lateAuth: LateAuth;
  readonly #queue = new EntryQueue();
  readonly #lonePut: LonePut;
  readonly #paced: PacedCommits;
  readonly #sender: BatchSender;
  /** Notified when the writer may have become idle, or has ended. */
  readonly #progress = new Condition();
  #wake: (() => void) | undefined;
  /** False while the loop waits for an answer, or until another batch may be sent. */
  #newEntriesWake = true;
  /** Jobs in the order of their requests; a running job stays in the list. */
  readonly #jobs: Job[] = [];
  /** Resolves when the state has taken note of all that was confirmed. */
  #stateNoted: Promise<void> = Promise.resolve();
  #failure: SyncerError | undefined;
  #isRecovering = false;
  #revision = 0;

  constructor(options: WriterOptions) {
    this.#options = options;
    this.#compaction = new CompactionMirror(options.client, options.logger, options.onTrouble);
    this.#commits = new GuardedCommits(options, {
      fence: options.fence,
      onRetry: options.onRetry,
      onRecovered: options.onRecovered,
      signal: this.#abort.signal,
      onLeaseMissing: ops => this.#recovery.recoverOf(ops),
      onTooLarge: (checkpoint, key, op) => this.#lonePut.write(checkpoint, key, op),
      onWritten: ops => options.leases.noteWritten(ops),
      onCommitted: (checkpoint, revision) => {
        this.#revision = Math.max(this.#revision, revision);
        this.#compaction.confirmed(checkpoint.revision, revision);
      },
    });
    this.#lonePut = new LonePut(options, this.#commits);
    this.#paced = new PacedCommits(this.#commits);
    this.#lateAuth = new LateAuth(options, {
      lateAuthMs: options.lateAuthMs,
      commits: this.#commits,
      signal: this.#abort.signal,
      onDue: () => this.#wake?.(),
    });
    this.#recovery = new LeaseRecovery(options, {
      commits: this.#commits,
      queuedTtl: id => this.#queue.leaseTtl(id),
      stateNoted: () => this.#stateNoted,
    });
    this.#sender = new BatchSender(options, {
      commits: this.#commits,
      recovery: this.#recovery,
      onBatch: options.onBatch,
    });
  }

  get stats(): WriterStats {
    return { ...this.#commits.stats, splitEntries: this.#sender.splitEntries };
  }

  /** The last checkpoint known to be at the destination. */
  get checkpoint(): Checkpoint | undefined {
    return this.#commits.checkpoint;
  }

  /** The destination's revision as of the last batch; 0 until the checkpoint is claimed. */
  get revision(): number {
    return this.#revision;
  }

  /** False while the destination is seeded, or an entry that had to be split is only partly there. */
  get consistent(): boolean {
    const { partsDone = 0, seeding } = this.checkpoint ?? {};
    return !this.#sender.isSplitting && partsDone === 0 && seeding === undefined;
  }

  /** True when we have written nothing yet, and the destination was empty before. */
  get isBlank(): boolean {
    const { index, partsDone, isChangingAuth, seeding } = this.checkpoint ?? {};
    const isUntouched =
      index === 0 && partsDone === 0 && isChangingAuth === undefined && seeding === undefined;
    return isUntouched && this.checkpoint?.keepsForeign !== true;
  }

  get queuedEntries(): number {
    return this.#queue.entries.length;
  }

  get isIdle(): boolean {
    return this.queuedEntries === 0 && this.#lostLeases.size === 0 && !this.#isRecovering;
  }

  /**
   * Meets the destination: reads its checkpoint, decides whether it is ours to go on with, makes room
   * before the first one, and claims it. Unreachable is retried.
   *
   * Errors: those of refuseSource and judgeCheckpoint, DEST_NOT_EMPTY, permanent ones of the client.
   */
  async open(local: LocalPosition): Promise<Checkpoint> {
    const { leases, filter, onNonempty } = this.#options;
    const options = { onNonempty, isSourceGone: local.isGone === true };
    const claimed = await this.#commits.claim(local, found =>
      claimTerms(found, this.#options, options),
    );
    leases.setScope(new LeaseScope(filter, claimed));
    // Nobody else writes from here on, but a request of before may still be on its way.
    if (claimed.partsDone > 0 || claimed.seeding !== undefined) await this.#lonePut.end();
    return claimed;
  }

  /**
   * Keeps alive the destination's leases that an older state has, until `reconcileLeases`: the newer state may have to
   * come from a snapshot first, which may take longer than they last. Errors: those of `reconcileLeases`.
   */
  async keepLeases(state: ConfirmedState): Promise<void> {
    await this.#recovery.adopt(state);
    if (!this.#abort.signal.aborted) this.#options.leases.start();
  }

  /**
   * Brings the destination's leases in line with the state, before anything else is replicated, and keeps
   * them alive from then on. Waits for `run`: after a seeding, which keeps leases alive, one may be lost meanwhile, and two
   * recoveries at a time would take each other's checkpoints for their own. Errors: permanent ones of the client; the
   * abort's reason when the writer is stopped.
   *
   * @param state the state at the destination's checkpoint; it is read again later
   */
  async reconcileLeases(state: ConfirmedState): Promise<void> {
    await this.#exclusively('at-end', () => this.#recovery.reconcile(state));
    if (!this.#abort.signal.aborted) this.#options.leases.start();
  }

  /**
   * Brings the destination to a snapshot's state, when everything submitted is confirmed; nothing may be
   * submitted meanwhile. Errors: those of Seeding; the abort's reason when the writer is stopped.
   */
  async seed(target: SeedingTarget): Promise<SeedingReport> {
    const { signal } = this.#abort;
    const recoveries = (): number => this.#recovery.count;
    const options = { commits: this.#commits, signal, recoveries };
    const seeding = new Seeding(this.#options, options, target);
    await this.#exclusively('at-end', () => {
      // A lease that is lost from now on comes back with the keys of the snapshot.
      this.#recovery.use(target.state);
      return seeding.run();
    });
    return seeding.report;
  }

  /**
   * Ends replication: the checkpoint says so from now on, and every later write of anybody's is refused. Everything
   * submitted must be confirmed. Errors: those of GuardedCommits.commit.
   */
  async promote(position: Position, revision: number, promoted: Promoted): Promise<void> {
    const { clusterId, writerName } = this.#options;
    const checkpoint = { clusterId, ...position, revision, writer: writerName, partsDone: 0 };
    await this.#exclusively('at-end', () =>
      this.#commits.commit({ ...checkpoint, promoted }, new Map()),
    );
  }

  /** Revokes leases that entries up to the checkpoint revoked, where a process that died left them over. */
  async revokeLeftOver(ids: readonly bigint[]): Promise<void> {
    await this.#recovery.revokeLeftOver(ids);
  }

  /**
   * Repairs the named keys, leases, users and roles of the destination, between two batches. Errors: REPAIR_NOT_NOW,
   * those of Repair; the abort's reason when the writer is stopped.
   */
  async repair(request: RepairRequest): Promise<RepairReport> {
    if (this.#jobs.some(({ when }) => when === 'next')) {
      throw new SyncerError('REPAIR_NOT_NOW', 'another repair is under way');
    }
    return await this.#exclusively('next', () => this.#repairNow(request));
  }

  /**
   * Makes leases anew that are too short at the destination, once all that was submitted is confirmed: of those that have
   * new TTLs (in seconds), and those that an earlier process has left so. Errors: those of Repair; the abort's reason when
   * the writer is stopped.
   */
  async lengthenLeases(ttls: readonly { id: bigint; ttl: number }[]): Promise<void> {
    const { leases } = this.#options;
    if (ttls.length === 0 && !leases.hasShort) return;
    const isIdle = await this.drain(Number.POSITIVE_INFINITY);
    const found = leases.takeShort();
    if (!isIdle || !this.consistent || this.checkpoint?.promoted !== undefined) return;
    const short = ttls.filter(({ id, ttl }) => !leases.isLongEnough(leases.ttlOf(id, ttl), ttl));
    const ids = [...new Set([...found, ...short.map(({ id }) => id)])];
    const request = { keys: [], leases: ids, users: [], roles: [] };
    await this.#exclusively('next', () => this.#repairNow(request));
  }

  /** After `stop`: leaves no checkpoint behind, since nobody is to go on here. */
  async withdraw(): Promise<void> {
    await this.#commits.withdraw();
  }

  /** Names in the checkpoint the clusters whose changes the source gets through other etcd-syncers. */
  nameUpstream(clusterIds: readonly bigint[]): void {
    this.#commits.nameUpstream(clusterIds);
    if (this.#sender.refreshInMs === 0) this.#wake?.();
  }

  /** Names in the checkpoint the seat through which the data came; undefined = none, as when it came from a file. */
  nameSeat(seat: bigint | undefined): void {
    this.#commits.nameSeat(seat);
    if (this.#sender.refreshInMs === 0) this.#wake?.();
  }

  /** Takes the effects of the next entry. */
  submit(entry: EntryEffects): void {
    this.#queue.push(entry);
    if (this.#newEntriesWake) this.#wake?.();
  }

  /** Resolves when there is room for more. Rejects when the writer is stopped. */
  async room(): Promise<void> {
    await this.#queue.room(this.#abort.signal);
  }

  /** Notes a lease that the destination has lost, with its keys, to be recovered. */
  leaseLost(id: bigint): void {
    // After a promotion, keys and leases belong to the destination's clients.
    if (this.checkpoint?.promoted !== undefined) return;
    this.#lostLeases.add(id);
    this.#wake?.();
  }

  /** Notes that a request about a user or role had no answer, so that it is checked later. */
  authUnanswered(subject: string): void {
    this.#lateAuth.note(subject);
  }

  /** The subjects of unanswered auth requests that may still be applied late. */
  get unansweredAuth(): readonly string[] {
    return this.#lateAuth.subjects;
  }

  /** Sends until stopped. Rejects with the first error that a retry cannot fix. */
  async run(): Promise<void> {
    try {
      await this.#sendAll();
    } catch (error) {
      this.#failure ??= toSyncerError(error);
      this.#progress.notify();
      throw error;
    }
  }

  /**
   * Waits until everything submitted is confirmed and noted; false when `timeoutMs` passed before, or
   * the writer has failed or is stopped.
   */
  async drain(timeoutMs: number): Promise<boolean> {
    await this.#progress.until(() => this.isIdle || this.#hasEnded, { timeoutMs });
    await this.#stateNoted;
    return this.isIdle;
  }

  /** Stops at once. A request under way may still land; nothing is confirmed any more. */
  stop(): void {
    this.#abort.abort();
    this.#options.leases.stop();
    this.#wake?.();
    this.#queue.stopped();
    this.#progress.notify();
    for (const job of this.#jobs) job.reject(this.#abort.signal.reason);
  }

  async #sendAll(): Promise<void> {
    while (!this.#abort.signal.aborted) {
      this.#progress.notify();
      if (this.#failure !== undefined) throw this.#failure;
      await this.#nextStep();
    }
  }

  /**
   * Sends a plain batch ahead of the answers. Everything else waits until all batches are answered; work that is due
   * (see `#due`) then comes before the next batch.
   */
  async #nextStep(): Promise<void> {
    const tooEarlyMs = this.#queue.waiting === 0 ? 0 : this.#paced.waitMs;
    if (tooEarlyMs > 0) return await this.#sleep(false, tooEarlyMs);
    const planned = planBatch(this.#queue.entries, this.#options.limits, this.#queue.sent);
    const due = this.#due;
    const isNext = due === undefined && planned !== undefined && 'batch' in planned;
    if (isNext && this.#maySendAhead(planned.batch)) return this.#sendAhead(planned.batch);
    if (this.#paced.underWay > 0) return await this.#sleep(planned === undefined);
    if (due !== undefined) return await due();
    if (planned === undefined) return await this.#idle();
    await this.#sendAlone(planned);
  }

  /** The work to do before the next batch: lost leases, late auth requests, or a job; undefined = none. */
  get #due(): (() => Promise<void>) | undefined {
    if (this.#lostLeases.size > 0) return () => this.#recoverLostLeases();
    if (this.#mayCompareAuth) return () => this.#settleLateAuth();
    const isAtEnd = this.#queue.entries.length === 0;
    const job = this.#jobs.find(({ when }) => when === 'next' || isAtEnd);
    return job && (() => this.#runJob(job));
  }

  /** Waits for work. The checkpoint is written now and then all the same. */
  async #idle(): Promise<void> {
    const { refreshInMs } = this.#sender;
    if (refreshInMs === 0) await this.#sender.refresh();
    else await this.#sleep(true, refreshInMs);
  }

  async #sendAlone(planned: Planned): Promise<void> {
    if ('batch' in planned) {
      await this.#sender.send(planned.batch);
      this.#confirm(planned.batch);
    } else {
      await this.#sender.sendOversize(planned.oversize);
      this.#confirm(planned.oversize.batch);
    }
  }

  #maySendAhead(batch: Batch): boolean {
    const isWhole = (this.checkpoint?.partsDone ?? 0) === 0;
    return isPlain(batch) && isWhole && this.#paced.maySendOnTop;
  }

  #sendAhead(batch: Batch): void {
    this.#queue.markSent(batch.entries);
    this.#paced
      .send(this.#sender.checkpointOf(batch), batch.ops, (result, tookMs) => {
        if (result === 'refused') {
          // All batches sent after it are refused too. After the last refusal their entries are planned again.
          if (this.#paced.underWay === 0) this.#queue.sendAgain();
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

  /** Does `work` in the loop's own turn, with nothing else being written. */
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
      await this.#stateNoted;
      await job.run();
    } catch (error) {
      job.reject(error);
    } finally {
      this.#jobs.splice(this.#jobs.indexOf(job), 1);
    }
  }

  /** Waits until there may be something to do, but not for longer than `maxMs`. */
  async #sleep(newEntriesWake: boolean, maxMs = Number.POSITIVE_INFINITY): Promise<void> {
    const timer = Number.isFinite(maxMs) ? setTimeout(() => this.#wake?.(), maxMs) : undefined;
    await new Promise<void>(resolve => {
      this.#newEntriesWake = newEntriesWake;
      this.#wake = () => {
        this.#wake = undefined;
        resolve();
      };
      if (this.#hasEnded || (newEntriesWake && this.#hasWork)) this.#wake();
    });
    clearTimeout(timer);
  }

  get #hasEnded(): boolean {
    return this.#failure !== undefined || this.#abort.signal.aborted;
  }

  get #hasWork(): boolean {
    return this.#queue.waiting > 0 || (this.#paced.underWay === 0 && this.#due !== undefined);
  }

  async #repairNow(request: RepairRequest): Promise<RepairReport> {
    const { state } = this.#recovery;
    if (this.checkpoint?.promoted !== undefined) {
      throw new SyncerError(
        'REPAIR_NOT_NOW',
        'the destination was promoted: it is what counts now',
      );
    }
    if (state === undefined || !this.consistent) {
      const text = 'the destination does not stand at one revision of the source yet';
      throw new SyncerError('REPAIR_NOT_NOW', text);
    }
    const recovery = this.#recovery;
    const repair = new Repair(this.#options, { commits: this.#commits, recovery, state });
    try {
      return await repair.run(request);
    } catch (error) {
      // Stop, so that the next start compares a half-done repair: the next batch would mark the destination as
      // consistent.
      if (!this.consistent) this.#failure ??= toSyncerError(error);
      throw error;
    }
  }

  #confirm({ position, entries, compactRevision }: Batch): void {
    this.#abort.signal.throwIfAborted();
    const { logger, onConfirmed } = this.#options;
    if (compactRevision !== undefined) this.#compaction.compact(compactRevision);
    logger.trace({ index: position.index, entries }, 'batch confirmed');
    this.#queue.confirm(entries, position);
    const checkpointIndex = this.checkpoint?.index ?? 0;
    this.#stateNoted = onConfirmed(position, checkpointIndex).catch((error: unknown) => {
      this.#failure ??= toSyncerError(error);
      this.#wake?.();
    });
    this.#progress.notify();
  }

  async #recoverLostLeases(): Promise<void> {
    const lost = [...this.#lostLeases];
    // Cleared first: a lease may be lost again while it is being brought back.
    this.#lostLeases.clear();
    // Replication may have ended since they were noted.
    if (this.checkpoint?.promoted !== undefined) return;
    this.#isRecovering = true;
    await this.#recovery.recover(lost);
    this.#isRecovering = false;
  }

  get #mayCompareAuth(): boolean {
    if (!this.#lateAuth.isDue || this.#recovery.state === undefined) return false;
    return this.consistent && this.checkpoint?.promoted === undefined;
  }

  async #settleLateAuth(): Promise<void> {
    await this.#stateNoted;
    const wanted = this.#recovery.state?.auth;
    if (wanted !== undefined) {
      await this.#lateAuth.settle(renamedAuth(wanted, this.#options.filter));
    }
  }
}
