import { SyncerError, toSyncerError } from '../../base/errors/errors.ts';
import { orAborted } from '../../base/util/or-aborted.ts';
import { required } from '../../base/util/required.ts';
import { retry } from '../../base/util/retry.ts';
import { readCheckpoint } from '../../checkpoint/checkpoint.ts';
import { promotionOf, promotionRecordOf } from '../../checkpoint/stage.ts';
import type { Checkpoint, OpenedCheckpoint, Promoted } from '../../checkpoint/types.ts';
import type { LeaseReport } from '../../client-apps/inherited-leases/report.ts';
import type { Context, RunContext } from '../../config/context.ts';
import { keyFilterOf } from '../../config/key-filter.ts';
import type { EtcdClient } from '../../etcd/client/etcd-client.ts';
import type { PromotionIssue } from '../../promotion/issues.ts';
import { dependsOnLoss } from '../../promotion/lost-writes.ts';
import { readSourceRevision } from '../../promotion/source-revision.ts';
import { readStoredRevision } from '../../promotion/stored-revision.ts';
import type {
  Loss,
  PromotionRequest,
  PromotionStatus,
  RevisionReport,
} from '../../promotion/types.ts';
import type { Promotion } from '../../server/operations/promotion-queue.ts';
import {
  isSameGrace,
  type PromotionFindings,
  PromotionRun,
  type PromotionSteps,
  type Step,
} from '../../server/operations/promotion-run.ts';
import type { Phase } from '../../status/phase.ts';
import type { State } from '../../storage/state/state.ts';
import { hasRevisions } from '../guards/revisions.ts';
import type { InspectedRehearsal } from '../rehearsal/inspect.ts';
import { recordRehearsal } from '../rehearsal/record.ts';
import { LeaseScope, mayHaveTenants } from '../writer/leases/lease-scope.ts';
import { announcePrimary, predictClosed } from './announce-primary.ts';
import { findDifferingEndpoints } from './differing-endpoints.ts';
import { refuseErasedPromotion } from './erased-promotion.ts';
import type { ReadinessFacts } from './facts.ts';
import { findGracedLeases, hasGraceInState } from './graced-leases.ts';
import { retryHeldAuth } from './held-auth.ts';
import { Preparation } from './preparation.ts';
import { leasesCutShort, PromotionLeases, raisedLeases } from './promotion-leases.ts';
import type { PromotionPipeline } from './promotion-pipeline.ts';
import { newRecord, optionsIn, PromotionRecordStore } from './promotion-record-store.ts';
import { PromotionReadiness } from './readiness.ts';
import { keepLearner, startRetiring } from './retire-source.ts';
import { highestRevision, unapplied } from './revisions.ts';
import { checkEndpoints } from './serving-endpoints.ts';
import { settlePromoted } from './settle-promoted.ts';
import { SideChecks } from './side-checks.ts';
import type { SourceProbe } from './source-deadline.ts';
import { grantStopwatchLease } from './stopwatch-lease.ts';
import { isLossKnown, outcomeForClients } from './verdict.ts';

/*
 * Promotion in mirror mode. Read this file, then readiness.ts and preparation.ts.
 *
 * A promotion checks that it is safe, stops replication, and writes the promotion record into the
 * checkpoint. That is the point of no return. It then raises the destination's revision above the
 * source's, and gives leases their source TTLs back, since replication had raised them to
 * --lease-ttl-floor. Next it "opens" the destination: it records the time, and tells the operator
 * to switch clients. Finally it "settles" the leases, by revoking those that no client has renewed.
 */

/** How long a dry run waits for entries in flight. */
const DRY_RUN_DRAIN_MS = 10_000;
/**
 * The stopwatch lease (stopwatch-lease.ts) lives this much longer than the inherited leases need to
 * be watched, to cover an outage of this process.
 */
const STOPWATCH_RESERVE_SECONDS = 3_600;

