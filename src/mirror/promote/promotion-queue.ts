import { ERROR_CODES, type ErrorCode, isOfSource } from '../../base/errors/error-codes.ts';
import type { ErrorLog } from '../../base/errors/error-log.ts';
import { SyncerError, toSyncerError } from '../../base/errors/errors.ts';
import type { Logger } from '../../base/logger.ts';
import type { Config } from '../../config/options.ts';
import type { EtcdClient } from '../../etcd/client/etcd-client.ts';
import {
  commandOf,
  LEASE_LIMIT_SECONDS,
  type PromotionRequest,
  type PromotionStatus,
} from '../../server/promotion/types.ts';
import type { HaStatus } from '../../server/status/ha-status.ts';
import type { Phase } from '../../server/status/phase.ts';
import type { State } from '../../storage/state/state.ts';
import type { Pipeline } from '../pipeline/pipeline.ts';
import type { IsAnswering, OpenLeftOver } from '../source/source.ts';
import { promoteOffline, type WithoutSource } from './promote-offline.ts';
import { CutOver, type CutOverOptions } from './promotion.ts';
import { compareAll } from './promotion-check.ts';

/** How long a seat is looked for before a promotion goes on without it, or is refused. */
const SEAT_MS = { withLoss: 5_000, withoutLoss: 10_000 };

interface CutOverQueueOptions {
  readonly config: Config;
  readonly environment: NodeJS.ProcessEnv;
  readonly logger: Logger;
  readonly errors: ErrorLog;
  /** Opens what the source has left in the data directory. */
  readonly openLeftOver: OpenLeftOver;
  readonly isAnswering: IsAnswering;
  /** The replication that writes at the moment. */
  readonly pipeline: () => Pipeline | undefined;
  /** undefined without --ha. */
  readonly ha: () => HaStatus | undefined;
}

/** Cluster ID for a promotion that ends before it asks anything of a source. */
const NO_CLUSTER = 0n;

/** The request that finishes a marked promotion; the options of the original request are stored in the mark. */
export const FINISH: PromotionRequest = {
  dryRun: false,
  acceptLoss: true,
  check: false,
  bumpMargin: undefined,
  bumpLimit: 0,
  leaseGrace: 0,
  leaseLimit: LEASE_LIMIT_SECONDS,
};

const SOURCE_NOT_REACHED =
  'the source was not reached yet; if it is dead, run this with --accept-loss';

/** The stage of the most recently requested promotion. */
type Stage =
  /** Waiting for a replication that writes, or for the end of the search for a seat. */
  | {
      readonly kind: 'waiting';
      readonly request: PromotionRequest;
      /** The status of an attempt that a failure of the source has interrupted. */
      readonly interrupted?: PromotionStatus;
    }
  | { readonly kind: 'begun'; readonly promotion: CutOver };

/** The promotions of a replicator: at most one is under way. */
export class CutOverQueue {
  readonly #options: CutOverQueueOptions;
  #stage: Stage | undefined;
  /** Aborted when the waiting promotion goes on without a seat. */
  #search = new AbortController();
  /** This process is `etcd-syncer promote`, not `run`, which goes on after a promotion that came to nothing. */
  #isPromoteCommand = false;
  #ended: Promise<void> = Promise.resolve();

  constructor(options: CutOverQueueOptions) {
    this.#options = options;
  }

  get status(): PromotionStatus | undefined {
    return this.#stage?.kind === 'waiting' ? this.#stage.interrupted : this.#promotion?.status;
  }

  get phase(): Phase | undefined {
    return this.#promotion?.phase;
  }

  /** True once clients may come; only leases remain to be settled. */
  get isOpen(): boolean {
    return this.#promotion?.isOpen ?? false;
  }

