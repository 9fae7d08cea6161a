import { SyncerError } from '../../base/errors/errors.ts';
import type { Member } from '../../base/model/changes.ts';
import { LOOPBACK } from '../../base/util/loopback.ts';
import type { ClusterView } from '../../transport/discovery.ts';

/** Matches the host of a URL, including an IPv6 address in brackets. */
const HOST = /\/\/(\[[^\]]*\]|[^:/]+)/;

interface Sides {
  /** The source, as its client API lists it. */
  readonly listed: ClusterView;
  /** The source, as listed by each server that answers at its peer URLs; at least one view. */
  readonly views: readonly ClusterView[];
  /** The client URLs at which that API was asked. */
  readonly endpoints: readonly string[];
  /** Peer URLs from --source-peers; empty = the URLs that the members advertise are used. */
  readonly sourcePeers: readonly string[];
}

/**
 * Returns an error when the source's peer URLs lead to another server than its client URLs; undefined = no sign of it.
 *
 * A member that was started with etcd's defaults names http://localhost:2380, which on the standby's host is the standby.
 * Both clusters then have the same cluster ID and member ID, since IDs are derived from the URL: only the members' names
 * and client URLs tell them apart. Where those are equal too, loopback peer URLs beside client URLs that are not loopback
 * are evidence enough, unless the peer URLs were given to us on purpose, as for a tunnel. Pure.
 */
export function elsewhere(sides: Sides): SyncerError | undefined {
  const { listed, views, endpoints, sourcePeers } = sides;
  const isToldByAddress = sourcePeers.length === 0 && !endpoints.some(isLoopback);
  const wrong = impostor(listed, views) ?? (isToldByAddress ? onLoopback(listed) : undefined);
  if (wrong === undefined) return undefined;
  const id = wrong.id.toString(16);
  const urls = (sourcePeers.length > 0 ? sourcePeers : wrong.peerUrls).join(', ');
  const reachable = wrong.peerUrls.map(url => url.replace(HOST, '//HOST')).join(',');
  const command = `etcdctl member update ${id} --peer-urls=${reachable} --endpoints=${endpoints.join(',')}`;
  const text = `${urls}, said to be the peer URL of member ${id} of the source, leads from this host to another server, as an address such as localhost does. Have the member listen where it is reached from everywhere, and run: ${command}; or name with --source-peers what leads there from here`;
  return new SyncerError('PEER_ELSEWHERE', text, { command });
}

/** The member in whose place another server answers; undefined unless every view shows such a member. */
function impostor(listed: ClusterView, views: readonly ClusterView[]): Member | undefined {
  const found = views.map(view => contradicted(listed, view));
  return found.includes(undefined) ? undefined : found[0];
}

/** The first voter, if all voters advertise only loopback addresses, which mean a different host everywhere. */
function onLoopback({ members }: ClusterView): Member | undefined {
  const voters = members.filter(({ isLearner }) => !isLearner);
  return voters.every(({ peerUrls }) => peerUrls.every(isLoopback)) ? voters[0] : undefined;
}

/** The member whose name or client URLs differ in `view`. Attributes that are not published yet do not count. */
function contradicted(listed: ClusterView, view: ClusterView): Member | undefined {
  return listed.members.find(member => {
    const other = view.members.find(({ id }) => id === member.id);
    return other !== undefined && !isSameServer(member, other);
  });
}

function isSameServer(a: Member, b: Member): boolean {
  const isNameOther = a.name !== '' && b.name !== '' && a.name !== b.name;
  const areUrlsOther =
    a.clientUrls.length > 0 &&
    b.clientUrls.length > 0 &&
    !a.clientUrls.some(url => b.clientUrls.includes(url));
  return !isNameOther && !areUrlsOther;
}

function isLoopback(url: string): boolean {
  const whole = url.includes('://') ? url : `http://${url}`;
  return URL.canParse(whole) && LOOPBACK.test(new URL(whole).hostname);
}
