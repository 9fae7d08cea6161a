import { errorText, SyncerError } from '../../base/errors/errors.ts';
import type { Member } from '../../base/model/changes.ts';
import { mostSettled } from '../../base/util/most-settled.ts';
import { type ClusterView, fetchMembers, STRAGGLER_MS } from '../../transport/discovery.ts';
import type { PeerHttp } from '../../transport/peer-http.ts';

/**
 * Matches the name that a virtual member gets when the standby is seeded, that is, when it installs
 * its first snapshot from etcd-syncer. The name contains the source's cluster ID.
 */
const VIRTUAL_NAME = /^etcd-syncer-of-([0-9a-f]{1,16})-\d+(?:-promoting)?$/;
/** See cluster/promotion-mark.ts. */
export const PROMOTING_SUFFIX = '-promoting';

/**
 * The membership of a standby: its real etcd members, and the virtual members that etcd-syncer
 * impersonates. The virtual members form the majority, so no real member can be elected.
 */
export interface StandbyCluster {
  readonly clusterId: bigint;
  readonly real: readonly Member[];
  /** The first virtual member acts as the leader. */
  readonly virtual: readonly [Member, ...Member[]];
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
    peers.map(url => fetchStandbyMembers(http, url)),
    STRAGGLER_MS,
  );
  const views = results.flatMap(result => (result.status === 'fulfilled' ? [result.value] : []));
  const [view] = byAgreement(views);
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
  return classifyMembers(view, peers, source, hasEndedReplication || view.clusterId === knownId);
}

/**
 * Fetches one member's list, without etcd-syncer's own learner. A cluster has both that learner and
 * virtual members for a moment during a switchover. No other learner can be added to a standby.
 */
export async function fetchStandbyMembers(http: PeerHttp, url: string): Promise<ClusterView> {
  const { clusterId, members } = await fetchMembers(http, url);
  return { clusterId, members: members.filter(member => !isOwnLearner(member)) };
}

export function isOwnLearner({ isLearner, clientUrls }: Member): boolean {
  return isLearner && clientUrls.length === 0;
}

/** Returns true if a member has the name of a virtual member. */
export function isVirtual({ name }: Pick<Member, 'name'>): boolean {
  return VIRTUAL_NAME.test(name);
}

export function virtualName(source: bigint, position: number): string {
  return `etcd-syncer-of-${source.toString(16)}-${position}`;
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
  const isReal = ({ name, peerUrls }: Member): boolean =>
    hasVirtualNames ? !VIRTUAL_NAME.test(name) : peerUrls.some(url => peers.includes(url));
  const real = members.filter(isReal);
  const [leader, ...others] = members.filter(member => !isReal(member));
  const missing = hasVirtualNames
    ? undefined
    : peers.find(url => !real.some(({ peerUrls }) => peerUrls.includes(url)));
  if (missing !== undefined)
    throw membershipError(`no member has the peer URL ${missing} from --standby-peers`);
  if (leader === undefined && hasEndedReplication) {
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
  if (members.some(({ isLearner }) => isLearner))
    throw membershipError('one of its members is a learner');
  const [other] = followedSources(virtual.map(({ name }) => name));
  if (other !== undefined && source !== undefined && other !== source.toString(16)) {
    const text = `the standby holds the data of cluster ${other}, but the source is cluster ${source.toString(16)}`;
    throw new SyncerError('STANDBY_OTHER_SOURCE', text);
  }
  return { clusterId, real, virtual };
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
  const low = (id: bigint): bigint => BigInt.asUintN(16, id);
  const found = real.find(({ id }) => source.some(other => low(other.id) === low(id)));
  if (found === undefined) return;
  const text = `--forward-writes: the ID of ${found.name} has the same low 16 bits as the ID of a source member; recreate the standby with a different --initial-cluster-token`;
  throw membershipError(text);
}

/**
 * Returns the member list to store in the standby's snapshots, with the virtual members named after
 * the source.
 */
export function snapshotMembers(
  { real, virtual }: StandbyCluster,
  source: bigint,
): readonly Member[] {
  const named = virtual.map((member, i) => ({ ...member, name: virtualName(source, i) }));
  return [...real, ...named];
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

/** Returns true if both lists have the same member IDs and peer URLs. */
export function hasSameMembers(some: readonly Member[], others: readonly Member[]): boolean {
  const text = (members: readonly Member[]): string =>
    members
      .map(({ id, peerUrls }) => `${id} ${peerUrls.toSorted().join(' ')}`)
      .toSorted()
      .join('\n');
  return text(some) === text(others);
}

function membershipError(text: string): SyncerError {
  return new SyncerError(
    'STANDBY_MEMBERS',
    `the standby's membership is not valid for replica mode: ${text}`,
  );
}
