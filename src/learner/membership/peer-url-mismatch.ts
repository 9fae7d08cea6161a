import { SyncerError } from '../../base/errors/errors.ts';
import type { Member } from '../../base/model/changes.ts';
import { LOOPBACK } from '../../base/util/loopback.ts';
import type { ClusterView } from '../../transport/discovery.ts';

/** Matches the host of a URL, including an IPv6 address in brackets. */
const HOST = /\/\/(\[[^\]]*\]|[^:/]+)/;

interface SourceViews {
  /** The member list returned by the source's client API. */
  readonly listed: ClusterView;
  /** The member list of each server that answered at the source's peer URLs. Never empty. */
  readonly views: readonly ClusterView[];
  /** The client URLs that `listed` was read from. */
  readonly endpoints: readonly string[];
  /** Peer URLs from --source-peers. If empty, the members' advertised URLs are used. */
  readonly sourcePeers: readonly string[];
}

/**
 * Returns PEER_ELSEWHERE if the source's peer URLs lead to a different server than its client URLs,
 * and undefined if there is no sign of that. Performs no I/O.
 *
 * A source member started with etcd's defaults advertises http://localhost:2380. If etcd-syncer
 * runs on a destination host, that URL leads to the destination. IDs are derived from the URL, so
 * both clusters have the same cluster ID and member ID, and only member names and client URLs
 * distinguish them. If those match too, loopback peer URLs combined with non-loopback client URLs
 * are enough evidence, unless the operator set --source-peers explicitly, for example for a tunnel.
 */
export function detectPeerUrlMismatch(sourceViews: SourceViews): SyncerError | undefined {
  const { listed, views, endpoints, sourcePeers } = sourceViews;
  const isLoopbackSuspect = sourcePeers.length === 0 && !endpoints.some(isLoopback);
  const misrouted =
    findMisroutedMember(listed, views) ??
    (isLoopbackSuspect ? findLoopbackVoter(listed) : undefined);
  if (misrouted === undefined) return undefined;
  const id = misrouted.id.toString(16);
  const urls = (sourcePeers.length > 0 ? sourcePeers : misrouted.peerUrls).join(', ');
  const reachable = misrouted.peerUrls.map(url => url.replace(HOST, '//HOST')).join(',');
  const command = `etcdctl member update ${id} --peer-urls=${reachable} --endpoints=${endpoints.join(',')}`;
  const text = `peer URL ${urls} of the primary's member ${id} leads to a different server from this host, as a localhost address would. Make the member listen on an address that all hosts can reach and run: ${command}; or set --source-peers to addresses that reach the primary from here`;
  return new SyncerError('PEER_ELSEWHERE', text, { command });
}

/**
 * Returns a member whose peer URL is answered by a different server, provided that every view shows
 * such a member.
 */
function findMisroutedMember(
  listed: ClusterView,
  views: readonly ClusterView[],
): Member | undefined {
  const found = views.map(view => findDifferingMember(listed, view));
  return found.includes(undefined) ? undefined : found[0];
}

/**
 * Returns the first voter if all voters advertise only loopback addresses, which point to a
 * different machine on every host.
 */
function findLoopbackVoter({ members }: ClusterView): Member | undefined {
  const voters = members.filter(({ isLearner }) => !isLearner);
  return voters.every(({ peerUrls }) => peerUrls.every(isLoopback)) ? voters[0] : undefined;
}

/**
 * Returns the member whose name or client URLs differ in `view`. Attributes that are not published
 * yet are ignored.
 */
function findDifferingMember(listed: ClusterView, view: ClusterView): Member | undefined {
  return listed.members.find(member => {
    const other = view.members.find(({ id }) => id === member.id);
    return other !== undefined && !isSameServer(member, other);
  });
}

function isSameServer(a: Member, b: Member): boolean {
  const namesDiffer = a.name !== '' && b.name !== '' && a.name !== b.name;
  const urlsDiffer =
    a.clientUrls.length > 0 &&
    b.clientUrls.length > 0 &&
    !a.clientUrls.some(url => b.clientUrls.includes(url));
  return !namesDiffer && !urlsDiffer;
}

function isLoopback(url: string): boolean {
  const absoluteUrl = url.includes('://') ? url : `http://${url}`;
  return URL.canParse(absoluteUrl) && LOOPBACK.test(new URL(absoluteUrl).hostname);
}
