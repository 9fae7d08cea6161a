import { ERROR_CODES, type ErrorCode, isAboutSource } from '../../base/errors/error-codes.ts';
import {
  errorText,
  SyncerError,
  toOperationError,
  toSyncerError,
} from '../../base/errors/errors.ts';
import { untilAborted } from '../../base/util/pause.ts';
import type { EtcdClient } from '../../etcd/client/etcd-client.ts';
import type { ModeContext } from '../../server/mode.ts';
import { FINISH_REQUEST, type Promotion } from '../../server/promotion/queue.ts';
import type { PromotionRequest, PromotionStatus } from '../../server/promotion/types.ts';
import type { HaStatus } from '../../server/status/ha-status.ts';
import type { State } from '../../storage/state/state.ts';
import type { Pipeline } from '../pipeline/pipeline.ts';
import type { Source } from '../source/source.ts';
import { checkDestinationCompaction } from './compaction-check.ts';
import { type OfflinePromotionTarget, promoteOffline } from './promote-offline.ts';
import { MirrorPromotion, type PromotionOptions } from './promotion.ts';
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
  /** Returns undefined without --ha. */
  readonly ha: () => HaStatus | undefined;
}

/** Placeholder cluster ID for a promotion that ends before it contacts a source. */
const NO_CLUSTER = 0n;

const SOURCE_NOT_REACHED =
  'not connected to the source yet; if it is down for good, use --accept-loss';

/**
 * A requested promotion that waits until a pipeline is writing, or until the source is given up on.
 */
class WaitingPromotion implements Promotion {
  readonly phase = undefined;
  readonly isFinished = false;
  readonly isRecorded = false;
  readonly request: PromotionRequest;
  /** The status of an earlier attempt that a source failure interrupted. */
  readonly status: PromotionStatus | undefined;
  readonly cancel: () => boolean;

  constructor(request: PromotionRequest, cancel: () => boolean, interrupted?: PromotionStatus) {
    this.request = request;
    this.cancel = cancel;
    this.status = interrupted;
  }
}

