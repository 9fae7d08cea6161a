import { errorText, SyncerError } from '../../base/errors/errors.ts';
import type { Member } from '../../base/model/changes.ts';
import { encodeMemberAttrSet } from '../../etcd/wire/member-attributes.ts';
import { requestId } from '../../sources/raft/request-id.ts';
import type { PeerHttp } from '../../transport/peer-http.ts';
import {
  fetchStandbyMembers,
  isSeeded,
  PROMOTING_SUFFIX,
  type StandbyCluster,
  virtualName,
} from './standby-cluster.ts';

/*
 * An instance that was not following has no record of a promotion. It must not continue to
 * replicate, or reseed the members. So under --ha, a promotion first renames the leading virtual
 * member, and waits until that is committed. Every member that has a later entry lists the new name.
 */

export function encodePromotionMark(
  { virtual: [{ id }] }: StandbyCluster,
  source: bigint,
): Uint8Array {
  const name = `${virtualName(source, 0)}${PROMOTING_SUFFIX}`;
  return encodeMemberAttrSet({ requestId: requestId(id), memberId: id, name, clientUrls: [] });
}

function hasPromotionMark(members: readonly Member[]): boolean {
  return members.some(({ name }) => name.endsWith(PROMOTING_SUFFIX));
}

/** True if the mark is listed, or so many virtual members are missing that a real one can lead. */
export function isBeingPromoted(cluster: StandbyCluster): boolean {
  const { real, virtual } = cluster;
  return hasPromotionMark(virtual) || (isSeeded(cluster) && virtual.length <= real.length);
}

export function promotedElsewhere(): SyncerError {
  const text =
    'another instance has started to promote the standby, and this one has no record of it: start that instance to finish the promotion';
  return new SyncerError('STANDBY_LED', text);
}

/**
 * Resolves once a majority of the members lists all virtual members, without the mark. Otherwise
 * throws STANDBY_LED or STANDBY_UNREACHABLE.
 */
export function requireNoPromotion(
  http: PeerHttp,
  { real, virtual }: StandbyCluster,
): Promise<void> {
  let unmarked = 0;
  let failed = 0;
  return new Promise((resolve, reject) => {
    const onMembers = ({ members }: { readonly members: readonly Member[] }): void => {
      const isComplete = virtual.every(({ id }) => members.some(member => member.id === id));
      if (!isComplete || hasPromotionMark(members)) reject(promotedElsewhere());
      else if (++unmarked > real.length / 2) resolve();
    };
    const onError = (error: unknown): void => {
      const text = `could not read the member list from a majority of the standby: ${errorText(error)}`;
      if (++failed >= real.length / 2) reject(new SyncerError('STANDBY_UNREACHABLE', text));
    };
    for (const member of real)
      http
        .urlOf(member)
        .then(url => fetchStandbyMembers(http, url))
        .then(onMembers, onError);
  });
}

/** Like `requireNoPromotion`, but returns false if a promotion is listed or cannot be ruled out. */
export function isUnmarked(http: PeerHttp, cluster: StandbyCluster): Promise<boolean> {
  return requireNoPromotion(http, cluster).then(
    () => true,
    () => false,
  );
}