  /**
   * Begins a promotion, or joins the one under way if it has the same options. Returns at once. Errors:
   * PROMOTE_UNDER_WAY, PROMOTE_STANDBY; unless loss is accepted, PROMOTE_SOURCE_SILENT while there is no seat, and
   * DEST_UNREACHABLE while nothing can be written.
   */
  begin(request: PromotionRequest): PromotionStatus | undefined {
    const { pipeline, ha } = this.#options;
    if (this.#isUnderWay(request)) return this.status;
    const status = ha();
    // While replicas are halted, none writes until an operator steps in, so any of them may promote.
    const mayLead = request.acceptLoss && status?.halted !== undefined;
    if (status !== undefined && status.role !== 'writer' && !mayLead) {
      throw new SyncerError('PROMOTE_STANDBY', `this replica stands by; ${writerOf(status)}`);
    }
    const current = pipeline();
    if (current?.isWriting === true) {
      this.#runWith(request, current, false);
      return this.status;
    }
    if (!request.acceptLoss) {
      // With a seat, we are waiting for the destination: accepting loss would not help.
      throw current?.ending.aborted === false
        ? new SyncerError('DEST_UNREACHABLE', 'the destination took no write of ours yet')
        : new SyncerError('PROMOTE_SOURCE_SILENT', SOURCE_NOT_REACHED);
    }
    this.#stage = { kind: 'waiting', request };
    this.#endSearch('promoted without the source');
    return undefined;
  }

  /**
   * Calls off the promotion with these options, unless the destination is being marked, and waits for its end. Returns
   * its status; undefined = none was requested. Errors: PROMOTE_UNDER_WAY when it has other options.
   */
  async callOff(request: PromotionRequest): Promise<PromotionStatus | undefined> {
    const under = this.#request;
    if (under === undefined) return undefined;
    // A left-over promotion was requested earlier, with whatever options.
    if (under !== FINISH) refuseOther(under, request);
    const promotion = this.#promotion ?? this.#new(under, NO_CLUSTER);
    if (promotion.callOff()) await this.#ended;
    return promotion.status;
  }

  /** Queues the request of a `promote` process. It begins once there is a seat, or after a while without one. */
  beginAtStart(request: PromotionRequest): void {
    this.#stage = { kind: 'waiting', request };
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
    if (this.#stage?.kind !== 'waiting' || this.#isPromoteCommand) return;
    const text = 'this replica has lost the leadership: ask the one that writes';
    const promotion = this.#new(this.#stage.request, NO_CLUSTER);
    promotion.failed(new SyncerError('PROMOTE_STANDBY', text));
  }

  /** True while a promotion waits for a seat, or for the end of the search for one. */
  get awaitsSeat(): boolean {
    return this.#stage?.kind === 'waiting';
  }

  /** True when this process should finish a promotion that another process left unfinished. */
  get finishesPromotion(): boolean {
    return this.#options.config.afterPromote || this.awaitsSeat;
  }

  /** Begins the waiting promotion, if any, now that a replication writes. */
  onWriting(pipeline: Pipeline): void {
    if (this.#stage?.kind !== 'waiting') return;
    // An operator who runs a standalone `promote` is watching, and knows the state of the source.
    this.#runWith(this.#stage.request, pipeline, !this.#isPromoteCommand);
  }

  /**
   * Creates the promotion that is due without a seat, or without the source, after `error` ended the search for a seat;
   * undefined = none is due.
   */
  beginWithoutSeat(error: unknown, clusterId: bigint): CutOver | undefined {
    const { code, message } = toSyncerError(error);
    const request = this.#dueWithoutSeat(code);
    if (request === undefined) return undefined;
    this.#options.logger.info({ code, reason: message }, 'promoting without a seat');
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
    return await promoteOffline(promotion, { ...this.#options, ...without, isPromoteCommand });
  }

  /** Gives leases their true lifetimes, then waits to be stopped. Errors: those of CutOver.settle. */
  async settle(state: State, client: EtcdClient, signal: AbortSignal): Promise<void> {
    await this.#promotion?.settle(state, client, signal);
    await this.waitForStop(signal);
  }

  /** Waits for the signal after a promotion: a process that exited by itself would be restarted in vain. */
  async waitForStop(signal: AbortSignal): Promise<void> {
    const { logger } = this.#options;
    // A standalone `promote` exits now, and a dry run has promoted nothing.
    if (!this.#isPromoteCommand)
      logger.info('the promotion is done: stop this process when you like');
    if (signal.aborted) return;
    await new Promise<void>(resolve => signal.addEventListener('abort', () => resolve()));
  }

  /** Waits for the running promotion to end; none may be running when the parts are closed. */
  async idle(): Promise<void> {
    await this.#ended;
  }

  get #promotion(): CutOver | undefined {
    return this.#stage?.kind === 'begun' ? this.#stage.promotion : undefined;
  }

  get #request(): PromotionRequest | undefined {
    return this.#stage?.kind === 'waiting' ? this.#stage.request : this.#promotion?.request;
  }

  #emptyDataDir(reason: string, cause?: unknown): SyncerError {
    const { dataDir } = this.#options.config;
    const text = `${reason}, and ${dataDir} holds nothing to promote with: ask the etcd-syncer that runs with --http-url, or name the directory of the one that ran with --data-dir. If that is lost, start \`etcd-syncer run\` first; when the source is dead, see "By hand" in docs/cut-over.md`;
    return new SyncerError('DATA_DIR', text, {}, { cause });
  }

  /** Returns true when this promotion is already under way; a dry run blocks nothing. Errors: PROMOTE_UNDER_WAY. */
  #isUnderWay(request: PromotionRequest): boolean {
    const under = this.#request;
    if (under === undefined || under.dryRun) return false;
    // The remaining steps follow the request from before the mark, whatever is asked now.
    if (this.#promotion?.isMarked === true) return true;
    if (this.#promotion?.hasEnded === true) return false;
    if (under !== FINISH) refuseOther(under, request);
    return true;
  }

  /** Returns the request to run after the search for a seat has ended with `code`; undefined = none. */
  #dueWithoutSeat(code: ErrorCode): PromotionRequest | undefined {
    if (this.#stage?.kind !== 'waiting') {
      return code === 'DEST_PROMOTED' && this.#options.config.afterPromote ? FINISH : undefined;
    }
    const isDue = this.#search.signal.aborted || endsSource(code) || code === 'DEST_PROMOTED';
    return isDue ? this.#stage.request : undefined;
  }

  #startSearchTimer(): NodeJS.Timeout {
    const waiting = this.#stage;
    const waitMs = this.#request?.acceptLoss === true ? SEAT_MS.withLoss : SEAT_MS.withoutLoss;
    return setTimeout(() => {
      if (this.#stage === waiting) this.#endSearch(`no seat was had within ${waitMs / 1_000} s`);
    }, waitMs);
  }

  #endSearch(reason: string): void {
    this.#search.abort(new SyncerError('PROMOTE_SOURCE_SILENT', reason));
  }

  /** Creates the promotion and makes it the current stage, so that no request is waiting any more. */
  #new(
    request: PromotionRequest,
    clusterId: bigint,
    more: Pick<CutOverOptions, 'seatless' | 'diverged' | 'isLate' | 'isLeftOver'> = {},
  ): CutOver {
    const { config, environment, logger, errors, pipeline } = this.#options;
    const confirmedIndex = (): number | undefined => pipeline()?.confirmed;
    const promotion = new CutOver({
      ...more,
      request,
      config,
      environment,
      clusterId,
      logger,
      errors,
      compare: signal => compareAll(config, environment, logger, confirmedIndex, signal),
    });
    this.#stage = { kind: 'begun', promotion };
    // Replication may go on after it, and need another seat some day.
    this.#search = new AbortController();
    return promotion;
  }

  #runWith(request: PromotionRequest, pipeline: Pipeline, isLate: boolean): void {
    const promotion = this.#new(request, pipeline.source.clusterId, { isLate });
    this.#ended = this.#run(promotion, pipeline);
  }

  async #run(promotion: CutOver, pipeline: Pipeline): Promise<void> {
    try {
      await promotion.run(pipeline, AbortSignal.any([pipeline.ending, promotion.calledOff]));
      if (promotion.isOpen) pipeline.stop();
    } catch (thrown) {
      if (isInterruptedBySource(promotion, pipeline)) {
        // Queued again: once replication has ended with that error, the promotion restarts without the source.
        this.#stage = {
          kind: 'waiting',
          request: promotion.request,
          interrupted: promotion.status,
        };
        return;
      }
      const error = toSyncerError(thrown);
      promotion.failed(error);
      if (pipeline.ending.aborted) return;
      this.#options.errors.report(error);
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

/** Errors: PROMOTE_UNDER_WAY unless both ask for the same. */
export function refuseOther(under: PromotionRequest, request: PromotionRequest): void {
  const command = commandOf(under);
  if (commandOf(request) === command) return;
  throw new SyncerError('PROMOTE_UNDER_WAY', `what is under way was asked for as: ${command}`);
}
