import { errorText } from '../../base/errors/errors.ts';
import type { Member } from '../../base/model/changes.ts';
import { isAddedVirtual } from '../../base/model/virtual-members.ts';
import type { Context } from '../../config/context.ts';
import type { Config } from '../../config/options.ts';
import { standbyAdvertiseUrls } from '../../config/own-urls.ts';
import { isWildcard } from '../../config/values.ts';
import type { PeerHttp } from '../../transport/peer-http.ts';
import { fetchInstance } from '../member-lists/instance-info.ts';
import { isOwn } from '../member-lists/own-members.ts';
import type { StandbyCluster } from '../member-lists/standby-cluster.ts';
import { surplusVirtualMembers } from '../core/member-change.ts';
import { inferAdvertiseUrls } from '../records/direction.ts';

/* Where a growing standby gets further virtual members, and which ones a shrinking one loses. */

const THIS_INSTANCE = '';

/** Returns the URLs at which the standby can reach this instance, whether it lists them or not. */
export function offeredUrls(config: Config, { virtual }: StandbyCluster): readonly string[] {
  const urls =
    config.ha || config.standbyAdvertisePeerUrls.length > 0
      ? standbyAdvertiseUrls(config)
      : inferAdvertiseUrls(config.standbyListenPeerUrls, virtual);
  return urls.filter(url => !isWildcard(url));
}

/** Each instance keeps its first one, as which it leads. One that does not respond keeps all. */
export async function findSurplus(
  context: Context,
  http: PeerHttp,
  cluster: StandbyCluster,
  signal: AbortSignal,
): Promise<readonly Member[]> {
  const { virtual } = cluster;
  const owners = await findOwners(context, http, cluster, signal);
  const removable = virtual.filter(
    (_, i) => owners[i] !== undefined && owners.indexOf(owners[i]) < i,
  );
  return surplusVirtualMembers(cluster, removable.toReversed(), isAddedVirtual);
}

/** Names the instance of each virtual member; undefined where none responds. */
export async function findOwners(
  { config, logger }: Context,
  http: PeerHttp,
  { clusterId, virtual }: StandbyCluster,
  signal: AbortSignal,
): Promise<readonly (string | undefined)[]> {
  const findOwner = async (member: Member): Promise<string | undefined> => {
    if (!config.ha || isOwn(member, standbyAdvertiseUrls(config))) return THIS_INSTANCE;
    try {
      return (await fetchInstance(http, await http.urlOf(member), clusterId, signal)).url;
    } catch (error) {
      logger.debug({ reason: errorText(error) }, 'no instance responds at a virtual member');
      return undefined;
    }
  };
  return await Promise.all(virtual.map(findOwner));
}
