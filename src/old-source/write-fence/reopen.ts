import { sourceCluster } from '../../clusters/cluster.ts';
import type { Context } from '../../config/context.ts';
import { liftWriteFence } from '../../etcd/client/write-fence.ts';

/**
 * Lifts the write fence for an undo. Call it before the point of no return: an undo that is cut short
 * must not leave the primary stopped, and a replica must not copy the alarm.
 */
export async function reopenOldSource(context: Context, clusterId: bigint): Promise<void> {
  const { source, sourceEndpoints } = context.config;
  if (source === 'zookeeper' || sourceEndpoints.length === 0) return;
  using client = await sourceCluster(context).connect({ clusterId });
  await liftWriteFence(client);
}
