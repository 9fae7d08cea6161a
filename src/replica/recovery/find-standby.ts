import { errorText } from '../../base/errors/errors.ts';
import type { Context } from '../../config/context.ts';
import type { Config } from '../../config/options.ts';
import { withStoredDirection } from '../records/direction.ts';
import { isListed } from '../records/known-clusters.ts';
import { NO_SWITCHOVER, switchoverFile } from '../records/switchover-record.ts';

/**
 * Returns a service's options with the current standby as the destination. Only the data directory
 * can tell which that is: a source that a switchover has claimed has virtual members too, and to
 * promote it could create a second primary.
 */
export async function towardsReplicaStandby({ config, logger }: Context): Promise<Config> {
  const { dataDir, standbyPeers, destEndpoints } = config;
  try {
    const { count, last } = (await switchoverFile(dataDir).read()) ?? NO_SWITCHOVER;
    if (last === undefined || count % 2 === 0) return config;
    const named = standbyPeers.length > 0 ? standbyPeers : destEndpoints;
    if (named.some(url => isListed(last.source.real, url))) return config;
    logger.warn(
      'the roles are reversed: the cluster that is configured as the source is the standby',
    );
    return { ...(await withStoredDirection(config)), dataDir };
  } catch (error) {
    // This promotion is the way out when the data directory is damaged.
    logger.warn({ reason: errorText(error) }, 'assuming that the roles are as configured');
    return config;
  }
}
