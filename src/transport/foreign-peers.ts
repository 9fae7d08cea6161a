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
  const isForeign = (view: V): boolean =>
    views.some(
      own => own.clusterId !== view.clusterId && lists(own, view.url) && !lists(view, own.url),
    );
  return views.filter(view => !isForeign(view));
}

/** True if only another cluster answers, which accounts for too few URLs to have replaced the known one. */
export function mayBeElsewhere(
  knownId: bigint,
  views: readonly PeerView[],
  urls: readonly string[],
): boolean {
  const taken = urls.filter(url => views.some(view => view.url === url || lists(view, url)));
  return views.every(({ clusterId }) => clusterId !== knownId) && 2 * taken.length <= urls.length;
}

function lists({ members }: PeerView, url: string): boolean {
  return members.some(({ peerUrls }) => peerUrls.includes(url));
}
