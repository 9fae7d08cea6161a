import { existsSync } from 'node:fs';
import { errorText, SyncerError } from '../../base/errors/errors.ts';
import type { Side } from '../../base/model/side.ts';
import { orAborted } from '../../base/util/or-aborted.ts';
import { decideRoles, type PairReading, UNREAD } from '../../clusters/primary/roles.ts';
import type { Context } from '../../config/context.ts';
import type { Config } from '../../config/options.ts';
import { withStoredDirection } from '../records/direction.ts';
import { isListed } from '../records/known-clusters.ts';
import { switchoverFile } from '../records/switchover-record.ts';
import { asStandby, readReplicaCluster } from './read-pair.ts';

/** How long one cluster is waited for once the other has been read. Its site may be lost. */
const OTHER_CLUSTER_MS = 3_000;
const REVERSED =
  'the roles are reversed: the cluster that is configured as the source is the standby';

const SERVING =
  'the cluster that is configured as the destination is the primary, and is serving, so its standby is not promoted. If etcd-syncer is running, use `etcd-syncer switchover --to=source` on its host. To fail over anyway, stop the primary first';

type Purpose = 'promotion' | 'test';

/** Returns the options with the standby as the destination. */
export async function towardsReplicaStandby(context: Context, purpose: Purpose): Promise<Config> {
  const { config, logger } = context;
  const { dataDir, standbyPeers, destEndpoints } = config;
  const named = standbyPeers.length > 0 ? standbyPeers : destEndpoints;
  try {
    const record = await switchoverFile(dataDir).read();
    // A data directory also knows of an unfinished switchover, in which both clusters have virtual members.
    if (record !== undefined || existsSync(dataDir.identity.path)) {
      const { count = 0, last } = record ?? {};
      if (last === undefined || count % 2 === 0) return config;
      if (named.some(url => isListed(last.source.real, url))) return config;
      logger.warn(REVERSED);
      return { ...(await withStoredDirection(config)), dataDir };
    }
  } catch (error) {
    // This promotion is the way out when the data directory is damaged.
    logger.warn({ reason: errorText(error) }, 'asking the clusters for their roles');
  }
  const hasSource = config.sourcePeers.length + config.sourceEndpoints.length > 0;
  return hasSource && named.length > 0 ? await askClusters(context, purpose) : config;
}

async function askClusters(context: Context, purpose: Purpose): Promise<Config> {
  const enough = new AbortController();
  const read = async (side: Side): ReturnType<typeof readReplicaCluster> => {
    const reading = await orAborted(
      readReplicaCluster(context, side, enough.signal),
      enough.signal,
    ).catch(() => ({ ...UNREAD, config: asStandby(context.config, side) }));
    // The usual failover does not wait for a source that is down.
    if (side === 'destination' && reading.view.follows.length > 0) enough.abort();
    if (reading.view.clusterId !== undefined)
      setTimeout(() => enough.abort(), OTHER_CLUSTER_MS).unref();
    return reading;
  };
  const [source, destination] = await Promise.all([read('source'), read('destination')]);
  const choice = chooseSide({ source, destination }, purpose);
  // Without a learner, this command has promoted the destination, and may have steps left.
  if (choice === 'serving' && destination.hasLearner)
    throw new SyncerError('STANDBY_MEMBERS', SERVING);
  if (choice === 'serving') context.logger.warn(SERVING);
  if (choice !== 'source') return destination.config;
  if (purpose === 'promotion' && source.view.follows.length > 0) context.logger.warn(REVERSED);
  return source.config;
}

/**
 * A destination that leads itself may have just been promoted by this very command, during a switchover
 * that has left the source with virtual members. To promote that too would create a second primary. Pure.
 */
export function chooseSide(pair: PairReading, purpose: Purpose): Side | 'serving' {
  const roles = decideRoles(pair);
  if (roles.kind === 'unknown') return 'destination';
  // The command then finishes the latest promotion, or says that it has taken place.
  if (roles.kind === 'promoted') return roles.primary;
  const isServing = roles.standby === 'source' && pair.destination.view.term !== undefined;
  const mayBeFenced = roles.state === 'following';
  return isServing && mayBeFenced && purpose === 'promotion' ? 'serving' : roles.standby;
}
