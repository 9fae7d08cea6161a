import type { Member } from '../../base/model/changes.ts';
import { pause } from '../../base/util/pause.ts';
import { knowsMember } from '../../learner/membership/former-learner.ts';
import { ownMember } from '../../learner/membership/source-members.ts';
import type { PeerHttp } from '../../transport/peer-http.ts';
import { hasPublished } from '../member-lists/attributes.ts';
import { fetchStandbyMembers } from '../member-lists/standby-cluster.ts';
import { CONFIRM_MS } from './standby-members.ts';

/*
 * A standby that was erased or restored can have the same cluster ID and members as a promoted one.
 * But a promoted cluster remembers the virtual members that it has removed.
 */

/** The standby as it was recorded. */
export interface KnownStandby {
  readonly clusterId: bigint;
  readonly peerUrls: readonly string[];
  /** One of its virtual members. */
  readonly virtualId: bigint;
}

/**
 * For each URL that responds, returns its member if that has never had the virtual member.
 *
 * @param mayHaveOthers true if that also counts for a member that lists other virtual members
 */
export async function findIndependentMembers(
  http: PeerHttp,
  { clusterId, peerUrls, virtualId }: KnownStandby,
  mayHaveOthers = false,
): Promise<readonly (Member | undefined)[]> {
  const findIndependent = async (url: string): Promise<Member | undefined> => {
    const view = await fetchStandbyMembers(http, url);
    const { members } = view;
    const advertised = peerUrls.filter(each => ownMember(members, [each]));
    const own = ownMember(members, [url]) ?? (await http.paths.memberAt(url, members));
    const mayListVirtual = members.length > advertised.length && !members.every(hasPublished);
    if (own === undefined || (mayListVirtual && !mayHaveOthers)) return undefined;
    if (view.clusterId !== clusterId) return own;
    const query = { clusterId, memberId: virtualId, laterMemberId: own.id };
    return (await knowsMember(http, url, query)) === false ? own : undefined;
  };
  const results = await Promise.allSettled(peerUrls.map(findIndependent));
  return results.flatMap(result => (result.status === 'fulfilled' ? [result.value] : []));
}

/** True if a majority proves it twice. A former source that has just started serves old lists. */
export async function isStandbyReplaced(
  http: PeerHttp,
  standby: KnownStandby,
  signal: AbortSignal,
): Promise<boolean> {
  const isProven = async (): Promise<boolean> => {
    // Another instance may have adopted the new cluster already.
    const found = await findIndependentMembers(http, standby, true);
    return !found.includes(undefined) && 2 * found.length > standby.peerUrls.length;
  };
  if (!(await isProven())) return false;
  await pause(CONFIRM_MS, signal);
  return await isProven();
}
