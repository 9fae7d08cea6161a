import { SyncerError } from '../../base/errors/errors.ts';
import type { Logger } from '../../base/logger.ts';
import { FINISH, refuseOther } from '../../mirror/promote/promotion-queue.ts';
import {
  commandOf,
  type PromotionRequest,
  type PromotionStatus,
} from '../../server/promotion/types.ts';
import { type LedStandby, StandbyCutOver } from './promotion.ts';

/** Refuses options that have no meaning with --mode=replica. Errors: CONFIG_INVALID. */
function refuseForeign({ check, bumpMargin, leaseGrace }: PromotionRequest): void {
  const flags = [
    ...(check ? ['--check'] : []),
    ...(bumpMargin === undefined ? [] : ['--bump-revision']),
    ...(leaseGrace === 0 ? [] : ['--lease-grace']),
  ];
  if (flags.length === 0) return;
  const text = `${flags.join(', ')}: a standby of --mode=replica has the revisions and leases of the source`;
  throw new SyncerError('CONFIG_INVALID', text);
}

export interface StandbyCutOverQueueOptions {
  /** undefined until there is a seat. */
  readonly standby: () => LedStandby | undefined;
  readonly logger: Logger;
  readonly signal: AbortSignal;
}

/** The promotions of a standby that we lead: at most one is under way. */
export class StandbyCutOverQueue {
  readonly #options: StandbyCutOverQueueOptions;
  #current: StandbyCutOver | undefined;
  #running: Promise<void> = Promise.resolve();

  constructor(options: StandbyCutOverQueueOptions) {
    this.#options = options;
  }

  get current(): StandbyCutOver | undefined {
    return this.#current;
  }

  /** Begins a promotion, or joins the one under way. Errors: PROMOTE_UNDER_WAY, PROMOTE_SOURCE_SILENT. */
  begin(request: PromotionRequest): PromotionStatus {
    const { standby, logger, signal } = this.#options;
    refuseForeign(request);
    const current = this.#current;
    // A dry run changes nothing, so it gives way to any other request.
    const isOtherDryRun =
      current?.request.dryRun === true && commandOf(current.request) !== commandOf(request);
    if (isOtherDryRun) current.callOff();
    else if (current !== undefined && (!current.hasEnded || current.phase === 'promoted')) {
      if (current.phase !== 'promoted') refuseOther(current.request, request);
      return current.status;
    }
    const fed = standby();
    if (fed === undefined) {
      throw new SyncerError('PROMOTE_SOURCE_SILENT', 'there is no seat in the source yet');
    }
    const promotion = new StandbyCutOver({ request, standby: fed, logger });
    this.#current = promotion;
    this.#running = this.#running.then(() => promotion.run(signal));
    return promotion.status;
  }

  /** Finishes the promotion that a former process has begun. */
  finish(): void {
    if (this.#current === undefined) this.begin(FINISH);
  }

  /** Cancels the promotion with these options. Errors: PROMOTE_UNDER_WAY when it has other ones. */
  async callOff(request: PromotionRequest): Promise<PromotionStatus | undefined> {
    const running = this.#current?.request;
    if (running !== undefined && running !== FINISH) refuseOther(running, request);
    if (this.#current?.callOff() === true) await this.#running;
    return this.#current?.status;
  }

  async idle(): Promise<void> {
    await this.#running;
  }
}
