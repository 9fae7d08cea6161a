import type { RunContext } from '../config/context.ts';
import type { Route } from './http/routes.ts';
import type { PromotionQueue } from './promotion/queue.ts';
import type { PromotionRequest } from './promotion/types.ts';
import type { Traffic } from './status/history.ts';
import type { ModeStatus } from './status/status-of.ts';

/** What the server provides to a mode. */
export interface ModeContext extends RunContext {
  readonly promotions: PromotionQueue;
  /** Aborted when the process is told to stop. */
  readonly signal: AbortSignal;
}

/** One way to write the standby: a value of --mode. The server reads its state at any time, also before and after `run`. */
export interface Mode {
  /** HTTP routes in addition to the server's own. */
  readonly routes: readonly Route[];
  /** The answer of /readyz. */
  readonly isReady: boolean;
  /** Running totals, from which the server derives throughput. */
  readonly traffic: Traffic;
  status(): ModeStatus;
  /** Sets the metrics that are not derived from the status. Called for each scrape. */
  collectMetrics(): void;
  /**
   * Starts a promotion and adds it to the queue, or throws the reason why it cannot. The queue has checked that no other
   * is in progress, except for a dry run.
   */
  startPromotion(request: PromotionRequest): void;
  /** Replicates until the context's signal is aborted, or an error that a retry cannot fix. The data directory is locked. */
  run(): Promise<void>;
}
