import { isOpened, seedingOf } from '../../checkpoint/stage.ts';
import type { Checkpoint } from '../../checkpoint/types.ts';
import { type ClusterCheckpoints, readClusterCheckpoints } from '../../checkpoint/upstream.ts';
import { destinationCluster, sourceCluster } from '../../clusters/cluster.ts';
import { findOwnRecord } from '../../clusters/primary/promoted-data.ts';
import { readClusterView } from '../../clusters/primary/read.ts';
import type { Context } from '../../config/context.ts';
import type { EtcdClient } from '../../etcd/client/etcd-client.ts';
import { findLatestFailback } from '../guards/latest-failback.ts';
import { findFormerPromotion } from './former-source.ts';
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
  /**
   * The promotion's checkpoint, if the old source has a new cluster ID. `promoted` then lists a
   * stand-in under the new ID, which is not stored yet.
   */
  readonly former?: Checkpoint;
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
  const back = { source: destination, destination: source };
  const wasPromotedLast = isOpened(
    hasReplaced(back)
      ? checkpointBetween(destination, source)
      : findLatestFailback(back, context.config.destEndpoints),
  );
  const hasReverseOptions =
    wasPromotedLast || seedingOf(findReversal(swapped))?.savedRevision !== undefined;
  const pair = { ...(hasReverseOptions ? swapped : asGiven), hasReverseOptions };
  return await work(await withNewSourceId(pair));
}

/** Only the operator can say that a cluster with another ID is the old source, with --confirm-primary. */
async function withNewSourceId(pair: Pair): Promise<Pair> {
  const { old, promoted, forward } = pair;
  if (checkpointBetween(old, promoted) !== undefined) return pair;
  const view = await readClusterView(promoted.client, forward.config.checkpointPrefix);
  const former = findFormerPromotion(promoted, view, old.clusterId, forward.config);
  if (former === undefined || findOwnRecord(view, old.clusterId) === undefined) return pair;
  // The clusters have no revision in common that is known.
  const standIn = { ...former, clusterId: old.clusterId, revision: 1, learnerId: undefined };
  return {
    ...pair,
    former,
    promoted: { ...promoted, checkpoints: [...promoted.checkpoints, standIn] },
  };
}

async function readCluster(client: EtcdClient, { config }: Context): Promise<Cluster> {
  return { ...(await readClusterCheckpoints(client, config.checkpointPrefix)), client };
}
