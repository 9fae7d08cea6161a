import { ERROR_CODES, isFatalSourceError } from '../../base/errors/error-codes.ts';
import { errorText, SyncerError, toOperationError } from '../../base/errors/errors.ts';
import { destinationCluster } from '../../clusters/cluster.ts';
import { FINISH_REQUEST, type Promotion } from '../../server/operations/promotion-queue.ts';
import { PromotionRun } from '../../server/operations/promotion-run.ts';
import type { PromotionRequest, PromotionStatus } from '../../promotion/types.ts';
import type { EtcdClient } from '../../etcd/client/etcd-client.ts';
import { describeSave, type SaveOutcome } from '../../old-source/save-rehearsal.ts';
import type { ModeContext } from '../../server/mode.ts';
import type { State } from '../../storage/state/state.ts';
import type { Pipeline } from '../pipeline/pipeline.ts';
import { inspectRehearsal } from '../rehearsal/inspect.ts';
import { rehearsalWarnings } from '../rehearsal/standby-use.ts';
import type { Source } from '../source-api/source.ts';
import { checkDestinationCompaction } from './compaction-check.ts';
import { type OfflinePromotionTarget, promoteOffline } from './promote-offline.ts';
import type { PromotionOptions } from './promotion.ts';
import { MirrorPromotion } from './promotion.ts';
import { countDifferences } from './promotion-check.ts';

/**
 * How long a promotion waits for a connection to the source. After that, it continues without one
 * if --accept-loss was given (`withLoss`), or is refused.
 */
const CONNECT_TIMEOUT_MS = { withLoss: 5_000, withoutLoss: 10_000 };

type PromoterContext = Omit<ModeContext, 'signal' | 'metrics'>;

interface PromoterOptions {
  readonly source: Pick<Source, 'openOffline' | 'isAnswering' | 'check'>;
  /** Returns the current pipeline, if there is one. */
  readonly pipeline: () => Pipeline | undefined;
  readonly keepRehearsal?: PromotionOptions['keepRehearsal'];
  readonly onOpened?: PromotionOptions['onOpened'];
  /** Called when a rehearsal has opened the destination to its clients. */
  readonly onRehearsing?: () => void;
}

/** Placeholder cluster ID for a promotion that ends before it contacts a source. */
const NO_CLUSTER = 0n;

/**
 * A requested promotion that waits until a pipeline is writing, or until the source is given up on.
 */
class WaitingPromotion implements Promotion {
  readonly phase = undefined;
  readonly isFinished = false;
  readonly isRecorded = false;
  readonly request: PromotionRequest;
  /** Absent unless it is ending a rehearsal, or a source failure has interrupted an earlier attempt. */
  status: PromotionStatus | undefined;
  readonly cancel: () => boolean;
  readonly startedMs = performance.now();
  hasEndedRehearsal = false;
  readonly effective: PromotionRequest;

  constructor(request: PromotionRequest, cancel: () => boolean, interrupted?: PromotionStatus) {
    this.request = request;
    this.effective = request;
    this.cancel = cancel;
    this.status = interrupted;
  }
}

/**
 * Runs mirror mode's promotions: with the pipeline if replication is running, and otherwise from the
 * entries in the data directory. ../control/role.ts decides which, and whether a request is admitted.
 *
 * A request reaches `run` over HTTP, or comes from a standalone `promote` process when no `run` is
 * up. A promotion "is recorded" once it has marked the destination as promoted, which cannot be
 * undone.
 */
export class Promoter {
  readonly #context: PromoterContext;
  readonly #options: PromoterOptions;
  /** Aborted when the waiting promotion stops waiting for the source. */
  #connectAbort = new AbortController();
  /**
   * True if this process is `etcd-syncer promote`. `run`, in contrast, keeps replicating after a
   * refused promotion.
   */
  #isPromoteCommand = false;
  /** When the process or its current pipeline started. Earlier silence was not observed. */
  #listeningSinceMs = performance.now();
  #listener: Pipeline | undefined;
  /** By the failover that has ended the rehearsal, which may take several attempts. */
  readonly #rehearsalWrites = new WeakMap<PromotionRequest, SaveOutcome>();

  constructor(context: PromoterContext, options: PromoterOptions) {
    this.#context = context;
    this.#options = options;
  }

  /**
   * True once clients may use the destination. All that remains is to revoke the leases that no
   * client renews.
   */
  get isOpen(): boolean {
    return this.#promotion?.isOpen === true && !this.#promotion.request.rehearsal;
  }

  get isPromoteCommand(): boolean {
    return this.#isPromoteCommand;
  }