type PromotionContext = Context & Pick<RunContext, 'errors'>;

/** What a `MirrorPromotion` needs from the instance that runs it. */
export interface PromotionOptions {
  readonly request: PromotionRequest;
  readonly clusterId: bigint;
  /** When it was requested, if clients have also waited for the end of a rehearsal. */
  readonly startedMs?: number | undefined;
  readonly probe: SourceProbe;
  /** See `ModeContext`. */
  readonly observedLoss?: () => Loss | undefined;
  /** The reason why no learner could be added, although the source is up. */
  readonly noLearnerReason?: PromotionIssue | undefined;
  /** The evidence, if any, that the source's history has diverged from the destination's. */
  readonly diverged?: string | undefined;
  /**
   * True if the request had to wait for a connection to the source. --accept-loss is then ignored
   * if the source responds.
   */
  readonly isLate?: boolean;
  /** True if the promotion record already exists, and this promotion finishes an earlier one. */
  readonly isResumed?: boolean;
  /** True if that one had opened the destination. Loading the local data delays `resume`. */
  readonly wasOpen?: boolean;
  /** Copies a rehearsal's keys from the destination to the data directory. */
  readonly keepRehearsal?: ((clusterId: bigint) => Promise<void>) | undefined;
  /** Awaited once the checkpoint says that the destination is open, before clients are invited. */
  readonly onOpened?: ((checkpoint: Checkpoint) => Promise<void>) | undefined;
  /** Compares the source with the destination, and returns the number of differences. */
  readonly compare: (signal: AbortSignal) => Promise<number>;
  /** Returns further warnings. It runs beside the other steps, so that clients do not wait for it. */
  readonly findWarnings?: (
    replication: PromotionPipeline,
    signal: AbortSignal,
  ) => Promise<readonly (PromotionIssue | string)[]>;
  /** For a dry run, which finds the standby as a rehearsal's test has left it. */
  readonly inspectRehearsal?: (signal: AbortSignal) => Promise<InspectedRehearsal | undefined>;
}

/**
 * One promotion, from the readiness checks to the settling of the last lease. Its progress is
 * stored at the destination, so another process can `resume` it after a crash.
 */
export class MirrorPromotion implements Promotion {
  readonly request: PromotionRequest;
  isRecalled = false;
  readonly #context: PromotionContext;
  readonly #options: PromotionOptions;
  readonly #run: PromotionRun;
  readonly #readiness: PromotionReadiness;
  readonly #checks: SideChecks;
  readonly #preparation: Preparation;
  /** The last entry that the destination has, once the pipeline is frozen. */
  #end: Pick<Checkpoint, 'index' | 'term' | 'revision'> | undefined;
  /** The checkpoint, once it contains the promotion record. */
  #recorded: Checkpoint | undefined;
  /**
   * When this process opened the destination to clients. Undefined if it has not, or if another
   * process did.
   */
  #openedMs: number | undefined;
  /** What became of the learner, for the operator. The released field is `seat`. */
  #retireText: string | undefined;
  #leaseReport: (() => LeaseReport) | undefined;
  #restoredLeases: ReadonlyMap<bigint, number> = new Map();
  #keepaliveDelays: ReadonlyMap<bigint, number> = new Map();
  #recordWarnings: readonly PromotionIssue[] = [];
  /** True if the promotion was resumed from an empty or outdated data directory. */
  #isStateBehind = false;
  /** Aborted when a repeated command changes the grace. */
  #graceChanged = new AbortController();

