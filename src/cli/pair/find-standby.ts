import type { Context } from '../../config/context.ts';
import type { Config } from '../../config/options.ts';
import { towardsStandby } from '../../mirror/promote/standby-only/find-standby.ts';
import { towardsReplicaStandby } from '../../replica/recovery/find-standby.ts';
import { asStandby } from '../../replica/recovery/read-pair.ts';
import { inCurrentDirection } from './direction.ts';
import { overlap } from './find/choose.ts';

/**
 * Returns the options with the standby as the destination, also if the roles are reversed and the
 * data directory is lost.
 *
 * @param isNamed true if flags name the standby. After an interrupted switchover, it may be either cluster.
 */
export async function findStandby(context: Context, isNamed: boolean): Promise<Config> {
  if (context.config.mode === 'mirror')
    return await towardsStandby({ ...context, config: await inCurrentDirection(context) });
  if (!isNamed) return await towardsReplicaStandby(context, 'promotion');
  // Each cluster keeps its certificates, whichever flag names it.
  const { config } = context;
  const isSource = overlap(config.standbyPeers, config.sourcePeers);
  return isSource ? { ...asStandby(config, 'source'), standbyPeers: config.standbyPeers } : config;
}
