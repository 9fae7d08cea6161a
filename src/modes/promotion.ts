import type { Context } from '../config/context.ts';
import type { Config } from '../config/options.ts';
import type { PromotionRequest } from '../promotion/types.ts';
import type { Mode, ModeContext } from '../server/mode.ts';
import type { Promotion } from '../server/operations/promotion-queue.ts';

/** What `promote` needs of a mode, apart from a running service. */
export interface ModePromotion {
  /** What the operator can do instead of a failover while the primary is serving. */
  readonly losslessAlternative: string;
  /**
   * Loads a service that promotes as soon as it runs, for a command that has found none running.
   * Absent if the mode promotes only in a service that stays up.
   */
  loadService?(config: Config, request: PromotionRequest): Promise<(context: ModeContext) => Mode>;
  /** For --standby-only. Rejects with CONFIG_INVALID if the mode cannot meet the request. */
  fromStandby(
    context: Context,
    request: PromotionRequest,
    options: StandbyOnlyOptions,
  ): Promise<StandalonePromotion>;
}

export interface StandbyOnlyOptions {
  /** The source, if the standby has several, or a rehearsal's test has erased every record of it. */
  readonly clusterId?: bigint;
  readonly acceptIncomplete?: boolean;
}

/** A promotion that needs neither a running etcd-syncer nor its data. */
export interface StandalonePromotion
  extends Pick<Promotion, 'status' | 'effective' | 'mirror' | 'skipEffect' | 'cancel'> {
  /** Reports a refusal or failure in `status.error`, or rejects if there is no status to show. */
  run(signal: AbortSignal): Promise<void>;
}
