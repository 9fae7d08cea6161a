import { randomBytes } from 'node:crypto';
import { errorText, SyncerError } from '../../base/errors/errors.ts';
import type { Member } from '../../base/model/changes.ts';
import { VIRTUAL_NAME_PREFIX } from '../../base/model/changes.ts';
import {
  ADDED_ID_BITS,
  ADDED_ID_PREFIX,
  isAddedVirtual,
  isVirtual,
  VIRTUAL_NAME,
} from '../../base/model/virtual-members.ts';
import { mostSettled } from '../../base/util/most-settled.ts';
import { type ClusterView, fetchMembers, STRAGGLER_MS } from '../../transport/discovery.ts';
import { withoutForeign } from '../../transport/foreign-peers.ts';
import type { PeerHttp } from '../../transport/peer-http.ts';
import { hasPublished } from './attributes.ts';
import { hasRemoved, withoutOutdated } from './removals.ts';

/** See cluster/promotion-mark.ts. */
export const PROMOTING_SUFFIX = '-promoting';

/**
 * The membership of a standby: its real etcd members, and the virtual members that etcd-syncer
 * impersonates. The virtual members form the majority, so no real member can be elected.
 */
export interface StandbyCluster {
  readonly clusterId: bigint;
  /** The etcd servers among which etcd-syncer needs a majority. */
  readonly real: readonly Member[];
  /** The other etcd servers: learners, and an `unstartedSecond`. They only receive the log. */
  readonly nonVoters?: readonly Member[];
  /** The first virtual member acts as the leader. */
  readonly virtual: readonly [Member, ...Member[]];
}

/** Returns every etcd server of the standby. */
export function serversOf({ real, nonVoters = [] }: StandbyCluster): readonly Member[] {
  return [...real, ...nonVoters];
}

export function membersOf(cluster: StandbyCluster): readonly Member[] {
  return [...serversOf(cluster), ...cluster.virtual];
}

/**
 * Returns the member that was added to a standby of one, until it has published its name. Counting it
 * would stop the standby, for good if its URL was mistyped. Not counting it is safe, because every
 * majority of two includes the first member too.
 */
export function unstartedSecond(members: readonly Member[]): Member | undefined {
  const voters = members.filter(member => !(member.isLearner || isVirtual(member)));
  const isPair = voters.length === 2 && voters.some(hasPublished) && members.some(isVirtual);
  return isPair ? voters.find(member => member.name === '' && !hasPublished(member)) : undefined;
}

/** A promoted cluster would have no quorum with it. */
export function describeUnstarted({ id, peerUrls }: Member): string {
  return `standby member ${id.toString(16)} at ${peerUrls} has not finished starting, so a promotion removes it`;
}

/** Returns the `unstartedSecond` of the list that a membership was made from. */
export function unstartedIn({ nonVoters }: StandbyCluster): Member | undefined {
  return nonVoters?.find(({ isLearner }) => !isLearner);
}

/**
 * Fetches the standby's member list from its real members, and validates it.
 *
 * Throws STANDBY_UNREACHABLE if no member responds. See `classifyMembers` for the other errors.
 *
 * @param peers the peer URLs of the real members (--standby-peers)
 * @param hasEndedReplication true if a promotion has passed the point of no return, so the standby may have
 *   its own leader already
 * @param knownId the standby's cluster ID, if another process may have promoted it unnoticed
 */
export async function discoverStandby(
  http: PeerHttp,
  peers: readonly string[],
  source: bigint | undefined,
  hasEndedReplication = false,
  knownId?: bigint,
): Promise<StandbyCluster> {
  const results = await mostSettled(
    peers.map(async url => ({ url, ...(await fetchStandbyMembers(http, url)) })),
    STRAGGLER_MS,
  );
  const answers = results.flatMap(result => (result.status === 'fulfilled' ? [result.value] : []));
  const views = withoutForeign(answers, knownId);
  const current = await withoutOutdated(views, ({ url, clusterId }, memberId) =>
    hasRemoved(http, url, { clusterId, memberId }),
  );
  const [view] = byAgreement(current);
  if (view === undefined) {
    const reasons = results.map(result => ('reason' in result ? errorText(result.reason) : ''));
    throw new SyncerError(
      'STANDBY_UNREACHABLE',
      `no standby member is reachable: ${reasons.join('; ')}`,
    );
  }
  if (views.some(({ clusterId }) => clusterId !== view.clusterId)) {
    throw membershipError('--standby-peers lists members of different clusters');
  }
  // A member that was down may lack a promotion's mark.
  const [latest = view] = views
    .filter(({ members }) => hasSameMembers(members, view.members))
    .sort((a, b) => countMarks(b) - countMarks(a));
  const advertised = latest.members.some(isVirtual)
    ? peers
    : await asAdvertised(http, peers, latest);
  return classifyMembers(
    latest,
    advertised,
    source,
    hasEndedReplication || view.clusterId === knownId,
  );
}

