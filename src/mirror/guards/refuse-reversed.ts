import { SyncerError, toSyncerError } from '../../base/errors/errors.ts';
import { isOpened } from '../../checkpoint/stage.ts';
import {
  type ClusterCheckpoints,
  findLoop,
  isActive,
  pairReversedError,
  readClusterCheckpoints,
} from '../../checkpoint/upstream.ts';
import { destinationCluster, sourceCluster } from '../../clusters/cluster.ts';
import type { Context } from '../../config/context.ts';
import { findLatestFailback } from './latest-failback.ts';

/*
 * Refuses to start if writes to the destination would be replicated back to the source. Every
 * etcd-syncer keeps a checkpoint key at its destination that names its source, so the checkpoints
 * in a cluster show what is replicated into it. PAIR_REVERSED is the code for any such loop, also
 * one through further clusters. upstream-watch.ts repeats the check while replication runs.
 */

/** Per endpoint, so that a member that is down does not hold up the start. */
const DEADLINE_MS = 2_000;

/**
 * True if the destination was promoted from this source. Replication in the opposite direction is
 * then an intended failback, not a loop.
 */
export function isFailback(
  source: Pick<ClusterCheckpoints, 'clusterId'>,
  destination: ClusterCheckpoints,
): boolean {
  return destination.checkpoints.some(
    each => each.clusterId === source.clusterId && isOpened(each),
  );
}

/**
 * Throws PAIR_REVERSED if writes to the destination would be replicated back to the source. Runs
 * before a learner is added or anything is written.
 *
 * If the check is inconclusive because a cluster is unreachable or denies the read, the error is
 * returned instead of thrown. The caller may continue, since UpstreamWatch later detects a loop
 * from the source's log.
 *
 * @param rehearsingId the destination's ID during a rehearsal, in which only the source is asked
 */
export async function refuseReversed(
  context: Context,
  rehearsingId?: bigint,
): Promise<SyncerError | undefined> {
  const { config, logger } = context;
  const { sourceEndpoints, checkpointPrefix } = config;
  // Without client endpoints the source cannot be queried. With --dest-is-clone, the destination
  // shares its cluster ID with a cluster earlier in the chain, which would look like a loop.
  if (sourceEndpoints.length === 0 || config.destIsClone) return undefined;
  const limits = { deadlineMs: DEADLINE_MS };
  using source = await sourceCluster(context).connect(limits);
  const readDestination = async (): Promise<ClusterCheckpoints> => {
    if (rehearsingId !== undefined)
      return { clusterId: rehearsingId, revision: 0, checkpoints: [] };
    using destination = await destinationCluster(context).connect(limits);
    return await readClusterCheckpoints(destination, checkpointPrefix);
  };
  try {
    const [atSource, atDestination] = await Promise.all([
      readClusterCheckpoints(source, checkpointPrefix),
      readDestination(),
    ]);
    // The start chose the direction without this cluster, if it did not respond then.
    const sides = { source: atDestination, destination: atSource };
    const reversal = rehearsingId === undefined && findLatestFailback(sides, config.destEndpoints);
    if (reversal && isActive(reversal) && reversal.clusterId !== atDestination.clusterId) {
      const text =
        'a failback has made the source a standby of the cluster at --dest-endpoints, so nothing is copied to that cluster. Restart etcd-syncer, which then uses that direction';
      throw new SyncerError('PAIR_REVERSED', text);
    }
    const loop = findLoop(atSource.checkpoints, atDestination.clusterId);
    if (loop === undefined || isFailback(atSource, atDestination)) return undefined;
    throw pairReversedError(loop, atDestination.clusterId, checkpointPrefix);
  } catch (error) {
    const reason = toSyncerError(error);
    if (reason.code === 'PAIR_REVERSED') throw reason;
    logger.debug(
      { code: reason.code, reason: reason.message },
      'could not check for a replication loop',
    );
    return reason;
  }
}