  /** See `Facts.promotion`. */
  get waiting(): 'none' | 'waiting' | 'overdue' {
    if (this.#waiting === undefined) return 'none';
    return this.#connectAbort.signal.aborted ? 'overdue' : 'waiting';
  }

  /** Starts a promotion with a pipeline that is writing. */
  run(request: PromotionRequest, pipeline: Pipeline): void {
    this.#runWith(request, pipeline, false);
  }

  /** Queues a failover, and ends the wait for the source. */
  enqueue(request: PromotionRequest): void {
    this.#enqueue(request);
    this.#abortConnect('promoting without the primary');
  }

  /**
   * Queues the request of a `promote` process. It starts once the source is connected, or without
   * the source after a timeout.
   */
  enqueueAsCommand(request: PromotionRequest): void {
    this.#enqueue(request);
    this.#isPromoteCommand = true;
    if (request.dryRun) this.#abortConnect('a dry run does not start replication');
  }

  /** Fails the promotion that is waiting, if any. */
  refuse(error: SyncerError): void {
    const waiting = this.#waiting;
    if (waiting !== undefined) this.#create(waiting.request, NO_CLUSTER).failed(error);
  }

  get waitingRequest(): PromotionRequest | undefined {
    return this.#waiting?.request;
  }

  /** Shows the waiting failover in the status, until it starts or is refused. */
  noteRehearsalEnding(): void {
    const waiting = this.#waiting;
    if (waiting === undefined) return;
    const run = new PromotionRun(waiting.request);
    waiting.status = run.status({ ready: false, ends_rehearsal: true });
  }

  /** Records that the waiting failover has waited for a rehearsal's end, and not for the source. */
  noteRehearsalEnded(saved?: SaveOutcome): void {
    if (this.#waiting === undefined) return;
    this.#waiting.hasEndedRehearsal = true;
    if (saved !== undefined) this.#rehearsalWrites.set(this.#waiting.request, saved);
  }

  /**
   * Runs `work`, which identifies the source, connects to it, or replicates. Its signal is aborted
   * with `until`, or after a short timeout if a promotion is waiting for the source.
   */
  async withConnectTimeout<T>(
    until: AbortSignal,
    work: (signal: AbortSignal) => Promise<T>,
  ): Promise<T> {
    const { signal } = this.#connectAbort;
    const timer = this.#waiting && this.#startConnectTimer();
    try {
      return await work(AbortSignal.any([until, signal]));
    } finally {
      clearTimeout(timer);
    }
  }

  /** During a rehearsal, a pipeline observes the source's silence long before it writes. */
  onReceiving(pipeline: Pipeline): void {
    if (this.#listener !== pipeline) this.#listeningSinceMs = performance.now();
    this.#listener = pipeline;
  }

  /** Starts the waiting promotion, if any, now that a pipeline is writing. */
  onWriting(pipeline: Pipeline): void {
    this.onReceiving(pipeline);
    const waiting = this.#waiting;
    if (this.#promotion?.isRecorded) this.#context.promotions.clear();
    if (waiting === undefined) return;
    // A request to `run` has waited for the source, which may have come back since the operator
    // gave --accept-loss. The promotion then ignores that flag if the source responds. A standalone
    // `promote` is exempt: it always starts by connecting, and its operator is watching.
    const isLate = !(this.#isPromoteCommand || waiting.hasEndedRehearsal);
    this.#runWith(waiting.request, pipeline, isLate);
  }

  /**
   * Creates the promotion to run without the source: the waiting one, or the rest of an earlier
   * process's. Returns undefined if the waiting one has just been cancelled.
   *
   * @param cause what ended the attempt to connect
   */
  beginOffline(cause: SyncerError, clusterId: bigint): MirrorPromotion | undefined {
    const { code, message, details } = cause;
    const isFinishing = code === 'DEST_PROMOTED' && this.#context.config.afterPromote;
    const request = this.#waiting?.request ?? (isFinishing ? FINISH_REQUEST : undefined);
    if (request === undefined) return undefined;
    this.#context.logger.info(
      { code, reason: message },
      'promoting without a connection to the primary',
    );
    const noLearnerReason =
      ERROR_CODES[code].about === 'learner' ? { code, text: message } : undefined;
    const diverged = code === 'SOURCE_HISTORY_DIVERGED' ? message : undefined;
    const isResumed = code === 'DEST_PROMOTED';
    const wasOpen = request === FINISH_REQUEST && details.isOpen === true;
    return this.#create(request, clusterId, { noLearnerReason, diverged, isResumed, wasOpen });
  }

  /** See `promoteOffline`. */
  async runOffline(promotion: MirrorPromotion, target: OfflinePromotionTarget): Promise<boolean> {
    const isPromoteCommand = this.#isPromoteCommand;
    const { openOffline, isAnswering } = this.#options.source;
    return await promoteOffline(promotion, {
      ...this.#context,
      ...target,
      openOffline,
      isAnswering,
      isPromoteCommand,
    });
  }

  /** Revokes the leases that no client renews at the promoted destination. */
  async settle(state: State, client: EtcdClient, signal: AbortSignal): Promise<void> {
    await this.#promotion?.settle(state, client, signal);
  }

  /**
   * Waits for the running promotion to finish. Call it before closing anything that the promotion
   * uses.
   */
  async idle(): Promise<void> {
    await this.#context.promotions.idle();
  }

  get #promotion(): MirrorPromotion | undefined {
    const { current } = this.#context.promotions;
    return current instanceof MirrorPromotion ? current : undefined;
  }

  get #waiting(): WaitingPromotion | undefined {
    const { current } = this.#context.promotions;
    return current instanceof WaitingPromotion ? current : undefined;
  }

  #enqueue(request: PromotionRequest, interrupted?: PromotionStatus): void {
    const cancel = (): boolean => this.#create(request, NO_CLUSTER).cancel();
    this.#context.promotions.add(new WaitingPromotion(request, cancel, interrupted));
  }

  #startConnectTimer(): NodeJS.Timeout {
    const waiting = this.#waiting;
    const waitMs =
      waiting?.request.acceptLoss === true
        ? CONNECT_TIMEOUT_MS.withLoss
        : CONNECT_TIMEOUT_MS.withoutLoss;
    return setTimeout(() => {
      if (this.#waiting === waiting)
        this.#abortConnect(`could not connect to the primary within ${waitMs / 1_000} s`);
    }, waitMs);
  }

  #abortConnect(reason: string): void {
    this.#connectAbort.abort(new SyncerError('PROMOTE_SOURCE_SILENT', reason));
  }