/** Replaces each URL that no member advertises by those of the member that it reaches. */
async function asAdvertised(
  http: PeerHttp,
  urls: readonly string[],
  { members }: ClusterView,
): Promise<string[]> {
  const resolve = async (url: string): Promise<readonly string[]> =>
    members.some(({ peerUrls }) => peerUrls.includes(url))
      ? [url]
      : ((await http.paths.memberAt(url, members))?.peerUrls ?? [url]);
  return (await Promise.all(urls.map(resolve))).flat();
}

function countMarks({ members }: ClusterView): number {
  return members.filter(({ name }) => name.endsWith(PROMOTING_SUFFIX)).length;
}

/**
 * Fetches one member's list, without etcd-syncer's own learner. A cluster has both that learner and
 * virtual members for a moment during a switchover.
 */
export async function fetchStandbyMembers(http: PeerHttp, url: string): Promise<ClusterView> {
  const { clusterId, members } = await fetchMembers(http, url);
  return { clusterId, members: members.filter(member => !isOwnLearner(member)) };
}

/** An etcd server publishes its name together with client URLs. Until then, only the URL tells. */
export function isOwnLearner(member: Member): boolean {
  return member.isLearner && member.name !== '' && !hasPublished(member);
}

export function newAddedVirtual(source: bigint, url: string): Member {
  const id = (ADDED_ID_PREFIX << ADDED_ID_BITS) | BigInt(randomBytes(3).readUIntBE(0, 3));
  return { id, name: addedName(source, id), peerUrls: [url], clientUrls: [], isLearner: false };
}

/** A position could repeat a name, because members that were seeded earlier list other positions. */
function addedName(source: bigint, id: bigint): string {
  return virtualName(source, Number(id % (1n << ADDED_ID_BITS)));
}

export function virtualName(source: bigint, position: number): string {
  return `${VIRTUAL_NAME_PREFIX}${source.toString(16)}-${position}`;
}

/**
 * Splits a member list into real and virtual members, and validates it.
 *
 * Throws STANDBY_MEMBERS if the membership is unusable, STANDBY_OTHER_SOURCE if the standby was
 * seeded from another cluster, and STANDBY_REMOVED if a promotion has removed the virtual members.
 */
export function classifyMembers(
  { clusterId, members }: ClusterView,
  peers: readonly string[],
  source: bigint | undefined,
  hasEndedReplication = false,
): StandbyCluster {
  // Once the standby is seeded, identify the virtual members by name: real members may have been
  // replaced since.
  const hasVirtualNames = members.some(isVirtual);
  const isReal = (member: Member): boolean =>
    hasVirtualNames ? !isVirtual(member) : member.peerUrls.some(url => peers.includes(url));
  const unstarted = unstartedSecond(members);
  const nonVoters = members.filter(member => member.isLearner || member === unstarted);
  const voters = members.filter(member => !nonVoters.includes(member));
  const real = voters.filter(isReal);
  const [leader, ...others] = voters.filter(member => !isReal(member));
  const missing = hasVirtualNames
    ? undefined
    : peers.find(url => !members.some(({ peerUrls }) => peerUrls.includes(url)));
  if (missing !== undefined)
    throw membershipError(`no member has the peer URL ${missing} from --standby-peers`);
  // A promoted cluster may have grown beyond `peers`.
  if (hasEndedReplication && voters.every(member => isReal(member) || hasPublished(member))) {
    throw new SyncerError(
      'STANDBY_REMOVED',
      'the standby has been promoted and has its own leader',
    );
  }
  if (leader === undefined)
    throw membershipError(
      'it has no virtual members for etcd-syncer in its --initial-cluster, or it is or was the primary, and the options are swapped. To adopt a new cluster, use --dest-endpoints instead of --standby-peers',
    );
  const virtual = [leader, ...others] as const;
  const started = virtual.find(({ clientUrls }) => clientUrls.length > 0);
  if (started !== undefined) {
    throw membershipError(`${started.name} is a real member, but is missing from --standby-peers`);
  }
  if (!hasVirtualNames && nonVoters.some(({ name }) => name !== ''))
    throw membershipError('one of its members is a learner');
  const [other] = followedSources(virtual.map(({ name }) => name));
  if (other !== undefined && source !== undefined && other !== source.toString(16)) {
    const text = `the standby holds the data of cluster ${other}, but the source is cluster ${source.toString(16)}. ${adviseFollowing(clusterId, true)}`;
    throw new SyncerError('STANDBY_OTHER_SOURCE', text);
  }
  return { clusterId, real, ...(nonVoters.length > 0 && { nonVoters }), virtual };
}

