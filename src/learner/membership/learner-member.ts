import { isRetried } from '../../base/errors/error-codes.ts';
import { errorText, SyncerError, toSyncerError } from '../../base/errors/errors.ts';
import type { Logger } from '../../base/logger.ts';
import type { Member } from '../../base/model/changes.ts';
import { VIRTUAL_NAME_PREFIX } from '../../base/model/changes.ts';
import { orAborted } from '../../base/util/or-aborted.ts';
import { pause } from '../../base/util/pause.ts';
import type { EtcdClient } from '../../etcd/client/etcd-client.ts';
import { type ClusterView, discover, STRAGGLER_MS } from '../../transport/discovery.ts';
import type { PeerHttp } from '../../transport/peer-http.ts';
import { formatId } from '../../transport/peer-http.ts';
import { joinSource, requireReachableMember } from './join-source.ts';
import { refuseEtcdServer } from './learner-plan.ts';
import { detectPeerUrlMismatch } from './peer-url-mismatch.ts';
import { adviseAdding, listMembers, notListed, ownMember } from './source-members.ts';

/*
 * Finds etcd-syncer's learner among the source's members by its peer URL, or adds it. A
 * `ClusterView` is the cluster ID and member list that one server reported. "Seat" in an error code
 * means the learner, and PEER_ELSEWHERE that the source's peer URLs lead to a different server than
 * its client URLs.
 */

const RECHECK_MS = 5_000;
const ANY_KEY = new Uint8Array([1]);

/** etcd-syncer's learner in the source, and the source's other members. */
export interface LearnerMembership {
  readonly clusterId: bigint;
  readonly memberId: bigint;
  readonly peerUrls: readonly string[];
  readonly others: readonly Member[];
  /** True if the learner has already been promoted to voter. */
  readonly isVoter: boolean;
}

export interface FindLearnerOptions {
  readonly http: PeerHttp;
  /** Client for the source; undefined if only peer URLs are known. */
  readonly source: EtcdClient | undefined;
  readonly sourcePeers: readonly string[];
  /** The source's peer URLs as of the last time the learner was connected. */
  readonly knownPeers?: readonly string[] | undefined;
  readonly advertiseUrls: readonly string[];
  readonly name: string;
  readonly join: boolean;
  /** How many learners the source allows; 1 by default. */
  readonly maxLearners?: number;
  /** True if a standby already depends on the learner, which then does not wait for every member. */
  readonly isReplacement?: boolean;
  /** Called with the cluster ID before a learner is added to the source. Rejects to prevent the addition. */
  readonly beforeAdding?: ((clusterId: bigint) => Promise<void>) | undefined;
  /** The cluster replicated so far; undefined on the first start. */
  readonly clusterId?: bigint | undefined;
  /**
   * The learner's ID, if another member may have had the same peer URL. By default, any member with
   * the URL matches.
   */
  readonly memberId?: bigint;
  readonly signal: AbortSignal;
  readonly logger: Logger;
}

/**
 * Finds the member that has this instance's peer URL. If there is none, adds a learner when `join`
 * is set, and otherwise throws SEAT_MISSING with the command that adds one.
 *
 * Also throws SEAT_SLOT_TAKEN, SOURCE_CLUSTER_MISMATCH or PEER_ELSEWHERE.
 */
export async function findLearner(options: FindLearnerOptions): Promise<LearnerMembership> {
  const { source, http, sourcePeers, signal } = options;
  // At a lost site each endpoint takes seconds to fail, which a promotion must not wait for.
  const peers = await orAborted(peersOf(options), signal);
  const stragglerMs = options.isReplacement ? STRAGGLER_MS : undefined;
  const readViews = (): Promise<ClusterView[]> =>
    orAborted(discover(http, peers, stragglerMs, options.clusterId), signal);
  const found = membershipIn(options, await dropStaleViews(options, await readViews()));
  if (found !== undefined) return found;
  await untilMembersAreCurrent(options);
  const views = await dropStaleViews(options, await readViews());
  const listed = membershipIn(options, views);
  if (listed !== undefined) return listed;
  const isListed = await verifySameCluster(options, views);
  if (isListed || options.memberId !== undefined) throw notListed();
  if (!options.join || source === undefined) throw learnerMissing(options, views);
  if (!options.isReplacement && views.every(isReplicaStandby)) {
    const text =
      'the source is a standby in replica mode, which cannot feed a second etcd-syncer through raft: use --source=watch';
    throw new SyncerError('CONFIG_INVALID', text);
  }
  // Without --source-peers the members have already answered at their advertised URLs.
  if (sourcePeers.length > 0) await requireReachableMember(http, views[0]?.members ?? []);
  await options.beforeAdding?.(clusterOf(views));
  const id = await joinSource({ ...options, source });
  options.logger.info({ member_id: formatId(id) }, 'added a learner to the primary');
  const added = membershipIn({ ...options, memberId: id }, await readViews());
  if (added === undefined) throw notListed();
  return added;
}

