import type { Member } from '../../base/model/changes.ts';
import { isAddedVirtual, isVirtual } from '../../base/model/virtual-members.ts';
import { hasPublished } from '../member-lists/attributes.ts';
import { followedSources, unstartedSecond } from '../member-lists/standby-cluster.ts';

/* Tells a cluster's virtual members from its real ones, without a record of either. */

export interface Voters {
  readonly real: readonly Member[];
  /** See `unstartedSecond`. It is not among the `real` ones. */
  readonly unstarted?: Member | undefined;
  /**
   * An adoption adds the last one first, and a release removes it last. So they are in the order of
   * their IDs, after any that the cluster got when it grew, which a lagging member may not know.
   */
  readonly virtual: readonly Member[];
}

/**
 * Combines the lists of several members, some of which may lag.
 *
 * etcd 3.5 forgets the name that a member was added with when it restarts. A member without a name
 * may also be one that an operator has yet to start, so it counts as virtual only if its ID is next
 * to another's, as planned ones are, or if the started members lack a quorum.
 *
 * @param lists the most trusted one first, which decides on the real members
 * @param earlier the result of the command's previous attempt. A member that has been added since
 *   can cost the quorum too.
 */
export function votersIn(lists: readonly (readonly Member[])[], earlier?: Voters): Voters {
  const [voters = [], ...others] = lists.map(list => list.filter(({ isLearner }) => !isLearner));
  const all = [...voters, ...others.flat()];
  const named = all.filter(isVirtual);
  const lacksQuorum = 2 * voters.filter(hasPublished).length <= voters.length;
  const wasVirtual = (id: bigint): boolean => earlier?.virtual.some(each => each.id === id) ?? true;
  const hasLostName = ({ id }: Member): boolean =>
    all.every(other => other.id !== id || other.name === '') &&
    (all.some(other => other.id === id + 1n || other.id === id - 1n) ||
      (lacksQuorum && named.length === 0 && wasVirtual(id)));
  const virtual = new Map([...all.filter(hasLostName), ...named].map(each => [each.id, each]));
  const servers = voters.filter(({ id }) => !virtual.has(id));
  const unstarted = unstartedSecond([...servers, ...named]);
  const byId = [...virtual.values()].sort((a, b) => (a.id < b.id ? -1 : 1));
  return {
    real: servers.filter(({ id }) => id !== unstarted?.id),
    unstarted,
    virtual: [...byId.filter(isAddedVirtual), ...byId.filter(each => !isAddedVirtual(each))],
  };
}

/**
 * Adds the virtual members that an unfinished adoption had yet to add, so that a release rules out
 * their IDs (../core/adoption.ts). Nothing can listen at their URLs.
 */
export function withPlannedMembers({ real, virtual }: Voters): readonly Member[] {
  const [lowest] = virtual;
  if (lowest === undefined) return [];
  const length = Math.max(0, real.length + 1 - virtual.length);
  const missing = Array.from({ length }, (_, i) => ({
    ...lowest,
    id: lowest.id - BigInt(length - i),
    peerUrls: [`http://127.0.0.${i + 1}:0`],
  }));
  return [...missing, ...virtual];
}

/** Returns the cluster that the virtual members are named after; 0 if none has a name. */
export function sourceIn(members: readonly Member[]): bigint {
  const [hex = '0'] = followedSources(members.map(({ name }) => name));
  return BigInt(`0x${hex}`);
}

export function isMajority(count: number, { real }: Voters): boolean {
  return count > real.length / 2;
}

export function namesOf(members: readonly Member[]): string {
  return members.map(({ name, peerUrls }) => name || peerUrls.join()).join(', ');
}
