import { SyncerError } from '../../base/errors/errors.ts';
import type { Member } from '../../base/model/changes.ts';
import { hasUrl } from '../../sources/raft/source-members.ts';
import type { StandbyCluster } from './standby-cluster.ts';

/* Under --ha, each instance owns the virtual members at its --standby-advertise-peer-urls. */

export function isOwn({ peerUrls }: Member, ownUrls: readonly string[]): boolean {
  return peerUrls.some(url => hasUrl(ownUrls, url));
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
  return { ...cluster, virtual: [leader, ...cluster.virtual.filter(({ id }) => id !== leader.id)] };
}

/** Returns the virtual members at which other instances may listen. */
export function otherMembers({ virtual }: StandbyCluster, ownUrls: readonly string[]): Member[] {
  return virtual.filter(member => !isOwn(member, ownUrls));
}
