import type { PathProbe } from '../base/net/black-hole.ts';
import type { OpenDestination } from '../clusters/primary/pair-access.ts';
import type { KnownPromotion } from '../clusters/primary/promoted-data.ts';
import type { RunContext } from '../config/context.ts';
import type { Config } from '../config/options.ts';
import type { PromotionQueue } from './operations/promotion-queue.ts';
import type { Loss, PromotionRequest } from '../promotion/types.ts';
import type { FailoverStatus } from '../status/failover-status.ts';
import type { Route } from './http/routes.ts';
import type { Offers } from './operations/api.ts';
import type { OperationController } from './operations/controller.ts';
import type { ClusterIds } from './same-clusters.ts';
import type { ModeStatus } from './status/build-status.ts';
import type { Traffic } from './status/history.ts';

/** What the server provides to a mode. */
export interface ModeContext extends RunContext {
  readonly operations: OperationController;
  readonly promotions: PromotionQueue;
  /** For a failover from a source that does not respond: see `findLoss`. */
  readonly observedLoss: () => Loss | undefined;
  /** Call this when an operator's `resync` is about to be carried out. */
  readonly onResync?: () => Promise<void>;
  /** Aborted when the process is asked to stop. */
  readonly signal: AbortSignal;
}

/**
 * One way of replicating to the destination, selected by --mode. The server may read its state at
 * any time, including before and after `run`.
 */
export interface Mode {
  /** HTTP routes in addition to the server's own. */
  readonly routes: readonly Route[];
  /** The operations that this mode offers. The server builds their routes. */
  readonly operations: Offers;
  /** The result of /readyz. */
  readonly isReady: boolean;
  /** Whether this instance could fail over now, by the checks that the promotion itself makes. */
  readonly failover: FailoverStatus;
  /** How often the direction has been reversed. A mode that does not count returns 1 or 2. */
  readonly reversals: number;
  /** Running totals, from which the server derives throughput. */
  readonly traffic: Traffic;
  /** The clusters for which this instance takes part in an election under --ha, if it does. */
  readonly haClusters?: ClusterIds | undefined;
  readonly openDestination?: OpenDestination;
  readonly readPromotion?: (dataDir: Config['dataDir']) => Promise<KnownPromotion | undefined>;
  status(): ModeStatus;
  /** Called while `failover` is "yes". Rejects unless the standby confirms that, in one round trip. */
  confirmFailover(): Promise<void>;
  /** For a mode that can reverse its direction: the configuration of the current one. */
  currentConfig?(): Promise<Config>;
  /** Probes for the servers that are not etcd. */
  pathProbes?(): Promise<readonly PathProbe[]>;
  /** Sets the metrics that are not derived from the status. Called for each scrape. */
  collectMetrics(): void;
  /**
   * Starts a promotion and adds it to the queue, or throws if it cannot start. The queue has
   * already checked that no other promotion is in progress, apart from a dry run.
   */
  startPromotion(request: PromotionRequest): void;
  /**
   * Called instead of `run` in a command's process, before it posts an operation. That process has
   * no lock on the data directory, which may belong to a running service, or not exist.
   */
  openForCommand?(): Promise<void>;
  /**
   * Replicates until the context's signal is aborted, or until an error occurs that a retry cannot
   * fix. The server holds the data directory's lock throughout.
   */
  run(): Promise<void>;
}