/**
 * A member that lags or is cut off may still list a removed learner. If the views disagree about
 * the learner, keeps those that agree with a linearizable read. Keeps all if that read fails, because
 * the source may need the vote of a promoted learner to elect a leader.
 */
async function dropStaleViews(
  options: FindLearnerOptions,
  views: readonly ClusterView[],
): Promise<readonly ClusterView[]> {
  const { source, advertiseUrls, memberId, logger } = options;
  const learnerIn = ({ members }: ClusterView): bigint | undefined =>
    ownMember(members, advertiseUrls)?.id;
  const doAgree = new Set(views.map(learnerIn)).size === 1;
  if (doAgree || source === undefined || memberId !== undefined) return views;
  const listing = untilMembersAreCurrent(options).then(() => listMembers(source));
  const current = await listing.catch((error: unknown) => {
    logger.info({ reason: errorText(error) }, "could not read the primary's current members");
    return undefined;
  });
  // A grpc-proxy lists itself, with cluster ID 0.
  if (current?.clusterId !== clusterOf(views)) return views;
  const agreeing = views.filter(view => learnerIn(view) === learnerIn(current));
  if (agreeing.length === 0) throw notListed();
  return agreeing;
}

/**
 * Waits until the source's member lists are current. A member that has just started lists the
 * membership of its last snapshot until it has replayed its log, and answers a linearizable read
 * only after that. Without a client, and if the source is already known, this just pauses so that
 * the caller can check again.
 *
 * Throws SOURCE_UNREACHABLE, for example while the source has no leader.
 */
export async function untilMembersAreCurrent({
  source,
  clusterId,
  signal,
}: Pick<FindLearnerOptions, 'source' | 'clusterId' | 'signal'>): Promise<void> {
  if (source === undefined) {
    if (clusterId !== undefined) await pause(RECHECK_MS, signal);
    return;
  }
  try {
    await source.range({ key: ANY_KEY });
  } catch (error) {
    // A permission error is good enough, because etcd checks permissions after the same wait.
    if (isRetried(toSyncerError(error).code)) throw error;
  }
}

/**
 * Verifies, as far as the client API allows, that the client URLs and peer URLs lead to the same
 * cluster. Otherwise a learner would be added to one cluster and looked up in the other. Returns
 * whether the client API lists the learner.
 *
 * Throws SOURCE_CLUSTER_MISMATCH or PEER_ELSEWHERE.
 */
export async function verifySameCluster(
  {
    source,
    sourcePeers,
    advertiseUrls,
  }: Pick<FindLearnerOptions, 'source' | 'sourcePeers' | 'advertiseUrls'>,
  views: readonly ClusterView[],
): Promise<boolean> {
  // A failure proves nothing: the source may have no leader, or require permissions that
  // replication does not need.
  const listed = source && (await listMembers(source).catch(() => undefined));
  if (source === undefined || listed === undefined) return false;
  const other = views.find(({ clusterId }) => clusterId !== listed.clusterId)?.clusterId;
  // A grpc-proxy reports cluster ID 0.
  if (other !== undefined && listed.clusterId !== 0n) {
    const text = `--source-endpoints lead to cluster ${formatId(listed.clusterId)}, but the peer URLs lead to cluster ${formatId(other)}`;
    throw new SyncerError('SOURCE_CLUSTER_MISMATCH', text);
  }
  const mismatch = detectPeerUrlMismatch({
    listed,
    views,
    endpoints: source.endpoints,
    sourcePeers,
  });
  if (mismatch !== undefined) throw mismatch;
  return ownMember(listed.members, advertiseUrls) !== undefined;
}

