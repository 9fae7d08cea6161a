import { errorText, SyncerError } from '../base/errors/errors.ts';
import type { Member } from '../base/model/changes.ts';
import { type ClusterView, fetchMembers } from '../transport/discovery.ts';
import type { PeerHttp } from '../transport/peer-http.ts';

/** The name of our members in a standby that we have filled: it holds the cluster ID of the source. */
const OWN_NAME = /^etcd-syncer-of-([0-9a-f]{1,16})-\d+$/;

/** A cluster that can be led: its real members, and ours, which are the majority. */
export interface StandbyCluster {
  readonly clusterId: bigint;
  readonly real: readonly Member[];
  /** Our members; the first one speaks for the leader. */
  readonly own: readonly [Member, ...Member[]];
}

/**
 * Asks the members of the standby for its list of members.
 *
 * Errors: STANDBY_UNREACHABLE when none answers; STANDBY_MEMBERS, STANDBY_OTHER_SOURCE, STANDBY_REMOVED.
 *
 * @param peers --standby-peers: the real members
 * @param hasEnded true = the standby's promotion has begun for good, and it may lead itself already
 */
export async function meetStandby(
  http: PeerHttp,
  peers: readonly string[],
  source: bigint | undefined,
  hasEnded = false,
): Promise<StandbyCluster> {
  const answers = await Promise.allSettled(peers.map(url => fetchMembers(http, url)));
  const views = answers.flatMap(answer => (answer.status === 'fulfilled' ? [answer.value] : []));
  // The most common list wins: a member that was away may have an old one.
  const [view] = views.toSorted((a, b) => alike(views, b) - alike(views, a));
  if (view === undefined) {
    const reasons = answers.map(answer => ('reason' in answer ? errorText(answer.reason) : ''));
    throw new SyncerError('STANDBY_UNREACHABLE', `no member answers: ${reasons.join('; ')}`);
  }
  if (views.some(({ clusterId }) => clusterId !== view.clusterId)) {
    throw unfit('--standby-peers names members of several clusters');
  }
  return judgeStandby(view, peers, source, hasEnded);
}

/** Sorts a list of members into real ones and ours, and checks it. Errors: those of meetStandby but the first. */
export function judgeStandby(
  { clusterId, members }: ClusterView,
  peers: readonly string[],
  source: bigint | undefined,
  hasEnded = false,
): StandbyCluster {
  // In a filled standby our members are known by name: real ones may have been replaced since.
  const hasNames = members.some(({ name }) => OWN_NAME.test(name));
  const isReal = ({ name, peerUrls }: Member): boolean =>
    hasNames ? !OWN_NAME.test(name) : peerUrls.some(url => peers.includes(url));
  const real = members.filter(isReal);
  const [speaker, ...others] = members.filter(member => !isReal(member));
  const missing = hasNames
    ? undefined
    : peers.find(url => !real.some(({ peerUrls }) => peerUrls.includes(url)));
  if (missing !== undefined) throw unfit(`${missing} is the peer URL of none of its members`);
  if (speaker === undefined && hasEnded) {
    throw new SyncerError('STANDBY_REMOVED', 'the standby was promoted, and leads itself');
  }
  if (speaker === undefined) throw unfit('it has no members of ours');
  const own = [speaker, ...others] as const;
  const started = own.find(({ clientUrls }) => clientUrls.length > 0);
  if (started !== undefined) {
    throw unfit(`${started.name} runs, and --standby-peers does not name it`);
  }
  if (members.some(({ isLearner }) => isLearner)) throw unfit('it has a learner');
  const [other] = followedSources(own.map(({ name }) => name));
  if (other !== undefined && source !== undefined && other !== source.toString(16)) {
    const text = `it holds what cluster ${other} has, and the source is ${source.toString(16)}`;
    throw new SyncerError('STANDBY_OTHER_SOURCE', text);
  }
  return { clusterId, real, own };
}

/** The source cluster IDs, in hex, that these member names of a standby carry. */
export function followedSources(names: readonly string[]): readonly string[] {
  return names.flatMap(name => OWN_NAME.exec(name)?.[1] ?? []);
}

/** Returns true when we have given the standby a database: then the names of our members tell the source. */
export function isFilled({ own }: StandbyCluster): boolean {
  return own.some(({ name }) => OWN_NAME.test(name));
}

/** Requires that our members are the majority, or a real member could be elected. Errors: STANDBY_MEMBERS. */
export function requireMajority({ real, own }: StandbyCluster): void {
  if (own.length > real.length) return;
  throw unfit(`of its members ${real.length} are real and ${own.length} ours, which must be more`);
}

/**
 * Members make the IDs of their requests of the low 16 bits of their own: where a member of each side has the same, a client that writes
 * through the standby could be given the answer to another's request. Errors: STANDBY_MEMBERS.
 */
export function refuseEqualIds({ real }: StandbyCluster, source: readonly Member[]): void {
  const low = (id: bigint): bigint => BigInt.asUintN(16, id);
  const found = real.find(({ id }) => source.some(other => low(other.id) === low(id)));
  if (found === undefined) return;
  const text = `--forward-writes: the ID of ${found.name} ends as that of a member of the source; start the standby with another --initial-cluster-token`;
  throw unfit(text);
}

/** Lists all members as the standby is to know them: ours with the source's ID in their names. */
export function listOf({ real, own }: StandbyCluster, source: bigint): readonly Member[] {
  const named = own.map((member, i) => ({
    ...member,
    name: `etcd-syncer-of-${source.toString(16)}-${i}`,
  }));
  return [...real, ...named];
}

/** Counts the views that list the same members as this one. */
function alike(views: readonly ClusterView[], { members }: ClusterView): number {
  return views.filter(other => isSameSet(other.members, members)).length;
}

/** Returns true when two lists name members with the same IDs at the same addresses. */
export function isSameSet(some: readonly Member[], others: readonly Member[]): boolean {
  const text = (members: readonly Member[]): string =>
    members
      .map(({ id, peerUrls }) => `${id} ${peerUrls.toSorted().join(' ')}`)
      .toSorted()
      .join('\n');
  return text(some) === text(others);
}

function unfit(text: string): SyncerError {
  return new SyncerError('STANDBY_MEMBERS', `the standby can't be led: ${text}`);
}
