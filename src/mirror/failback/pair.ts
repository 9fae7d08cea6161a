import { type ClusterCheckpoints, readClusterCheckpoints } from '../../checkpoint/upstream.ts';
import { destinationCluster, sourceCluster } from '../../clusters/cluster.ts';
import type { Context } from '../../config/context.ts';
import type { EtcdClient } from '../../etcd/client/etcd-client.ts';
import { checkpointBetween, findReversal, hasReplaced } from './plan.ts';
import { reverseConfig } from './reverse-options.ts';

interface Cluster extends ClusterCheckpoints {
  readonly client: EtcdClient;
}

/** The two clusters of a failback, as they were when the command started. */
export interface Pair {
  readonly old: Cluster;
  readonly promoted: Cluster;
  /** The direction that the promotion ended. */
  readonly forward: Context;
  readonly reverse: Context;
  /** True if the command was given the options of the reverse direction. */
  readonly hasReverseOptions: boolean;
}

/** Connects to both clusters. Their checkpoints tell which is the old source, in either order of the options. */
export async function withPair<T>(context: Context, work: (pair: Pair) => Promise<T>): Promise<T> {
  using sourceClient = await sourceCluster(context).connect();
  using destinationClient = await destinationCluster(context).connect();
  const source = await readCluster(sourceClient, context);
  const destination = await readCluster(destinationClient, context);
  const opposite = { ...context, config: reverseConfig(context.config) };
  const asGiven = { old: source, promoted: destination, forward: context, reverse: opposite };
  const swapped = { old: destination, promoted: source, forward: opposite, reverse: context };
  const wasPromotedLast =
    hasReplaced({ source: destination, destination: source }) &&
    checkpointBetween(destination, source)?.opening !== undefined;
  const hasReverseOptions = wasPromotedLast || findReversal(swapped)?.savedRevision !== undefined;
  return await work({ ...(hasReverseOptions ? swapped : asGiven), hasReverseOptions });
}

async function readCluster(client: EtcdClient, { config }: Context): Promise<Cluster> {
  return { ...(await readClusterCheckpoints(client, config.checkpointPrefix)), client };
}