  /** Creates a promotion and makes it the current one, replacing the waiting request. */
  #create(
    request: PromotionRequest,
    clusterId: bigint,
    more: Partial<PromotionOptions> = {},
  ): MirrorPromotion {
    const { promotions } = this.#context;
    const { pipeline } = this.#options;
    const confirmedIndex = (): number | undefined => pipeline()?.confirmed;
    const promotion = new MirrorPromotion(this.#context, {
      ...more,
      startedMs: this.#waiting?.hasEndedRehearsal ? this.#waiting.startedMs : undefined,
      request,
      clusterId,
      keepRehearsal: this.#options.keepRehearsal,
      onOpened: this.#options.onOpened,
      observedLoss: this.#context.observedLoss,
      probe: {
        listeningSinceMs: this.#listeningSinceMs,
        heartbeatMs: pipeline()?.source.contact.heartbeatMs,
        isAnswering: signal => this.#isSourceAnswering(signal),
      },
      compare: signal =>
        countDifferences(this.#context, this.#options.source, confirmedIndex, signal),
      inspectRehearsal: async signal => {
        const context = this.#context;
        // The pipeline's client needs the leader lease, which a full standby does not grant.
        using client = await destinationCluster(context).connect();
        const standby = { context, client, confirmedId: request.standbyId, signal };
        return await inspectRehearsal(standby, clusterId);
      },
      findWarnings: async ({ storage, destination }, signal) => {
        const isSourceCompacted = storage.state.confirmedReader.compactRevision > 0;
        const warnings = await Promise.all([
          checkDestinationCompaction(this.#context, isSourceCompacted, signal),
          request.rehearsal && request.dryRun
            ? rehearsalWarnings(this.#context, destination, request.skipCompaction)
            : [],
        ]);
        const saved = this.#rehearsalWrites.get(request);
        return warnings.flat().concat(saved ? describeSave(saved) : []);
      },
    });
    promotions.add(promotion);
    // Replication may continue after this promotion, and have to connect to the source again.
    this.#connectAbort = new AbortController();
    return promotion;
  }

  async #isSourceAnswering(signal: AbortSignal): Promise<boolean> {
    try {
      return await this.#options.source.isAnswering({ ...this.#context, signal });
    } catch (error) {
      this.#context.logger.info({ reason: errorText(error) }, 'could not probe the primary');
      return false;
    }
  }

  #runWith(request: PromotionRequest, pipeline: Pipeline, hasWaitedForSource: boolean): void {
    const promotion = this.#create(request, pipeline.source.identity.clusterId, {
      isLate: hasWaitedForSource,
    });
    this.#context.promotions.add(promotion, () => this.#run(promotion, pipeline));
  }

  async #run(promotion: MirrorPromotion, pipeline: Pipeline): Promise<void> {
    try {
      await promotion.run(pipeline, pipeline.endSignal);
      if (!promotion.isOpen) return;
      if (!promotion.request.rehearsal) return pipeline.stop();
      this.#options.onRehearsing?.();
      pipeline.handOver();
    } catch (thrown) {
      if (isInterruptedBySource(promotion, pipeline)) {
        // Requeue the request. Once replication has stopped with that error, the promotion restarts
        // offline.
        this.#enqueue(promotion.request, promotion.status);
        return;
      }
      const error = toOperationError(thrown);
      promotion.failed(error);
      if (pipeline.endSignal.aborted) return;
      this.#context.errors.report(error);
      // A failed dry run changed nothing, and another promotion may be in progress.
      if (promotion.request.dryRun) return;
      // This pipeline has stopped applying entries for good, so it can neither replicate nor finish
      // the promotion. End it with the error.
      if (promotion.isRecorded || pipeline.isFrozen) pipeline.abandon(error);
    }
  }
}

/** Returns true if a source failure stopped replication during a promotion with --accept-loss. */
function isInterruptedBySource(promotion: MirrorPromotion, { failure }: Pipeline): boolean {
  const { acceptLoss, rehearsal } = promotion.request;
  const shouldContinue = acceptLoss && !rehearsal && !promotion.cancelled.aborted;
  return shouldContinue && failure !== undefined && isFatalSourceError(failure.code);
}