/**
 * Decides how a promotion request is carried out in mirror mode:
 *
 * - If replication is running, the promotion uses its pipeline.
 * - Otherwise the request waits, for a few seconds at most, for a connection to the source.
 * - If there is none, the promotion runs offline, from the entries in the data directory.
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

  constructor(context: PromoterContext, options: PromoterOptions) {
    this.#context = context;
    this.#options = options;
  }

  /**
   * True once clients may use the destination. All that remains is to revoke the leases that no
   * client renews.
   */
  get isOpen(): boolean {
    return this.#promotion?.isOpen ?? false;
  }

  /**
   * Implements Mode.startPromotion. Throws PROMOTE_STANDBY on a passive instance, which is any
   * whose role is not `writer`. Without --accept-loss, also throws PROMOTE_SOURCE_SILENT while the
   * source is not connected, and DEST_UNREACHABLE while the destination cannot be written.
   */
  start(request: PromotionRequest): void {
    rejectReplicaOptions(request);
    const { pipeline, ha } = this.#options;
    const status = ha();
    // A diverged source history halts the election. No instance is active until an operator
    // intervenes, so any of them may promote.
    const mayPromoteWhilePassive = request.acceptLoss && status?.halted !== undefined;
    if (status !== undefined && status.role !== 'writer' && !mayPromoteWhilePassive) {
      throw new SyncerError(
        'PROMOTE_STANDBY',
        `this instance is passive; ${describeActiveInstance(status)}`,
      );
    }
    const current = pipeline();
    if (current?.isWriting === true) {
      this.#runWith(request, current, false);
      return;
    }
    if (!request.acceptLoss) {
      // If the source is connected, the destination is what is missing, and --accept-loss would not
      // help.
      throw current?.endSignal.aborted === false
        ? new SyncerError(
            'DEST_UNREACHABLE',
            'the destination has not accepted a write from this process yet',
          )
        : new SyncerError('PROMOTE_SOURCE_SILENT', SOURCE_NOT_REACHED);
    }
    this.#enqueue(request);
    this.#abortConnect('promoting without the source');
  }

  /**
   * Queues the request of a `promote` process. It starts once the source is connected, or without
   * the source after a timeout.
   */
  beginAtStart(request: PromotionRequest): void {
    rejectReplicaOptions(request);
    this.#enqueue(request);
    this.#isPromoteCommand = true;
    if (request.dryRun) this.#abortConnect('a dry run does not start replication');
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
    const timer = this.isAwaitingSource ? this.#startConnectTimer() : undefined;
    try {
      return await work(AbortSignal.any([until, signal]));
    } finally {
      clearTimeout(timer);
    }
  }

  /**
   * Called when this instance stops being the active one, or finds that another one is. Fails a
   * promotion that has not started, which would otherwise wait until the next takeover.
   */
  onPassive(): void {
    const waiting = this.#waiting;
    if (waiting === undefined || this.#isPromoteCommand) return;
    const text =
      'this instance has become passive: repeat the command, which goes to the active one';
    const promotion = this.#create(waiting.request, NO_CLUSTER);
    promotion.failed(new SyncerError('PROMOTE_STANDBY', text));
  }

  get isPromoteCommand(): boolean {
    return this.#isPromoteCommand;
  }

  /** True while a promotion waits for the connection to the source to succeed or time out. */
  get isAwaitingSource(): boolean {
    return this.#waiting !== undefined;
  }

  /** True if this process should finish a promotion that another process left unfinished. */
  get finishesPromotion(): boolean {
    return this.#context.config.afterPromote || this.isAwaitingSource;
  }

  /** Starts the waiting promotion, if any, now that a pipeline is writing. */
  onWriting(pipeline: Pipeline): void {
    this.#listeningSinceMs = performance.now();
    const waiting = this.#waiting;
    if (waiting === undefined) return;
    // A request to `run` has waited for the source, which may have come back since the operator
    // gave --accept-loss. The promotion then ignores that flag if the source responds. A standalone
    // `promote` is exempt: it always starts by connecting, and its operator is watching.
    this.#runWith(waiting.request, pipeline, !this.#isPromoteCommand);
  }

  /**
   * Called when `error` has ended the attempt to connect to the source. Returns the promotion to
   * run without the source, or undefined if the error calls for none.
   */
  beginOffline(error: unknown, clusterId: bigint): MirrorPromotion | undefined {
    const { code, message } = toSyncerError(error);
    const request = this.#requestToRunOffline(code);
    if (request === undefined) return undefined;
    this.#context.logger.info(
      { code, reason: message },
      'promoting without a connection to the source',
    );
    const noLearnerReason =
      ERROR_CODES[code].about === 'learner' ? { code, text: message } : undefined;
    const diverged = code === 'SOURCE_HISTORY_DIVERGED' ? message : undefined;
    const isResumed = code === 'DEST_PROMOTED';
    return this.#create(request, clusterId, { noLearnerReason, diverged, isResumed });
  }

  /**
   * Returns true if a failed promotion interrupted replication, or the attempt to connect, which
   * should then start again.
   */
  shouldReconnect(error: unknown): boolean {
    const isPromotionError = ERROR_CODES[toSyncerError(error).code].about === 'promotion';
    return isPromotionError && !this.isAwaitingSource && !this.#isPromoteCommand;
  }

  /**
   * True if an outdated data directory may be emptied. Never true for `promote`, which has no other
   * data to use.
   */
  get mayDiscardData(): boolean {
    return !this.#isPromoteCommand;
  }

  /**
   * Throws DATA_DIR for a standalone `promote` with an empty data directory. It would otherwise
   * take over the learner and the checkpoint of an etcd-syncer that is running on another host.
   */
  refuseEmptyDataDir(): void {
    if (this.#isPromoteCommand) throw this.#emptyDataDir('no etcd-syncer is running at --http-url');
  }

  /**
   * Called when `error` has ended the attempt to connect, and the data directory is empty. If a
   * promotion caused that, refuses it with DATA_DIR and returns, so that `run` connects again.
   * Throws that refusal for a standalone `promote`, and rethrows any other error.
   */
  refuseWithoutData(error: unknown): void {
    const waiting = this.#waiting;
    if (waiting === undefined || !this.#connectAbort.signal.aborted) throw error;
    if (this.#isPromoteCommand) throw this.#emptyDataDir(errorText(error), error);
    const text = `the source has not been reached, and ${this.#context.config.dataDir} has no data to promote from. If the source is down, stop this etcd-syncer and run \`etcd-syncer promote --accept-loss --standby-only\``;
    this.#create(waiting.request, NO_CLUSTER).failed(new SyncerError('DATA_DIR', text));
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

  /**
   * Revokes the leases that no client renews at the promoted destination, then waits for a stop
   * signal.
   */
  async settle(state: State, client: EtcdClient, signal: AbortSignal): Promise<void> {
    await this.#promotion?.settle(state, client, signal);
    await this.waitForStop(signal);
  }

  /**
   * Waits for a stop signal after a promotion. If the process exited instead, its supervisor would
   * restart it for nothing.
   */
  async waitForStop(signal: AbortSignal): Promise<void> {
    const { logger } = this.#context;
    // A standalone `promote` needs no such hint: the command aborts `signal` itself once it sees
    // that the promotion has ended.
    if (!this.#isPromoteCommand)
      logger.info('promotion complete: leave this process running, to watch the old source');
    await untilAborted(signal);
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

  #emptyDataDir(reason: string, cause?: unknown): SyncerError {
    const { dataDir } = this.#context.config;
    const text = `${reason}, and ${dataDir} has no data to promote from: point --http-url at the running etcd-syncer, or --data-dir at the directory of the stopped one. If that directory is lost, start \`etcd-syncer run\` first; if the source is also down, add --standby-only`;
    return new SyncerError('DATA_DIR', text, {}, { cause });
  }

  /**
   * Returns the request to run offline, if any, after the attempt to connect failed with `code`. A
   * waiting request qualifies once its wait was cut off, the source has failed for good, or the
   * destination turns out to be promoted already. Without one, --after-promote finishes an earlier
   * promotion.
   */
  #requestToRunOffline(code: ErrorCode): PromotionRequest | undefined {
    const waiting = this.#waiting;
    if (waiting === undefined) {
      return code === 'DEST_PROMOTED' && this.#context.config.afterPromote
        ? FINISH_REQUEST
        : undefined;
    }
    const shouldRunOffline =
      this.#connectAbort.signal.aborted || isFatalSourceError(code) || code === 'DEST_PROMOTED';
    return shouldRunOffline ? waiting.request : undefined;
  }

  #startConnectTimer(): NodeJS.Timeout {
    const waiting = this.#waiting;
    const waitMs =
      waiting?.request.acceptLoss === true
        ? CONNECT_TIMEOUT_MS.withLoss
        : CONNECT_TIMEOUT_MS.withoutLoss;
    return setTimeout(() => {
      if (this.#waiting === waiting)
        this.#abortConnect(`could not connect to the source within ${waitMs / 1_000} s`);
    }, waitMs);
  }

  #abortConnect(reason: string): void {
    this.#connectAbort.abort(new SyncerError('PROMOTE_SOURCE_SILENT', reason));
  }

  /** Creates a promotion and makes it the current one, replacing the waiting request. */
  #create(
    request: PromotionRequest,
    clusterId: bigint,
    more: Pick<PromotionOptions, 'noLearnerReason' | 'diverged' | 'isLate' | 'isResumed'> = {},
  ): MirrorPromotion {
    const { promotions } = this.#context;
    const { pipeline } = this.#options;
    const confirmedIndex = (): number | undefined => pipeline()?.confirmed;
    const promotion = new MirrorPromotion(this.#context, {
      ...more,
      request,
      clusterId,
      probe: {
        listeningSinceMs: this.#listeningSinceMs,
        heartbeatMs: pipeline()?.source.contact.heartbeatMs,
        isAnswering: signal => this.#isSourceAnswering(signal),
      },
      compare: signal =>
        countDifferences(this.#context, this.#options.source, confirmedIndex, signal),
      checkCompaction: (isSourceCompacted, signal) =>
        checkDestinationCompaction(this.#context, isSourceCompacted, signal),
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
      this.#context.logger.info({ reason: errorText(error) }, 'could not probe the source');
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
      await promotion.run(pipeline, AbortSignal.any([pipeline.endSignal, promotion.cancelled]));
      if (promotion.isOpen) pipeline.stop();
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
  const shouldContinue = promotion.request.acceptLoss && !promotion.cancelled.aborted;
  return shouldContinue && failure !== undefined && isFatalSourceError(failure.code);
}

/**
 * Returns true for a source error that stops replication. Errors whose effect is `reported` do not:
 * etcd-syncer recovers from them by joining the source as a new learner.
 */
function isFatalSourceError(code: ErrorCode): boolean {
  return isAboutSource(code) && ERROR_CODES[code].effect !== 'reported';
}

function describeActiveInstance({ writer, halted }: HaStatus): string {
  if (writer !== undefined) return `the active instance is ${writer.name} at ${writer.url}`;
  return halted === undefined
    ? 'no instance is active'
    : `no instance is active, because the source's history has diverged (${halted}): --accept-loss promotes the destination as it is`;
}

function rejectReplicaOptions({ keepWatches }: PromotionRequest): void {
  if (keepWatches !== true) return;
  const text =
    '--keep-watches: not supported with --mode=mirror, where a promotion sends no snapshot to cancel watches';
  throw new SyncerError('CONFIG_INVALID', text);
}
