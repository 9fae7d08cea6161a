import type { Member } from '../base/model/changes.ts';

interface PeerView {
  /** The peer URL that answered. */
  readonly url: string;
  readonly clusterId: bigint;
  readonly members: readonly Pick<Member, 'peerUrls'>[];
}

/**
 * Drops the answers of an unrelated cluster that has taken a member's address. The right cluster
 * still lists that address, while the other knows none of the rest. Without such evidence, or an
 * answer from the known cluster, all answers stay, and the caller refuses a mixed result.
 */
export function withoutForeign<V extends PeerView>(views: readonly V[], knownId?: bigint): V[] {
  const known = views.filter(({ clusterId }) => clusterId === knownId);
  if (known.length > 0) return known;
  const lists = ({ members }: V, { url }: V): boolean =>
    members.some(({ peerUrls }) => peerUrls.includes(url));
  const isForeign = (view: V): boolean =>
    views.some(own => own.clusterId !== view.clusterId && lists(own, view) && !lists(view, own));
  return views.filter(view => !isForeign(view));
}
