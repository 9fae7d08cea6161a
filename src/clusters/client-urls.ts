import type { Member } from '../base/model/changes.ts';
import { hostsOf } from '../config/hosts.ts';

type Listed = Pick<Member, 'id' | 'peerUrls' | 'clientUrls'>;

export interface ClientUrls {
  /** Those that only this member advertises. */
  readonly own: readonly string[];
  /** The likeliest first. */
  readonly fallbacks: readonly string[];
}

/**
 * Returns where to look for a member's client port. A URL that others advertise too comes last: at a
 * gateway, each connection may reach another member, or the other cluster.
 */
export function clientUrlsOf(
  id: bigint,
  members: readonly Listed[],
  endpoints: readonly string[],
): ClientUrls {
  const { clientUrls = [], peerUrls = [] } = members.find(member => member.id === id) ?? {};
  const isShared = (url: string): boolean =>
    members.some(member => member.id !== id && member.clientUrls.includes(url));
  const near = endpoints.filter(url => isAtHostOf(peerUrls, url));
  // A member that is merely slow must not cause probes of all the others.
  const isOfAnother = (url: string): boolean =>
    near.length > 0 && members.some(member => isAtHostOf(member.peerUrls, url));
  const fallbacks = [
    ...near,
    ...endpoints.filter(url => !isOfAnother(url)),
    ...clientUrls.filter(isShared),
  ];
  return { own: clientUrls.filter(url => !isShared(url)), fallbacks };
}

function isAtHostOf(peerUrls: readonly string[], url: string): boolean {
  return hostsOf([url]).some(host => hostsOf(peerUrls).includes(host));
}
