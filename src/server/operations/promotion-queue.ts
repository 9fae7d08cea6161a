import { SyncerError } from '../../base/errors/errors.ts';
import { LEASE_LIMIT_SECONDS } from '../../config/options/promotion.ts';
import type { MirrorOutcome } from '../../promotion/restarts.ts';
import type { Phase } from '../../status/phase.ts';
import type { SkipEffect } from '../../promotion/skip-plan.ts';
import {
  type PromotionRequest,
  type PromotionStatus,
  promoteCommandLine,
} from '../../promotion/types.ts';

/**
 * A placeholder request for finishing a promotion that an earlier process started. The real options
 * are stored with that promotion.
 */
export const FINISH_REQUEST: PromotionRequest = {
  isPlaceholder: true,
  dryRun: false,
  acceptLoss: true,
  check: false,
  bumpMargin: undefined,
  bumpLimit: 0,
  leaseGrace: 0,
  leaseLimit: LEASE_LIMIT_SECONDS,
};

/** A promotion in any mode. */
export interface Promotion {
  readonly request: PromotionRequest;
  /** undefined = it has not started yet. */
  readonly status: PromotionStatus | undefined;
  /** See `PromotionRun.effective`. */
  readonly effective: PromotionRequest;
  /** True if an earlier process opened the standby, but may not have got its report out. */
  readonly isRecalled?: boolean;
  /** Replica mode only. */
  readonly skipEffect?: SkipEffect | undefined;
  /** Mirror mode only. A `migration` has no clients of etcd yet. */
  readonly mirror?: MirrorOutcome | 'migration' | undefined;
  /** The phase to report for the process; undefined = report the replication's phase. */
  readonly phase: Phase | undefined;
  /** True once the promotion has finished or was refused. */
  readonly isFinished: boolean;
  /**
   * True once the promotion has begun to end replication durably. From then on it cannot be
   * cancelled or undone.
   */
  readonly isRecorded: boolean;
  /** Cancels the promotion. Returns false if it is too late. */
  cancel(): boolean;
  /**
   * Applies what is still possible of a command that joins after the point of no return. Rejects only
   * if the promotion's report has become false.
   */
  repeat?(request: PromotionRequest): Promise<void>;
}

/**
 * Allows one promotion at a time, and keeps the latest one for /status. A promotion ends
 * replication and makes the destination writable. The mode carries it out.
 */
export class PromotionQueue {
  readonly #start: (request: PromotionRequest) => void;
  #current: Promotion | undefined;
  #running: Promise<void> = Promise.resolve();

  /** @param start see Mode.startPromotion */
  constructor(start: (request: PromotionRequest) => void) {
    this.#start = start;
  }

  get current(): Promotion | undefined {
    return this.#current;
  }

  /**
   * Starts a promotion, or joins the one in progress, without waiting for its end. Throws
   * PROMOTE_UNDER_WAY if it conflicts with the one in progress.
   */
  begin(request: PromotionRequest): PromotionStatus | undefined {
    if (!this.#isInProgress(request)) this.#start(request);
    return this.#current?.status;
  }

  /** Call it before `begin`. See `Promotion.repeat`. */
  async repeat(request: PromotionRequest): Promise<void> {
    const current = this.#current;
    const isReal = ({ dryRun, rehearsal }: PromotionRequest): boolean => !(dryRun || rehearsal);
    if (current?.isRecorded && isReal(current.request) && isReal(request))
      await current.repeat?.(request);
  }

  /**
   * Makes a promotion the current one. `run`, if given, is called immediately and must not reject.
   */
  add(promotion: Promotion, run?: () => Promise<void>): void {
    this.#current = promotion;
    if (run !== undefined) this.#running = run();
  }

  /**
   * Cancels the promotion with these options, if that is still possible, and waits for it to stop.
   * Returns undefined if no promotion was requested.
   */
  async cancel(request: PromotionRequest): Promise<PromotionStatus | undefined> {
    const current = this.#current;
    if (current === undefined) return undefined;
    requireSameOptions(current.request, request);
    const isCancelled = current.cancel();
    // Read `#current` again: cancelling a promotion that was still waiting to start may have
    // replaced it with one that reports the cancellation.
    const cancelled = this.#current;
    if (isCancelled) await this.#running;
    return cancelled?.status;
  }

  /** Forgets a promotion that has ended, so that replication in a new direction can have its own. */
  clear(): void {
    this.#current = undefined;
  }

  /** Waits for the running promotion. A mode calls it before it closes what the promotion uses. */
  async idle(): Promise<void> {
    await this.#running;
  }

  #isInProgress(request: PromotionRequest): boolean {
    const current = this.#current;
    if (current === undefined) return false;
    // A dry run does not block other requests, and only an identical request joins it.
    if (current.request.dryRun) {
      return (
        !current.isFinished && promoteCommandLine(current.request) === promoteCommandLine(request)
      );
    }
    // A promotion that is past the point of no return has to finish, so any request joins it.
    if (current.isRecorded && !current.request.rehearsal && !request.rehearsal) return true;
    if (current.isRecorded && !current.request.rehearsal)
      throw new SyncerError(
        'DEST_PROMOTED',
        'the standby is promoted, so there is nothing to rehearse',
      );
    if (current.isFinished) return false;
    requireSameOptions(current.request, request);
    return true;
  }
}

function requireSameOptions(running: PromotionRequest, request: PromotionRequest): void {
  const command = promoteCommandLine(running);
  if (running === FINISH_REQUEST || promoteCommandLine(request) === command) return;
  throw new SyncerError('PROMOTE_UNDER_WAY', `another promotion is in progress: ${command}`);
}
