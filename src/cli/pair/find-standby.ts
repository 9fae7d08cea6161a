import type { Context } from '../../config/context.ts';
import type { Config } from '../../config/options.ts';
import { towardsStandby } from '../../mirror/promote/standby-only/find-standby.ts';
import { towardsReplicaStandby } from '../../replica/recovery/find-standby.ts';
import { inCurrentDirection } from './direction.ts';

/**
 * Returns the options with the standby as the destination, also if the roles are reversed and the
 * data directory is lost.
 *
 * @param isNamed true if flags name the standby. After an interrupted switchover, it may be either cluster.
 */
export async function findStandby(context: Context, isNamed: boolean): Promise<Config> {
  if (context.config.mode === 'mirror')
    return await towardsStandby({ ...context, config: await inCurrentDirection(context) });
  return isNamed ? context.config : await towardsReplicaStandby(context);
}
