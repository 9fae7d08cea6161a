import { errorText, type SyncerError, toSyncerError } from '../../base/errors/errors.ts';
import type { Side } from '../../base/model/side.ts';
import { clusterIdsIn, storedIdOf } from '../../clusters/choose-cluster.ts';
import type { Context } from '../../config/context.ts';
import type { Config } from '../../config/options.ts';
import { overlap } from '../../etcd/client/endpoint-url.ts';
import type { StoredClusterIds } from '../../storage/data-dir/cluster-ids.ts';
import { addressesOf } from './describe.ts';

/* Compares the clusters that a configuration names with those of a service or a data directory. */

const IDENTIFY_TIMEOUT_MS = 3_000;

/** Lists both clusters together, because a switchover or a failback swaps their roles. */
export interface KnownPair {
  /** In hexadecimal. */
  readonly clusterIds: readonly string[];
  readonly addresses: readonly string[];
}

export type Match = 'same' | 'different' | 'unknown';

interface StoredIds {
  readonly stored: StoredClusterIds;
  /** Set if the data directory may have recorded clusters that `stored` lacks. */
  readonly failure?: SyncerError;
}

export async function readStoredIds({ dataDir }: Config): Promise<StoredIds> {
  try {
    return { stored: (await dataDir.clusterIds.read()) ?? {} };
  } catch (error) {
    return { stored: {}, failure: toSyncerError(error) };
  }
}

/**
 * Says whether the cluster on one side of the configuration is in `pair`. A cluster may have several
 * addresses, so one at an unfamiliar address is asked for its ID.
 *
 * @param stored the IDs that the configuration's own data directory has recorded
 */
export async function matchCluster(
  context: Context,
  side: Side,
  pair: KnownPair,
  stored: StoredClusterIds = {},
): Promise<Match> {
  const addresses = addressesOf(context.config)[side];
  const isInPair = (id: bigint): boolean => pair.clusterIds.includes(id.toString(16));
  const storedId = storedIdOf(addresses, stored);
  if (storedId !== undefined && isInPair(storedId)) return 'same';
  if (overlap(addresses, pair.addresses)) return 'same';
  const ids = await fetchClusterIds(context, side);
  if (ids.some(isInPair)) return 'same';
  return ids.length > 0 && pair.clusterIds.length > 0 ? 'different' : 'unknown';
}

/** Returns the sides whose clusters can be asked for their IDs. */
export function etcdSidesOf({ config }: Context): Side[] {
  const sides: Side[] = [];
  if (config.source !== 'zookeeper' && config.sourceEndpoints.length > 0) sides.push('source');
  if (config.destEndpoints.length > 0) sides.push('destination');
  return sides;
}

/** Returns none after a failure. */
async function fetchClusterIds(context: Context, side: Side): Promise<readonly bigint[]> {
  if (!etcdSidesOf(context).includes(side)) return [];
  // Most commands never get here, and the etcd client is slow to load.
  const { destinationCluster, sourceCluster } = await import('../../clusters/cluster.ts');
  const cluster = side === 'source' ? sourceCluster(context) : destinationCluster(context);
  try {
    return clusterIdsIn(await cluster.survey(AbortSignal.timeout(IDENTIFY_TIMEOUT_MS)));
  } catch (error) {
    context.logger.debug({ side, reason: errorText(error) }, "could not read a cluster's ID");
    return [];
  }
}