/** Returns the source's cluster ID and members, without looking for a learner. */
export async function findCluster(
  options: Pick<FindLearnerOptions, 'http' | 'source' | 'sourcePeers'>,
): Promise<ClusterView> {
  const [view] = await discover(options.http, await peersOf(options));
  if (view === undefined)
    throw new SyncerError('SOURCE_UNREACHABLE', 'no member of the primary answers at its peer URL');
  return view;
}

/** Its virtual members are the majority, and are named after its own source. */
function isReplicaStandby({ members }: ClusterView): boolean {
  const voters = members.filter(({ isLearner }) => !isLearner);
  return (
    2 * voters.filter(({ name }) => name.startsWith(VIRTUAL_NAME_PREFIX)).length > voters.length
  );
}

/** All views belong to the same cluster. */
function clusterOf([view]: readonly ClusterView[]): bigint {
  if (view === undefined)
    throw new SyncerError('SOURCE_UNREACHABLE', 'no member of the primary answers at its peer URL');
  return view.clusterId;
}

function membershipIn(
  options: FindLearnerOptions,
  views: readonly ClusterView[],
): LearnerMembership | undefined {
  for (const view of views) {
    refuseOtherSource(options, view.clusterId);
    const candidates = view.members.filter(({ id }) => id === (options.memberId ?? id));
    const learner = ownMember(candidates, options.advertiseUrls);
    if (learner === undefined) continue;
    refuseEtcdServer(learner);
    return {
      clusterId: view.clusterId,
      memberId: learner.id,
      peerUrls: learner.peerUrls,
      others: view.members.filter(member => member.id !== learner.id),
      isVoter: !learner.isLearner,
    };
  }
  return undefined;
}

/**
 * Throws SOURCE_CLUSTER_MISMATCH if the source is not the known cluster. Call before changing
 * anything in the source.
 */
export function refuseOtherSource(
  { clusterId: known }: Pick<FindLearnerOptions, 'clusterId'>,
  clusterId: bigint,
): void {
  if (known === undefined || known === clusterId) return;
  throw new SyncerError(
    'SOURCE_CLUSTER_MISMATCH',
    `the data directory belongs to cluster ${formatId(known)}, but the source is cluster ${formatId(clusterId)}`,
  );
}

/**
 * Returns the source's peer URLs: --source-peers if set, otherwise those that its client API lists.
 */
export async function peersOf({
  source,
  sourcePeers,
  knownPeers = [],
}: Pick<FindLearnerOptions, 'source' | 'sourcePeers' | 'knownPeers'>): Promise<readonly string[]> {
  if (sourcePeers.length > 0) return sourcePeers;
  if (source === undefined) {
    throw new SyncerError(
      'CONFIG_INVALID',
      'no source is configured: set --source-endpoints or --source-peers',
    );
  }
  try {
    const { members } = await listMembers(source);
    const urls = members.flatMap(({ isLearner, peerUrls }) => (isLearner ? [] : peerUrls));
    if (urls.length > 0) return urls;
    throw new SyncerError(
      'CONFIG_INVALID',
      `no peer URLs are listed by ${source.endpoints.join(', ')}, which may be a grpc-proxy: set --source-peers to the members' peer URLs`,
    );
  } catch (error) {
    // If the learner was promoted to voter, the source may need its vote to elect the leader that
    // this call requires.
    if (knownPeers.length > 0 && toSyncerError(error).code === 'SOURCE_UNREACHABLE')
      return knownPeers;
    throw error;
  }
}

function learnerMissing(
  { name, advertiseUrls: peerUrls, source, maxLearners = 1 }: FindLearnerOptions,
  [view]: readonly ClusterView[],
): SyncerError {
  const [endpoints, members] = [source ? [source.endpoint] : [], view?.members];
  const { text, details } = adviseAdding({ name, peerUrls, endpoints, members, maxLearners });
  const problem = "the primary has no member with this instance's peer URL";
  return new SyncerError('SEAT_MISSING', `${problem}; ${text}`, details);
}
