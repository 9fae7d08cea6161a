import { errorText, SyncerError } from '../base/errors/errors.ts';
import type { Member } from '../base/model/changes.ts';
import { type ClusterView, fetchMembers } from '../transport/discovery.ts';
import type { PeerHttp } from '../transport/peer-http.ts';

/**
 * Matches the names of the virtual members of a seeded standby. The name contains the source's
 * cluster ID.
 */
const OWN_NAME = /^etcd-syncer-of-([0-9a-f]{1,16})-\d+$/;

/**
 * The membership of a standby: its real etcd members, and the virtual members that etcd-syncer
 * impersonates. The virtual members form the majority, so no real member can be elected.
 */
export interface StandbyCluster {
  readonly clusterId: bigint;
  readonly real: readonly Member[];
  /** The first virtual member acts as the leader. */
  readonly own: readonly [Member, ...Member[]];
}

/**
 * Fetches the standby's member list from its real members, and validates it.
 *
 * Throws STANDBY_UNREACHABLE if no member responds. See `classifyMembers` for the other errors.
 *
 * @param peers the peer URLs of the real members (--standby-peers)
 * @param hasEnded true if a promotion has passed the point of no return, so the standby may have
 *   its own leader already
 */
export async function meetStandby(
  http: PeerHttp,
  peers: readonly string[],
  source: bigint | undefined,
  hasEnded = false,
): Promise<StandbyCluster> {
  const answers = await Promise.allSettled(peers.map(url => fetchMembers(http, url)));
  const views = answers.flatMap(answer => (answer.status === 'fulfilled' ? [answer.value] : []));
  // Use the most common list: a member that was disconnected may have a stale one.
  const [view] = views.toSorted((a, b) => alike(views, b) - alike(views, a));
  if (view === undefined) {
    const reasons = answers.map(answer => ('reason' in answer ? errorText(answer.reason) : ''));
    throw new SyncerError('STANDBY_UNREACHABLE', `no standby member is reachable: ${reasons.join('; ')}`);
  }
  if (views.some(({ clusterId }) => clusterId !== view.clusterId)) {
    throw unfit('--standby-peers lists members of different clusters');
  }
  return judgeStandby(view, peers, source, hasEnded);
}

/**
 * Splits a member list into real and virtual members, and validates it.
 *
 * Throws STANDBY_MEMBERS if the membership is unusable, STANDBY_OTHER_SOURCE if the standby was
 * seeded from another cluster, and STANDBY_REMOVED if a promotion has removed the virtual members.
 */
export function judgeStandby(
  { clusterId, members }: ClusterView,
  peers: readonly string[],
  source: bigint | undefined,
  hasEnded = false,
): StandbyCluster {
  // Once the standby is seeded, identify the virtual members by name: real members may have been
  // replaced since.
  const hasNames = members.some(({ name }) => OWN_NAME.test(name));
  const isReal = ({ name, peerUrls }: Member): boolean =>
    hasNames ? !OWN_NAME.test(name) : peerUrls.some(url => peers.includes(url));
  const real = members.filter(isReal);
  const [speaker, ...others] = members.filter(member => !isReal(member));
  const missing = hasNames
    ? undefined
    : peers.find(url => !real.some(({ peerUrls }) => peerUrls.includes(url)));
  if (missing !== undefined) throw unfit(`no member has the peer URL ${missing} from --standby-peers`);
  if (speaker === undefined && hasEnded) {
    throw new SyncerError('STANDBY_REMOVED', 'the standby has been promoted and has its own leader');
  }
  if (speaker === undefined) throw unfit('it has no virtual members for etcd-syncer in its --initial-cluster');
  const own = [speaker, ...others] as const;
  const started = own.find(({ clientUrls }) => clientUrls.length > 0);
  if (started !== undefined) {
    throw unfit(`${started.name} is a real member, but is missing from --standby-peers`);
  }
  if (members.some(({ isLearner }) => isLearner)) throw unfit('one of its members is a learner');
  const [other] = followedSources(own.map(({ name }) => name));
  if (other !== undefined && source !== undefined && other !== source.toString(16)) {
    const text = `the standby holds the data of cluster ${other}, but the source is cluster ${source.toString(16)}`;
    throw new SyncerError('STANDBY_OTHER_SOURCE', text);
  }
  return { clusterId, real, own };
}

/** Extracts the source cluster IDs, in hex, from the names of a standby's members. */
export function followedSources(names: readonly string[]): readonly string[] {
  return names.flatMap(name => OWN_NAME.exec(name)?.[1] ?? []);
}

/**
 * Returns true if the standby has installed a snapshot from etcd-syncer, which names the virtual
 * members after the source.
 */
export function isFilled({ own }: StandbyCluster): boolean {
  return own.some(({ name }) => OWN_NAME.test(name));
}

/**
 * Throws STANDBY_MEMBERS unless the virtual members are the majority. Otherwise a real member could
 * be elected.
 */
export function requireMajority({ real, own }: StandbyCluster): void {
  if (own.length > real.length) return;
  throw unfit(`the virtual members must outnumber the real ones, but it has ${own.length} virtual and ${real.length} real`);
}

/**
 * Throws STANDBY_MEMBERS if a standby member and a source member share the low 16 bits of their
 * IDs. etcd builds request IDs from those bits, so a client whose write is forwarded could receive
 * the response to another client's request.
 */
export function refuseEqualIds({ real }: StandbyCluster, source: readonly Member[]): void {
  const low = (id: bigint): bigint => BigInt.asUintN(16, id);
  const found = real.find(({ id }) => source.some(other => low(other.id) === low(id)));
  if (found === undefined) return;
  const text = `--forward-writes: the ID of ${found.name} has the same low 16 bits as the ID of a source member; recreate the standby with a different --initial-cluster-token`;
  throw unfit(text);
}

/**
 * Returns the member list to store in the standby's snapshots, with the virtual members named after
 * the source.
 */
export function listOf({ real, own }: StandbyCluster, source: bigint): readonly Member[] {
  const named = own.map((member, i) => ({
    ...member,
    name: `etcd-syncer-of-${source.toString(16)}-${i}`,
  }));
  return [...real, ...named];
}

function alike(views: readonly ClusterView[], { members }: ClusterView): number {
  return views.filter(other => isSameSet(other.members, members)).length;
}

/** Returns true if both lists have the same member IDs and peer URLs. */
export function isSameSet(some: readonly Member[], others: readonly Member[]): boolean {
  const text = (members: readonly Member[]): string =>
    members
      .map(({ id, peerUrls }) => `${id} ${peerUrls.toSorted().join(' ')}`)
      .toSorted()
      .join('\n');
  return text(some) === text(others);
}

function unfit(text: string): SyncerError {
  return new SyncerError('STANDBY_MEMBERS', `the standby's membership is not valid for replica mode: ${text}`);
}
