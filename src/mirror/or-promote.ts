import type { Logger } from '../base/logger.ts';
import { openDestinationClient } from '../config/destination-client.ts';
import type { Config } from '../config/options.ts';
import type { Fence, WriteGate } from '../etcd/client/write-gate.ts';
import type { CutOver } from './promote/promotion.ts';
import type { CutOverQueue } from './promote/promotion-queue.ts';

export interface OrPromoteOptions {
  readonly config: Config;
  readonly environment: NodeJS.ProcessEnv;
  readonly logger: Logger;
  readonly promotions: CutOverQueue;
  readonly signal: AbortSignal;
  /** Returns the cluster ID of the source that the data directory belongs to; undefined = none yet. */
  readonly clusterId: () => Promise<bigint | undefined>;
  /** Replicates until its end. */
  readonly replicate: (clusterId: bigint | undefined) => Promise<void>;
  /** With --ha: the proof that this replica leads. */
  readonly gate?: (WriteGate & { readonly fence: Fence }) | undefined;
  /** Closes the storage that a promotion without the source opens by itself. */
  readonly release?: () => Promise<void>;
}

/**
 * Replicates until told to stop. A promotion that waited for the source in vain is done without it; after one that came to
 * nothing, replication begins again. Errors: those of `replicate` and of the promotion.
 */
export async function replicateOrPromote(options: OrPromoteOptions): Promise<void> {
  const { promotions, signal, replicate } = options;
  for (;;) {
    const known = await options.clusterId();
    if (known === undefined) promotions.refuseEmptyDataDir();
    try {
      await replicate(known);
      return;
    } catch (error) {
      if (signal.aborted) throw error;
      if (promotions.shouldSeekSeatAgain(error)) continue;
      // A first run has learned the cluster ID since it started.
      const clusterId = known ?? (await options.clusterId());
      if (clusterId === undefined) throw promotions.explainEmptyDataDir(error);
      const promotion = promotions.beginWithoutSeat(error, clusterId);
      if (promotion === undefined) throw error;
      if (await promoteWithoutSource(promotion, clusterId, options)) return;
    }
  }
}

/** Returns false when the promotion was refused, or was a dry run. */
async function promoteWithoutSource(
  promotion: CutOver,
  clusterId: bigint,
  { config, environment, logger, promotions, signal, gate, release }: OrPromoteOptions,
): Promise<boolean> {
  const fence = gate === undefined ? undefined : () => gate.fence;
  await release?.();
  const client = await openDestinationClient(config, environment, logger, { gate });
  try {
    const without = { clusterId, client, fence, signal };
    if (!(await promotions.withoutSource(promotion, without))) return false;
  } finally {
    client.close();
  }
  await promotions.waitForStop(signal);
  return true;
}
