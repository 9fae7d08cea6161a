import type { Member } from '../../base/model/changes.ts';
import { isVirtual } from '../../base/model/virtual-members.ts';
import type { ClusterView } from '../../transport/discovery.ts';
import { hasPublished, withAttributes } from '../member-lists/attributes.ts';
import { isOwn } from '../member-lists/own-members.ts';
import { isListed, type KnownCluster, type ListName } from '../records/known-clusters.ts';

/* Decides which cluster a poll's member lists describe. cluster-observer.ts makes the requests. */

/** What was known about a cluster before its members were polled. */
export interface Expectation {
  /** Its current role, which differs from its side after a switchover. */
  readonly role: ListName;
  readonly known: Pick<KnownCluster, 'clusterId' | 'members'> | undefined;
  /**
   * The source's ID in the learner's identity file, or the standby's in the record of a rehearsal or
   * an undo. Unlike `known`, no poll can replace it.
   */
  readonly pinnedId: bigint | undefined;
}

export interface Poll {
  readonly asked: readonly string[];
  /** One for each URL that responded. */
  readonly views: readonly ClusterView[];
}

interface Update {
  readonly kind: 'update';
  readonly poll: Poll;
}

/** `ignore` keeps what is known. `search` polls `otherUrls`, for `decideAfterSearch`. */
export type PollDecision = Update | { readonly kind: 'ignore' | 'search' };
/** `locate` asks the cluster's client endpoints for its peer URLs. */
export type SearchDecision = Update | { readonly kind: 'ignore' | 'locate' };

export function expectedId({ pinnedId, known }: Expectation): bigint | undefined {
  return pinnedId ?? known?.clusterId;
}

/** @param poll of the URLs at which the cluster was last seen, or is configured */
export function decideAfterPoll(expectation: Expectation, poll: Poll): PollDecision {
  const { role, known, pinnedId } = expectation;
  const members = known?.members ?? [];
  const expected = onlyExpected(expectation, poll);
  if (expected.views.length > 0) {
    if (role === 'standby' && expected.views.every(view => isSplinter(view, members)))
      return { kind: 'ignore' };
    return { kind: 'update', poll: expected };
  }
  // One address that has passed to another cluster does not replace a cluster that is just down.
  const isReplaced = 2 * poll.views.length > Math.min(members.length, poll.asked.length);
  return isReplaced && pinnedId === undefined ? { kind: 'update', poll } : { kind: 'search' };
}

export function otherUrls({ asked }: Poll, candidates: readonly string[]): readonly string[] {
  return [...new Set(candidates)].filter(url => !asked.includes(url));
}

/** @param hasStandbyPeers whether --standby-peers is set, which rules out the client endpoints */
export function decideAfterSearch(
  expectation: Expectation,
  poll: Poll,
  search: Poll,
  hasStandbyPeers: boolean,
): SearchDecision {
  const moved = onlyExpected(expectation, search);
  if (moved.views.length > 0) return { kind: 'update', poll: moved };
  const mayLocate = expectation.role === 'standby' && poll.views.length === 0 && !hasStandbyPeers;
  return { kind: mayLocate ? 'locate' : 'ignore' };
}

/** True if a majority of a started standby responds, and none of them lists a virtual member. */
export function isDetached({ views, asked }: Poll, ownUrls: readonly string[]): boolean {
  const listed = views.flatMap(({ members }) => members);
  return (
    listed.some(hasPublished) &&
    2 * views.length > asked.length &&
    !listed.some(member => isVirtual(member) || isOwn(member, ownUrls))
  );
}

/**
 * Merges the member lists into one. Returns undefined unless they are all from the same cluster and
 * list a server.
 *
 * @param before supplies the names and client URLs that no list has
 */
export function identifyCluster(
  { views, asked }: Poll,
  before: readonly Member[],
): Pick<KnownCluster, 'clusterId' | 'members'> | undefined {
  const [clusterId, otherId] = new Set(views.map(view => view.clusterId));
  if (clusterId === undefined || otherId !== undefined) return undefined;
  // A lagging member has an old list, so a server is kept for as long as any member lists it.
  const listed = views.flatMap(view => serversOf(view, asked));
  const distinct = [...new Map(listed.map(member => [member.id, member])).values()];
  const members = withAttributes(distinct, [...listed, ...before]);
  return members.length === 0 ? undefined : { clusterId, members };
}

function onlyExpected(expectation: Expectation, { asked, views }: Poll): Poll {
  return { asked, views: views.filter(view => view.clusterId === expectedId(expectation)) };
}

/** A standby member that has lost its disk may run alone, with the list that the cluster grew from. */
function isSplinter({ members }: ClusterView, known: readonly Member[]): boolean {
  return !members.some(isVirtual) && 2 * members.length < known.length;
}

/**
 * Until a standby is seeded, its virtual members look like servers that have not started. A member
 * without a name may have a mistyped URL, which could lead to another cluster.
 */
function serversOf({ members }: ClusterView, asked: readonly string[]): readonly Member[] {
  const isServer = (member: Member): boolean =>
    (members.some(isVirtual) && member.name !== '') ||
    hasPublished(member) ||
    asked.some(url => isListed([member], url));
  return members.filter(member => !(member.isLearner || isVirtual(member)) && isServer(member));
}
