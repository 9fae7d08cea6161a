import { ERROR_CODES, type ErrorCode, isOfSource } from '../../base/errors/error-codes.ts';
import { SyncerError, toSyncerError } from '../../base/errors/errors.ts';
import { untilAborted } from '../../base/util/pause.ts';
import type { EtcdClient } from '../../etcd/client/etcd-client.ts';
import type { ModeContext } from '../../server/mode.ts';
import { FINISH, type Promotion } from '../../server/promotion/queue.ts';
import type { PromotionRequest, PromotionStatus } from '../../server/promotion/types.ts';
import type { HaStatus } from '../../server/status/ha-status.ts';
import type { State } from '../../storage/state/state.ts';
import type { Pipeline } from '../pipeline/pipeline.ts';
import type { Source } from '../source/source.ts';
import { promoteOffline, type WithoutSource } from './promote-offline.ts';
import { CutOver, type CutOverOptions } from './promotion.ts';
import { compareAll } from './promotion-check.ts';

/** How long a seat is looked for before a promotion goes on without it, or is refused. */
const SEAT_MS = { withLoss: 5_000, withoutLoss: 10_000 };

type PromoterContext = Omit<ModeContext, 'signal' | 'metrics'>;

interface PromoterOptions {
  readonly source: Pick<Source, 'openOffline' | 'isAnswering' | 'check'>;
  /** The replication that writes at the moment. */
  readonly pipeline: () => Pipeline | undefined;
  /** undefined without --ha. */
  readonly ha: () => HaStatus | undefined;
}

/** Cluster ID for a promotion that ends before it asks anything of a source. */
const NO_CLUSTER = 0n;

const SOURCE_NOT_REACHED =
  'the source was not reached yet; if it is dead, run this with --accept-loss';

/** A promotion that waits until a pipeline writes, or until the source is given up on. */
class WaitingPromotion implements Promotion {
  readonly phase = undefined;
  readonly hasEnded = false;
  readonly isMarked = false;
  readonly request: PromotionRequest;
  /** The status of an attempt that a failure of the source has interrupted. */
  readonly status: PromotionStatus | undefined;
  readonly callOff: () => boolean;

  constructor(request: PromotionRequest, callOff: () => boolean, interrupted?: PromotionStatus) {
    this.request = request;
    this.callOff = callOff;
    this.status = interrupted;
  }
}

/** Starts the promotions of mirror mode: through the running pipeline, or from the data directory when the source is gone. */
export class Promoter {
  readonly #context: PromoterContext;
  readonly #options: PromoterOptions;
  /** Aborted when the waiting promotion goes on without a seat. */
  #search = new AbortController();
  /** This process is `etcd-syncer promote`, not `run`, which goes on after a promotion that came to nothing. */
  #isPromoteCommand = false;

  constructor(context: PromoterContext, options: PromoterOptions) {
    this.#context = context;
    this.#options = options;
  }

  /** True once clients may come; only leases remain to be settled. */
  get isOpen(): boolean {
    return this.#promotion?.isOpen ?? false;
  }

  /**
   * See Mode.startPromotion. Throws PROMOTE_STANDBY at a passive instance. Unless loss is accepted, also PROMOTE_SOURCE_SILENT
   * while the source is not open, and DEST_UNREACHABLE while nothing can be written.
   */
  start(request: PromotionRequest): void {
    const { pipeline, ha } = this.#options;
    const status = ha();
    // While replicas are halted, none writes until an operator steps in, so any of them may promote.
    const mayLead = request.acceptLoss && status?.halted !== undefined;
    if (status !== undefined && status.role !== 'writer' && !mayLead) {
      throw new SyncerError('PROMOTE_STANDBY', `this replica stands by; ${writerOf(status)}`);
    }
    const current = pipeline();
    if (current?.isWriting === true) {
      this.#runWith(request, current, false);
      return;
    }
    if (!request.acceptLoss) {
      // With a seat, we are waiting for the destination: accepting loss would not help.
      throw current?.ending.aborted === false
        ? new SyncerError('DEST_UNREACHABLE', 'the destination took no write of ours yet')
        : new SyncerError('PROMOTE_SOURCE_SILENT', SOURCE_NOT_REACHED);
    }
    this.#wait(request);
    this.#endSearch('promoted without the source');
  }

  /** Queues the request of a `promote` process. It begins once there is a seat, or after a while without one. */
  beginAtStart(request: PromotionRequest): void {
    this.#wait(request);
    this.#isPromoteCommand = true;
    if (request.dryRun) this.#endSearch('a dry run takes no seat');
  }

