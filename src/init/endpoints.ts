import { SyncerError } from '../base/errors/errors.ts';
import type { Member } from '../base/model/changes.ts';
import { LOOPBACK } from '../base/util/loopback.ts';
import { hostsOf } from '../config/hosts.ts';
import type { OptionPrefix } from '../config/load.ts';
import { isWildcard } from '../config/values.ts';
import { urlOf } from '../etcd/client/endpoint-url.ts';
import { hasUrl } from '../learner/membership/source-members.ts';

/* Decides which client URLs the configuration lists for a cluster. It does no I/O. */

export const MEMBERS_ADDED = 'Its other members were added, in case one is down.';

export interface Reach {
  /** The voting etcd servers. */
  readonly members: readonly (Pick<Member, 'peerUrls' | 'clientUrls'> & {
    readonly name?: string;
  })[];
  /** Those of `urlsBehind` at which the cluster has answered. */
  readonly answering?: readonly string[];
}

/** Stands for an ensemble, or for the standby that an archive does not have. */
export const NO_MEMBERS: Reach = { members: [] };

/**
 * The address that clients use moves to the standby at a failover. etcd-syncer could then neither
 * watch the old source nor fail back, so the source is named by its members where that works.
 */
export function chooseEndpoints(
  side: OptionPrefix,
  named: readonly string[],
  cluster: Reach,
  other: Reach,
): { readonly endpoints: readonly string[]; readonly note?: string } {
  const { answering = [] } = cluster;
  const shared = sharedUrls([...cluster.members, ...other.members]);
  const members = cluster.members.map(({ clientUrls }) => ({
    clientUrls: clientUrls.filter(url => !shared.includes(url)),
  }));
  const moving = shared.filter(url => hasUrl(named, url));
  if (moving.length > 0) {
    const note = `Warning: several members advertise ${moving.join()}. If that is a gateway or a load balancer, name the members' own addresses instead, or a failback will not work.`;
    return { endpoints: named, note };
  }
  const unnamed = members.filter(member => !isNamed(member, named));
  const usable = unnamed.map(({ clientUrls }) =>
    clientUrls.filter(url => isUsableBeside(named, url)),
  );
  const others = usable.flatMap(urls => urls.find(url => answering.includes(url)) ?? urls[0] ?? []);
  if (unnamed.length < members.length) {
    return { endpoints: [...named, ...others], ...(others.length > 0 && { note: MEMBERS_ADDED }) };
  }
  if (side === 'dest') return { endpoints: named };
  if (others.filter(url => answering.includes(url)).length > members.length / 2) {
    const note = `Its members' own URLs replace ${named.join()}, which may lead to the standby after a failover.`;
    return { endpoints: others, note };
  }
  const note = `Warning: no member advertises ${named.join()}. If you will switch that address to the standby, name one that stays with this cluster, or a failback will not work.`;
  return { endpoints: named, note };
}

/** etcd 3.5 also answers gRPC at its peer port, so a successful request does not rule one out. */
export function refusePeerUrls(
  side: OptionPrefix,
  named: readonly string[],
  { members }: Reach,
): void {
  for (const url of named.map(urlOf)) {
    const member = members.find(({ peerUrls }) => hasUrl(peerUrls, url));
    if (member === undefined || isNamed(member, [url])) continue;
    const advice =
      member.clientUrls.length > 0 ? `: that member advertises ${member.clientUrls.join()}` : '';
    const text = `${url} is a peer URL, but --${side}-endpoints takes client URLs${advice}`;
    throw new SyncerError('CONFIG_INVALID', text);
  }
}

/** Members advertise a gateway's address to keep clients that discover them from bypassing it. */
function sharedUrls(members: Reach['members']): string[] {
  const urls = members.flatMap(({ clientUrls }) => [...new Set(clientUrls)]);
  return [...new Set(urls.filter((url, i) => urls.indexOf(url) < i))];
}

/** Returns the members' URLs that could replace the named ones; none if a member is named already. */
export function urlsBehind(named: readonly string[], { members }: Reach): string[] {
  if (members.some(member => isNamed(member, named))) return [];
  return members.flatMap(({ clientUrls }) => clientUrls).filter(url => isUsableBeside(named, url));
}

/** True if every named URL is a member's own, and not one that they share, such as a gateway's. */
export function isNamedMember({ members }: Reach, named: readonly string[]): boolean {
  const shared = sharedUrls(members);
  return named
    .map(urlOf)
    .every(url => !hasUrl(shared, url) && members.some(each => isNamed(each, [url])));
}

function isNamed({ clientUrls }: Pick<Member, 'clientUrls'>, named: readonly string[]): boolean {
  return clientUrls.some(url => hasUrl(named, url));
}

function isUsableBeside(named: readonly string[], url: string): boolean {
  if (!URL.canParse(url) || isWildcard(url)) return false;
  const hasSameScheme = named.every(each => isSecure(each) === isSecure(url));
  return hasSameScheme && (!isLoopback(url) || named.every(isLoopback));
}

export function isSecure(url: string): boolean {
  return urlOf(url).startsWith('https:');
}

export function isLoopback(url: string): boolean {
  return hostsOf([url]).some(host => LOOPBACK.test(host));
}
