import { SyncerError } from '../../base/errors/errors.ts';
import type { Member } from '../../base/model/changes.ts';
import { isVirtual } from '../../base/model/virtual-members.ts';
import { hasUrl } from '../../learner/membership/source-members.ts';
import { hasPublished } from './attributes.ts';
import type { StandbyCluster } from './standby-cluster.ts';

/* Under --ha, each instance owns the virtual members at its --standby-advertise-peer-urls. */

export function isOwn({ peerUrls }: Member, ownUrls: readonly string[]): boolean {
  return peerUrls.some(url => hasUrl(ownUrls, url));
}

/**
 * Returns the servers of this instance's standby if all have started without data, and otherwise
 * none. They cannot publish their client URLs until they are seeded.
 *
 * @param isAlone false under --ha, where only names identify the other instances' virtual members
 */
export function unseededServers(
  members: readonly Member[],
  ownUrls: readonly string[],
  isAlone: boolean,
): readonly Member[] {
  const own = members.filter(member => isOwn(member, ownUrls));
  if (members.some(hasPublished) || !own.some(member => isAlone || isVirtual(member))) return [];
  return members.filter(member => !(own.includes(member) || isVirtual(member)));
}

/** Returns the member that an instance leads as. Throws STANDBY_MEMBERS if it has none. */
export function firstOwnMember({ virtual }: StandbyCluster, ownUrls: readonly string[]): Member {
  const own = virtual.find(member => isOwn(member, ownUrls));
  if (own !== undefined) return own;
  const listed = virtual.flatMap(({ peerUrls }) => peerUrls).join(', ');
  const text = `none of the standby's virtual members (${listed}) is at this instance's URLs (${ownUrls.join(', ')}): check --standby-advertise-peer-urls`;
  throw new SyncerError('STANDBY_MEMBERS', text);
}

/** Returns the same membership with `leader` as the first virtual member, which leads. */
export function ledBy(cluster: StandbyCluster, leader: Member): StandbyCluster {
  // The listed member may have gained a peer URL.
  const listed = cluster.virtual.find(({ id }) => id === leader.id) ?? leader;
  return { ...cluster, virtual: [listed, ...cluster.virtual.filter(each => each !== listed)] };
}

/** Returns the virtual members at which other instances may listen. */
export function otherMembers({ virtual }: StandbyCluster, ownUrls: readonly string[]): Member[] {
  return virtual.filter(member => !isOwn(member, ownUrls));
}