  /**
   * Runs `work`, which finds the source, takes the seat, or replicates. While a promotion waits for a seat, `work` has a
   * short time limit. Errors: those of `work`, whose signal is aborted at that limit, or with `until`.
   */
  async limitSeatSearch<T>(
    until: AbortSignal,
    work: (signal: AbortSignal) => Promise<T>,
  ): Promise<T> {
    const { signal } = this.#search;
    const timer = this.awaitsSeat ? this.#startSearchTimer() : undefined;
    try {
      return await work(AbortSignal.any([until, signal]));
    } finally {
      clearTimeout(timer);
    }
  }

  /** Fails a promotion that has not begun: another replica may lead by now, and has to be asked instead. */
  onDeposed(): void {
    const waiting = this.#waiting;
    if (waiting === undefined || this.#isPromoteCommand) return;
    const text = 'this replica has lost the leadership: ask the one that writes';
    const promotion = this.#new(waiting.request, NO_CLUSTER);
    promotion.failed(new SyncerError('PROMOTE_STANDBY', text));
  }

  /** True while a promotion waits for a seat, or for the end of the search for one. */
  get awaitsSeat(): boolean {
    return this.#waiting !== undefined;
  }

  /** True when this process should finish a promotion that another process left unfinished. */
  get finishesPromotion(): boolean {
    return this.#context.config.afterPromote || this.awaitsSeat;
  }

  /** Begins the waiting promotion, if any, now that a replication writes. */
  onWriting(pipeline: Pipeline): void {
    const waiting = this.#waiting;
    if (waiting === undefined) return;
    // An operator who runs a standalone `promote` is watching, and knows the state of the source.
    this.#runWith(waiting.request, pipeline, !this.#isPromoteCommand);
  }

  /**
   * Creates the promotion that is due without a seat, or without the source, after `error` ended the search for a seat;
   * undefined = none is due.
   */
  beginWithoutSeat(error: unknown, clusterId: bigint): CutOver | undefined {
    const { code, message } = toSyncerError(error);
    const request = this.#dueWithoutSeat(code);
    if (request === undefined) return undefined;
    this.#context.logger.info({ code, reason: message }, 'promoting without a seat');
    const seatless = ERROR_CODES[code].about === 'seat' ? { code, text: message } : undefined;
    const diverged = code === 'SOURCE_HISTORY_DIVERGED' ? message : undefined;
    const isLeftOver = code === 'DEST_PROMOTED';
    return this.#new(request, clusterId, { seatless, diverged, isLeftOver });
  }

  /**
   * Returns true when a failed promotion has ended the replication or the search for a seat, which then starts again.
   */
  shouldSeekSeatAgain(error: unknown): boolean {
    const isOfPromotion = ERROR_CODES[toSyncerError(error).code].about === 'promotion';
    return isOfPromotion && !this.awaitsSeat && !this.#isPromoteCommand;
  }

  /** True when a data directory of an earlier history may be emptied. Never for `promote`, which has no other data. */
  get mayBeginAnew(): boolean {
    return !this.#isPromoteCommand;
  }

  /**
   * Refuses a standalone `promote` whose data directory belongs to no source: it would take over the seat and the
   * checkpoint of the etcd-syncer that runs on another host. Errors: DATA_DIR.
   */
  refuseEmptyDataDir(): void {
    if (this.#isPromoteCommand) throw this.#emptyDataDir('no etcd-syncer runs at --http-url');
  }

  /**
   * Turns the error that ended a promotion's search for a seat into DATA_DIR: the data directory belongs to no source, so
   * there is nothing to promote. Returns other errors unchanged.
   */
  explainEmptyDataDir(error: unknown): unknown {
    if (!this.awaitsSeat || !this.#search.signal.aborted) return error;
    return this.#emptyDataDir(toSyncerError(error).message, error);
  }

  /** See promoteOffline. */
  async withoutSource(promotion: CutOver, without: WithoutSource): Promise<boolean> {
    const isPromoteCommand = this.#isPromoteCommand;
    const { openOffline: openLeftOver, isAnswering } = this.#options.source;
    return await promoteOffline(promotion, {
      ...this.#context,
      ...without,
      openLeftOver,
      isAnswering,
      isPromoteCommand,
    });
  }

  /** Gives leases their true lifetimes, then waits to be stopped. Errors: those of CutOver.settle. */
  async settle(state: State, client: EtcdClient, signal: AbortSignal): Promise<void> {
    await this.#promotion?.settle(state, client, signal);
    await this.waitForStop(signal);
  }

  /** Waits for the signal after a promotion: a process that exited by itself would be restarted in vain. */
  async waitForStop(signal: AbortSignal): Promise<void> {
    const { logger } = this.#context;
    // A standalone `promote` exits now, and a dry run has promoted nothing.
    if (!this.#isPromoteCommand)
      logger.info('the promotion is done: stop this process when you like');
    await untilAborted(signal);
  }

  /** Waits for the running promotion to end; none may be running when the parts are closed. */
  async idle(): Promise<void> {
    await this.#context.promotions.idle();
  }

  get #promotion(): CutOver | undefined {
    const { current } = this.#context.promotions;
    return current instanceof CutOver ? current : undefined;
  }

  get #waiting(): WaitingPromotion | undefined {
    const { current } = this.#context.promotions;
    return current instanceof WaitingPromotion ? current : undefined;
  }

  #wait(request: PromotionRequest, interrupted?: PromotionStatus): void {
    const callOff = (): boolean => this.#new(request, NO_CLUSTER).callOff();
    this.#context.promotions.add(new WaitingPromotion(request, callOff, interrupted));
  }

  #emptyDataDir(reason: string, cause?: unknown): SyncerError {
    const { dataDir } = this.#context.config;
    const text = `${reason}, and ${dataDir} holds nothing to promote with: ask the etcd-syncer that runs with --http-url, or name the directory of the one that ran with --data-dir. If that is lost, start \`etcd-syncer run\` first; when the source is dead, see "By hand" in docs/cut-over.md`;
    return new SyncerError('DATA_DIR', text, {}, { cause });
  }