  constructor(context: PromotionContext, options: PromotionOptions) {
    const { request, clusterId, startedMs, noLearnerReason, diverged } = options;
    const retry = this.#retry.bind(this);
    this.#context = context;
    this.#options = options;
    this.request = request;
    this.#run = new PromotionRun(request, { startedMs, logger: context.logger });
    this.#checks = new SideChecks(context, retry);
    const readiness = new PromotionReadiness(context, {
      request,
      isLate: options.isLate === true,
      clusterId,
      probe: options.probe,
      retry,
    });
    readiness.record({ noLearnerReason, diverged });
    readiness.record({ hasRevisions: hasRevisions(context.config.source) });
    this.#readiness = readiness;
    const steps = this.#run;
    this.#preparation = new Preparation(context, { request, clusterId, readiness, steps, retry });
  }

  get effective(): PromotionRequest {
    return this.#run.effective;
  }

  get phase(): Phase | undefined {
    return this.#run.phase(this.isOpen || this.#options.wasOpen === true, this.isFinished);
  }

  get isRecorded(): boolean {
    return this.#recorded !== undefined;
  }

  /** True once clients may use the destination. */
  get isOpen(): boolean {
    return promotionRecordOf(this.#recorded)?.openMs !== undefined;
  }

  get isFinished(): boolean {
    // No process resumes a rehearsal that has failed.
    const hasFailed = this.request.rehearsal === true && this.#run.error !== undefined;
    return this.#run.isFinished || hasFailed;
  }

  get mirror(): Promotion['mirror'] {
    return outcomeForClients(this.#readiness.facts, this.request);
  }

  get status(): PromotionStatus {
    const promotionRecord = promotionRecordOf(this.#recorded);
    const { hindrances, warnings } = this.#readiness.evaluate();
    return this.#run.status({
      cluster_id: this.#options.clusterId.toString(16),
      destination: this.#context.config.destEndpoints.join(),
      hindrances: this.isRecorded ? [] : hindrances,
      warnings: [...warnings, ...this.#checks.warnings, ...this.#recordWarnings],
      ...positionsOf(this.#readiness.facts),
      promoted_at: promotionRecord && new Date(promotionRecord.atMs).toISOString(),
      complete: this.isOpen ? promotionRecord?.isComplete : undefined,
      promoted_before: this.isOpen ? this.#openedMs === undefined : undefined,
      seat: this.#retireText,
      ...this.#leaseReport?.(),
    });
  }

  /** Aborted by `cancel`. */
  get cancelled(): AbortSignal {
    return this.#run.cancelled;
  }

  cancel(): boolean {
    if (this.#options.isResumed === true || !this.#run.cancel()) return false;
    this.failed(this.cancelled.reason);
    return true;
  }

  /** Records the error that refused or interrupted the promotion. */
  failed(error: SyncerError): void {
    this.#run.fail(error);
  }

  async repeat(request: PromotionRequest): Promise<void> {
    if (this.isOpen) await refuseErasedPromotion(this.#context, this.#options.clusterId);
    this.#takeGrace(request);
  }

  /** Only the grace can still change, until the leases are settled. */
  #takeGrace(request: PromotionRequest): void {
    const promoted = promotionOf(this.#recorded);
    if (promoted === undefined || promoted.areLeasesSettled) return;
    if (this.#run.takeGrace(request, promoted.openMs)) this.#graceChanged.abort();
  }

  /**
   * Returns the checkpoint if it has a promotion record. Retries while the destination is
   * unreachable, except in a dry run, which throws DEST_UNREACHABLE.
   */
  async findRecord(client: EtcdClient, signal: AbortSignal): Promise<OpenedCheckpoint | undefined> {
    const store = this.#store(client);
    const find = () => store.find();
    return this.request.dryRun
      ? await find()
      : await this.#retry('read the promotion record', find, signal);
  }

  /**
   * Runs all steps until the destination is open to clients. A dry run only assesses. Throws a
   * PROMOTE_* error if there is a blocker. Replication continues after an error, unless the
   * promotion record was written.
   */
  async run(replication: PromotionPipeline, halt: AbortSignal): Promise<void> {
    const { dryRun, rehearsal } = this.request;
    const checks: Step[] = [
      signal => this.#assess(replication, signal),
      signal => {
        const { key } = this.#store(replication.destination.client);
        return this.#checks.findLeftovers(this.request, replication, key, signal);
      },
    ];
    const open: Step = signal =>
      rehearsal ? this.#rehearse(replication, signal) : this.#openToClients(replication, signal);
    const steps: PromotionSteps = dryRun
      ? { reversible: [...checks, signal => this.#finishDryRun(replication, signal)] }
      : {
          reversible: [...checks, signal => this.#freeze(replication, signal)],
          endReplication: () => this.#writeRecord(replication),
          final: [open],
        };
    await this.#run.take(steps, halt);
  }

  /** Resumes a promotion whose record is at the destination. A dry run only reports its status. */
  async resume(
    replication: PromotionPipeline,
    found: OpenedCheckpoint,
    halt: AbortSignal,
  ): Promise<void> {
    this.#recorded = found;
    this.#run.resume(optionsIn(found.stage));
    this.#readiness.keepsHistory = found.stage.keepsHistory === true;
    this.#readiness.record({
      recordedHighestRevision: found.stage.highestRevision,
      diverged: found.diverged,
      received: replication.received,
      committed: replication.committed,
      endedAt: found.index,
      confirmed: found.index,
      revision: found.revision,
      lost: found.stage.isComplete ? 0 : undefined,
      // The original request decided this, and a later request cannot change it.
      isRaised: found.stage.bumpTo !== undefined,
      held: replication.destination.auth?.held ?? [],
    });
    const { client } = replication.destination;
    const opening: Step[] = this.isOpen
      ? [
          signal => this.#compareMembers(replication, signal),
          signal => this.#announce(client, found, signal),
        ]
      : [signal => this.#resumeOpening(replication, found, signal)];
    const rest: Step[] = this.request.dryRun
      ? [async () => this.#run.enter('done')]
      : [signal => this.#recall(replication, found, signal), ...opening];
    const readRevision: Step = signal => this.#readiness.readRevision(client, signal);
    await this.#run.take({ resumed: [readRevision, ...rest] }, halt);
  }

  /**
   * The last step, after the destination has opened: revokes the leases that no client renews
   * within their source TTL.
   */
  async settle(state: State, client: EtcdClient, signal: AbortSignal): Promise<void> {
    if (!this.isOpen) throw new SyncerError('INTERNAL', 'the standby is not open to clients yet');
    while (!this.#promoted.areLeasesSettled) {
      this.#run.enter('settling leases');
      this.#graceChanged = new AbortController();
      const { signal: outdated } = this.#graceChanged;
      await this.#settleOnce(state, client, AbortSignal.any([signal, outdated])).catch(error => {
        if (signal.aborted || !outdated.aborted) throw error;
      });
    }
    // A grace may have arrived just too late.
    const { leaseGrace, leaseGracePrefixes } = this.#promoted;
    this.#run.override({ leaseGrace, leaseGracePrefixes });
    await this.#checks.finished();
    this.#run.enter('done');
  }

  get #promoted(): Promoted {
    return required(promotionOf(this.#recorded), 'the promotion record');
  }

  async #settleOnce(state: State, client: EtcdClient, signal: AbortSignal): Promise<void> {
    const { config, logger } = this.#context;
    const store = this.#store(client);
    const { leaseGrace, leaseGracePrefixes } = this.effective;
    const storeGrace = () => store.change({ leaseGrace, leaseGracePrefixes });
    if (!isSameGrace(this.effective, this.#promoted))
      this.#recorded = await this.#retry('record the grace', storeGrace, signal);
    const scope = this.#leaseScope(this.#recorded);
    const retry = <T>(attempt: () => Promise<T>) => this.#retry('read the leases', attempt, signal);
    const filter = keyFilterOf(config);
    const search = { client, config, grace: this.#promoted, retry };
    const permit = await this.#retry('read the promotion record', () => store.permit(), signal);
    this.#recorded = await settlePromoted({
      client,
      writer: permit.writer(client),
      promoted: this.#promoted,
      store,
      openedMs: this.#openedMs,
      leases: () => scope.neededLeases(state.confirmedReader),
      findGraced: this.#isStateBehind ? onFound => findGracedLeases(search, onFound) : undefined,
      ownsKeys: scope.isShared ? keys => scope.maySettle(keys, state.confirmedReader) : undefined,
      restored: this.#restoredLeases,
      keepaliveDelays: this.#keepaliveDelays,
      floorSeconds: config.leaseTtlFloor,
      retry: (what, attempt) => this.#retry(what, attempt, signal),
      keysOf: id => scope.destinationKeys(id, state.confirmedReader),
      hasGrace: id => hasGraceInState(search.grace, id, state.confirmedReader, filter),
      onStart: report => {
        this.#leaseReport = report;
      },
      logger,
      signal,
    });
  }

  async #compareMembers(replication: PromotionPipeline, signal: AbortSignal): Promise<void> {
    const { client, writer } = replication.destination;
    const readStored = () =>
      readCheckpoint(client, this.#store(client).key).catch((error: unknown) => {
        // A rehearsal's test may have overwritten it. The failover restores it, and compares again.
        if (toSyncerError(error).code === 'DEST_CHECKPOINT_FORMAT') return undefined;
        throw error;
      });
    const checkpoint = this.#recorded ?? writer.checkpoint ?? (await readStored())?.checkpoint;
    this.#run.differing = await findDifferingEndpoints(this.#context, client, signal, checkpoint);
  }

  /** Finds again what an interrupted promotion knew of its clients, since its report may be lost. */
  async #recall(
    replication: PromotionPipeline,
    found: OpenedCheckpoint,
    signal: AbortSignal,
  ): Promise<void> {
    const { confirmed } = replication.storage.state;
    this.#isStateBehind = confirmed.index < found.index;
    if (this.#isStateBehind) {
      this.#context.logger.warn(
        { state: confirmed.index, checkpoint: found.index },
        'the local state is behind the standby: leases that it does not know are left to expire',
      );
    }
    this.#takeGrace(this.request);
    if (found.stage.areLeasesSettled) return;
    if (this.isOpen) {
      await this.#readiness.readLeasedKeys(replication);
      await this.#preparation.raiseIndex(replication, signal, { ...this.request, dryRun: true });
    }
    this.isRecalled = true;
  }

  async #resumeOpening(
    replication: PromotionPipeline,
    { stage }: OpenedCheckpoint,
    signal: AbortSignal,
  ): Promise<void> {
    if (stage.bumpTo !== undefined)
      await this.#readiness.readPermissions(replication.destination.client, signal);
    this.#preparation.resume(stage.outage);
    await this.#openToClients(replication, signal);
  }

  async #finishDryRun(replication: PromotionPipeline, signal: AbortSignal): Promise<void> {
    if (this.effective.skipCompaction) await this.#checks.readHistory(replication, signal);
    await this.#compareMembers(replication, signal);
    await this.#checks.finished();
    await this.#preparation.raiseIndex(replication, signal);
    this.#run.enter('done');
  }

  /** Leases are not settled, since their owners stay at the source. */
  async #rehearse(replication: PromotionPipeline, signal: AbortSignal): Promise<void> {
    const { client } = replication.destination;
    const retry = <T>(work: () => Promise<T>) => this.#retry('record the rehearsal', work, signal);
    const keep = () => retry(async () => this.#options.keepRehearsal?.(this.#options.clusterId));
    await recordRehearsal(client, this.#store(client), retry, async () => {
      await keep();
      await this.#openToClients(replication, signal);
      return this.#run.seconds ?? 0;
    });
    await keep();
    await this.#checks.finished();
    this.#run.enter('done');
  }

  /** For a dry run. A real failover learns the revision when it removes the learner. */
  async #readReportedRevision(): Promise<void> {
    const { isSourceAnswering, diverged } = this.#readiness.facts;
    if (isSourceAnswering || diverged !== undefined || this.#context.config.source !== 'raft')
      return;
    const reported = await readSourceRevision(this.#context, this.#options.clusterId);
    this.#readiness.record({ reported });
  }

  /** Turns a stored --skip-compaction off if clients may have seen more than a moment's lost writes. */
  async #decideCompaction(
    reporting: Promise<RevisionReport | undefined> | undefined,
  ): Promise<void> {
    const { facts } = this.#readiness;
    if (!dependsOnLoss(this.request)) return;
    const reported = facts.isSourceAnswering ? undefined : (facts.reported ?? (await reporting));
    const observed = facts.isSourceAnswering ? undefined : this.#options.observedLoss?.();
    if (facts.hasRevisions)
      this.#run.noteLoss(isLossKnown({ ...facts, reported }) ? 'known' : observed);
    this.#readiness.keepsHistory = this.effective.skipCompaction === true;
  }

  #store(client: EtcdClient): PromotionRecordStore {
    const { checkpointPrefix } = this.#context.config;
    return new PromotionRecordStore(client, checkpointPrefix, this.#options.clusterId);
  }

  /**
   * Determines whether the promotion can proceed. Queries the source, drains entries to the
   * destination, compares the two if requested, and measures how long raising the revision would
   * take.
   */
  async #assess(replication: PromotionPipeline, signal: AbortSignal): Promise<void> {
    const { request } = this;
    const limitMs = request.dryRun ? DRY_RUN_DRAIN_MS : Number.POSITIVE_INFINITY;
    this.#checks.collect(this.#options.findWarnings?.(replication, signal));
    this.#run.enter('asking the source');
    // It runs beside the query, and so delays nothing. A dry run reads it afterwards anyway.
    const needsReport =
      dependsOnLoss(request) && !request.dryRun && this.#context.config.source === 'raft';
    const reporting = needsReport
      ? readSourceRevision(this.#context, this.#options.clusterId)
      : undefined;
    const barrier = await this.#readiness.query(replication, signal);
    if (request.dryRun) await this.#readReportedRevision();
    this.#run.enter('draining');
    const { client } = replication.destination;
    const rehearsal = request.dryRun ? await this.#options.inspectRehearsal?.(signal) : undefined;
    if (rehearsal?.blocker !== undefined) throw rehearsal.blocker;
    if (!rehearsal && (await this.#readiness.isBlockedByAlarm(client, signal))) return;
    await this.#readiness.drain(replication, barrier, limitMs, signal);
    // The backlog may have brought Kubernetes' data.
    if (await this.#checks.findKubernetes(request, replication, signal)) this.#run.noteKubernetes();
    await this.#readiness.readRevision(client, signal);
    await this.#readiness.readCheckpoint(replication, signal, rehearsal?.checkpoint);
    await this.#decideCompaction(reporting);
    const { filter, writer } = replication.destination;
    this.#run.mayHaveTenants = mayHaveTenants(filter, writer.checkpoint);
    if (request.dryRun) await this.#readiness.readLeasedKeys(replication);
    // The steps below would have to write.
    if (rehearsal?.isFull) return this.#readiness.record({ isFull: true });
    await this.#readiness.readPermissions(client, signal);
    const scope = this.#leaseScope(replication.destination.writer.checkpoint);
    this.#readiness.record({
      leasesRaised: raisedLeases(replication, scope).length,
      leasesCutShort: leasesCutShort(replication, request, scope),
    });
    if (request.check) {
      this.#run.enter('checking');
      this.#readiness.record({ differences: await this.#options.compare(signal) });
    }
    if (!request.dryRun && !this.#readiness.evaluate().ready) return;
    await this.#preparation.estimate(replication, signal);
    if (!request.dryRun) return;
    const planned = { client, facts: this.#readiness.facts, request };
    this.#recordWarnings = await orAborted(predictClosed(this.#context, planned), signal);
  }

  /** Stops the pipeline, and checks once more for blockers. It stays frozen even if this throws. */
  async #freeze(replication: PromotionPipeline, signal: AbortSignal): Promise<void> {
    this.#readiness.requireReady();
    this.#run.enter('ending replication');
    const { writer } = replication.destination;
    await orAborted(replication.freeze(), signal);
    this.#readiness.sample(replication);
    // The facts may have changed while the pipeline drained, for example if a lease was lost.
    // Refuse in that case: restarting replication repairs it.
    this.#readiness.requireReady();
    const { confirmed, confirmedReader } = replication.storage.state;
    const checkpoint = writer.checkpoint;
    const isStateCurrent = checkpoint === undefined || confirmed.index >= checkpoint.index;
    if (isStateCurrent) {
      await retryHeldAuth(replication, this.#context.logger, this.#retry.bind(this), signal);
      this.#readiness.sample(replication);
    }
    await this.#readiness.recheckSource(replication, signal);
    this.#readiness.requireReady();
    const { index, term } = isStateCurrent ? confirmed : checkpoint;
    const revision = isStateCurrent ? confirmedReader.revision : checkpoint.revision;
    this.#end = { index, term, revision };
    this.#readiness.record({ endedAt: index, confirmed: index, revision });
  }

  /** Writes the promotion record, after which no process replicates to this destination again. */
  async #writeRecord(replication: PromotionPipeline): Promise<void> {
    const { request } = this;
    const { writer } = replication.destination;
    const { revision, ...position } = required(this.#end, 'the last entry');
    const promotionRecord = newRecord(this.#readiness.facts, this.effective);
    const { highestRevision: highest, bumpTo } = promotionRecord;
    await writer.promote(position, revision, promotionRecord);
    if (!request.rehearsal) replication.promoted();
    this.#recorded = writer.checkpoint;
    this.#readiness.record({ isRaised: bumpTo !== undefined, recordedHighestRevision: highest });
    this.#context.logger.warn(
      { step: this.#run.step, ...position, revision, highest_revision: highest },
      request.rehearsal
        ? 'the standby is promoted for a rehearsal'
        : 'the standby is promoted: replication has ended',
    );
  }

  /**
   * Runs the steps from the promotion record until the destination is open to clients. Idempotent.
   */
  async #openToClients(replication: PromotionPipeline, signal: AbortSignal): Promise<void> {
    const searching = this.#readiness.readLeasedKeys(replication);
    // That search reads the standby, where restoring a lease's TTL detaches its keys.
    if (this.#readiness.isAheadOfState(replication)) await searching;
    try {
      await this.#prepareAndOpen(replication, searching, signal);
    } finally {
      await searching;
    }
  }

  /** @param searching for the locks, on which the primary record depends */
  async #prepareAndOpen(
    replication: PromotionPipeline,
    searching: Promise<void>,
    signal: AbortSignal,
  ): Promise<void> {
    const { config, logger } = this.#context;
    const { client } = replication.destination;
    const { rehearsal } = this.request;
    const readStored = () => readStoredRevision(this.#context, this.#options.clusterId);
    const retired = rehearsal
      ? keepLearner
      : startRetiring(replication, this.#readiness, signal, readStored);
    const store = this.#store(client);
    const graceSeconds = this.effective.leaseGrace;
    const permit = await this.#retry('read the promotion record', () => store.permit(), signal);
    const leases = new PromotionLeases({
      permit,
      replication,
      config,
      checkpointKey: store.key,
      checkpoint: this.#recorded,
      graceSeconds,
      logger,
      retry: (what, attempt) => this.#retry(what, attempt, signal),
      signal,
    });
    await this.#preparation.run(
      permit,
      replication,
      promotionRecordOf(this.#recorded),
      leases,
      retired,
      signal,
    );
    const { text, missed, lost } = await retired();
    if (!rehearsal || config.source === 'raft') this.#retireText = text;
    this.#readiness.record({ missed, lost });
    if (this.effective.skipCompaction) await this.#checks.readHistory(replication, signal);
    await this.#readiness.readRevision(client, signal);
    [this.#run.notServing] = await Promise.all([
      checkEndpoints(this.#context, client, signal),
      this.#compareMembers(replication, signal),
    ]);
    this.#restoredLeases = leases.restored;
    this.#keepaliveDelays = leases.keepaliveDelays;
    const scope = this.#leaseScope(this.#recorded);
    const raised = raisedLeases(replication, scope);
    this.#readiness.record({ leasesRaised: raised.length });
    const ttl = config.leaseTtlFloor + graceSeconds + STOPWATCH_RESERVE_SECONDS;
    // A primary that still has writers may merely have been idle while its writes were counted.
    const isComplete = lost === 0 && this.#readiness.facts.lateWrites === 0;
    await searching;
    // Each attempt records a new `openMs`. Clients cannot connect before one succeeds, so
    // counting TTLs from a failed attempt would revoke their leases too early.
    const open = async (): Promise<OpenedCheckpoint> => {
      if (!rehearsal) await leases.renewIfPausedTooLong();
      const stopwatchLease = await grantStopwatchLease(client, ttl);
      const openedMs = performance.now();
      const updated = await store.change({
        openMs: Date.now(),
        openRevision: this.#readiness.facts.destinationRevision,
        stopwatchLease,
        isComplete,
        keys: scope.selection,
      });
      this.#openedMs = openedMs;
      return updated;
    };
    const opened = await this.#retry('open the standby to clients', open, signal);
    await this.#options.onOpened?.(opened);
    await this.#announce(client, opened, signal);
    // The status invites clients from here on, so it must already say if the primary record is closed.
    this.#recorded = opened;
    this.#run.open();
    const next = rehearsal ? 'start the clients of the rehearsal' : 'switch clients to it now';
    const result = { step: this.#run.step, seconds: this.#run.seconds, complete: isComplete };
    logger.warn(result, `the standby is ready: ${this.#recordWarnings[0]?.text ?? next}`);
    await leases.clear();
  }

  async #announce(client: EtcdClient, checkpoint: Checkpoint, signal: AbortSignal): Promise<void> {
    const [{ facts }, wasOpen] = [this.#readiness, this.#openedMs === undefined];
    const { differing } = this.#run;
    const opened = { client, checkpoint, facts, request: this.request, wasOpen, differing };
    this.#recordWarnings = await announcePrimary(this.#context, opened, signal);
  }

  #leaseScope(checkpoint: Checkpoint | undefined): LeaseScope {
    return new LeaseScope(keyFilterOf(this.#context.config), checkpoint);
  }

  #retry<T>(what: string, attempt: () => Promise<T>, signal: AbortSignal): Promise<T> {
    const { logger, errors } = this.#context;
    return retry(attempt, {
      logger,
      signal,
      what,
      maxDelayMs: 2_000,
      onRetry: error => errors.record(error),
    });
  }
}

function positionsOf(facts: ReadinessFacts): PromotionFindings {
  return {
    source_answers: facts.isSourceAnswering,
    source_silent_seconds:
      facts.silentMs === undefined ? undefined : Math.round(facts.silentMs) / 1_000,
    received: facts.received,
    committed: facts.committed,
    confirmed: facts.confirmed,
    unapplied: unapplied(facts),
    revision: facts.revision,
    highest_revision: Math.max(
      highestRevision(facts),
      facts.reported?.revision ?? facts.revision + (facts.missed ?? 0),
    ),
    destination_revision: facts.destinationRevision,
  };
}
