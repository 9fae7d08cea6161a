import type { ClusterView } from '../../transport/discovery.ts';
import { formatId, type PeerHttp, peerHeaders, peerUrl } from '../../transport/peer-http.ts';
import { PEER_VERSION } from '../../transport/post-message.ts';
import { hasPublished } from './attributes.ts';

/* Member lists have no version. But a member remembers the IDs that it has removed. */

type Peer = { readonly clusterId: bigint; readonly memberId: bigint };

/** Asks for a stream as `peer`. Without X-Raft-To, the member opens none. */
export function probeStream(http: PeerHttp, url: string, peer: Peer): ReturnType<PeerHttp['get']> {
  const path = `/raft/stream/message/${formatId(peer.memberId)}`;
  return http.get(peerUrl(url, path), peerHeaders({ ...peer, peerUrls: [] }, PEER_VERSION));
}

export async function hasRemoved(http: PeerHttp, url: string, peer: Peer): Promise<boolean> {
  return (await probeStream(http, url, peer)).status === 410;
}

/**
 * Drops the views that list a server which another view's member has removed. A member that does not
 * respond proves nothing.
 */
export async function withoutOutdated<View extends Pick<ClusterView, 'members'>>(
  views: readonly View[],
  isRemovedAt: (view: View, id: bigint) => Promise<boolean>,
): Promise<readonly View[]> {
  const lists = ({ members }: View, id: bigint): boolean => members.some(each => each.id === id);
  const servers = views.flatMap(({ members }) => members.filter(hasPublished));
  let current = views;
  for (const id of new Set(servers.map(server => server.id))) {
    const lacking = current.filter(view => !lists(view, id));
    if (lacking.length === 0 || lacking.length === current.length) continue;
    const answers = await Promise.allSettled(lacking.map(view => isRemovedAt(view, id)));
    if (answers.some(answer => answer.status === 'fulfilled' && answer.value)) current = lacking;
  }
  return current;
}