  /** Returns the request to run after the search for a seat has ended with `code`; undefined = none. */
  #dueWithoutSeat(code: ErrorCode): PromotionRequest | undefined {
    const waiting = this.#waiting;
    if (waiting === undefined) {
      return code === 'DEST_PROMOTED' && this.#context.config.afterPromote ? FINISH : undefined;
    }
    const isDue = this.#search.signal.aborted || endsSource(code) || code === 'DEST_PROMOTED';
    return isDue ? waiting.request : undefined;
  }

  #startSearchTimer(): NodeJS.Timeout {
    const waiting = this.#waiting;
    const waitMs = waiting?.request.acceptLoss === true ? SEAT_MS.withLoss : SEAT_MS.withoutLoss;
    return setTimeout(() => {
      if (this.#waiting === waiting) this.#endSearch(`no seat was had within ${waitMs / 1_000} s`);
    }, waitMs);
  }

  #endSearch(reason: string): void {
    this.#search.abort(new SyncerError('PROMOTE_SOURCE_SILENT', reason));
  }

  /** Creates the promotion and makes it the current one, so that no request is waiting any more. */
  #new(
    request: PromotionRequest,
    clusterId: bigint,
    more: Pick<CutOverOptions, 'seatless' | 'diverged' | 'isLate' | 'isLeftOver'> = {},
  ): CutOver {
    const { promotions } = this.#context;
    const { pipeline } = this.#options;
    const confirmedIndex = (): number | undefined => pipeline()?.confirmed;
    const promotion = new CutOver(this.#context, {
      ...more,
      request,
      clusterId,
      compare: signal => compareAll(this.#context, this.#options.source, confirmedIndex, signal),
    });
    promotions.add(promotion);
    // Replication may go on after it, and need another seat some day.
    this.#search = new AbortController();
    return promotion;
  }

  #runWith(request: PromotionRequest, pipeline: Pipeline, isLate: boolean): void {
    const promotion = this.#new(request, pipeline.source.identity.clusterId, { isLate });
    this.#context.promotions.add(promotion, () => this.#run(promotion, pipeline));
  }

  async #run(promotion: CutOver, pipeline: Pipeline): Promise<void> {
    try {
      await promotion.run(pipeline, AbortSignal.any([pipeline.ending, promotion.calledOff]));
      if (promotion.isOpen) pipeline.stop();
    } catch (thrown) {
      if (isInterruptedBySource(promotion, pipeline)) {
        // Queued again: once replication has ended with that error, the promotion restarts without the source.
        this.#wait(promotion.request, promotion.status);
        return;
      }
      const error = toSyncerError(thrown);
      promotion.failed(error);
      if (pipeline.ending.aborted) return;
      this.#context.errors.report(error);
      // A dry run has ended nothing: another promotion may be under way.
      if (promotion.request.dryRun) return;
      // A replication that has ended can't resume the remaining steps.
      if (promotion.isMarked || pipeline.isFrozen) pipeline.abandon(error);
    }
  }
}

/** True when the source has ended the replication under a promotion that accepts the loss of the source. */
function isInterruptedBySource(promotion: CutOver, { failure }: Pipeline): boolean {
  const isWanted = promotion.request.acceptLoss && !promotion.calledOff.aborted;
  return isWanted && failure !== undefined && endsSource(failure.code);
}

/** True for an error after which the source is not followed any more. One that is only reported leads to another seat. */
function endsSource(code: ErrorCode): boolean {
  return isOfSource(code) && ERROR_CODES[code].effect !== 'reported';
}

function writerOf({ writer, halted }: HaStatus): string {
  if (writer !== undefined) return `${writer.name} at ${writer.url} writes`;
  return halted === undefined
    ? 'nobody writes'
    : `nobody writes, since the source has another history (${halted}): --accept-loss promotes what is here`;
}