/** @param hasNewId true if the primary has another cluster ID than the standby's data */
export function adviseFollowing(standby: bigint, hasNewId: boolean): string {
  const command = `etcd-syncer adopt --overwrite=${standby.toString(16)}${hasNewId ? ' --force' : ''}`;
  return `Only to replace the standby's data with the primary's, run \`${command}\``;
}

/** Extracts the source cluster IDs, in hex, from the names of a standby's members. */
export function followedSources(names: readonly string[]): readonly string[] {
  return names.flatMap(name => VIRTUAL_NAME.exec(name)?.[1] ?? []);
}

/**
 * Returns true if the standby has installed a snapshot from etcd-syncer, which names the virtual
 * members after the source.
 */
export function isSeeded({ virtual }: StandbyCluster): boolean {
  return virtual.some(isVirtual);
}

/**
 * Throws STANDBY_MEMBERS unless the virtual members are the majority. Otherwise a real member could
 * be elected.
 */
export function requireMajority({ real, virtual }: StandbyCluster): void {
  if (virtual.length > real.length) return;
  throw membershipError(
    `the virtual members must outnumber the real ones, but it has ${virtual.length} virtual and ${real.length} real`,
  );
}

/**
 * Throws STANDBY_MEMBERS if a standby member and a source member share the low 16 bits of their
 * IDs. etcd builds request IDs from those bits, so a client whose write is forwarded could receive
 * the response to another client's request.
 */
export function requireDistinctIdSuffixes(
  { real }: StandbyCluster,
  source: readonly Member[],
): void {
  const found = real.find(({ id }) => sharesIdSuffix(id, source));
  if (found === undefined) return;
  const text = `--forward-writes: the ID of ${found.name} has the same low 16 bits as the ID of a member of the primary; recreate the standby with a different --initial-cluster-token`;
  throw membershipError(text);
}

export function sharesIdSuffix(id: bigint, others: readonly Member[]): boolean {
  return others.some(other => BigInt.asUintN(16, other.id) === BigInt.asUintN(16, id));
}

/**
 * Returns the member list to store in the standby's snapshots, with the virtual members named after
 * the source.
 */
export function snapshotMembers(cluster: StandbyCluster, source: bigint): readonly Member[] {
  const named = cluster.virtual.map((member, i) => ({
    ...member,
    name: isAddedVirtual(member) ? addedName(source, member.id) : virtualName(source, i),
  }));
  return [...serversOf(cluster), ...named];
}

/** Formats members as the value of etcd's --initial-cluster. */
export function initialCluster(members: readonly Member[]): string {
  return members
    .flatMap(({ id, name, peerUrls }) => peerUrls.map(url => `${name || id.toString(16)}=${url}`))
    .join(',');
}

/** Puts the most common list first: a member that was disconnected may have a stale one. */
export function byAgreement<View extends Pick<ClusterView, 'members'>>(
  views: readonly View[],
): View[] {
  const count = ({ members }: View): number =>
    views.filter(other => hasSameMembers(other.members, members)).length;
  return views.toSorted((a, b) => count(b) - count(a));
}

/** Returns true if both lists have the same member IDs, learners and peer URLs. */
export function hasSameMembers(some: readonly Member[], others: readonly Member[]): boolean {
  const text = (members: readonly Member[]): string =>
    members
      .map(({ id, isLearner, peerUrls }) => `${id} ${isLearner} ${peerUrls.toSorted().join(' ')}`)
      .toSorted()
      .join('\n');
  return text(some) === text(others);
}

export function isSameMembership(one: StandbyCluster, other: StandbyCluster): boolean {
  return hasSameMembers(membersOf(one), membersOf(other)) && hasSameMembers(one.real, other.real);
}

/** True if open connections can be kept: the leader is still listed, and no member has moved. */
export function keepsConnections(current: StandbyCluster, next: StandbyCluster): boolean {
  const hasMoved = (member: Member): boolean => {
    const { peerUrls } = membersOf(next).find(({ id }) => id === member.id) ?? member;
    // No connection depends on a further URL of a virtual member, since the real ones dial that.
    return current.virtual.includes(member)
      ? !member.peerUrls.every(url => peerUrls.includes(url))
      : peerUrls.join() !== member.peerUrls.join();
  };
  return (
    next.clusterId === current.clusterId &&
    next.virtual.some(({ id }) => id === current.virtual[0].id) &&
    !membersOf(current).some(hasMoved)
  );
}

function membershipError(text: string): SyncerError {
  return new SyncerError(
    'STANDBY_MEMBERS',
    `the standby's membership is not valid for replica mode: ${text}`,
  );
}
