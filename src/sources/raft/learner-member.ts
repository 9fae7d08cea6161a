import { isRetried } from '../../base/errors/error-codes.ts';
import { errorText, SyncerError, toSyncerError } from '../../base/errors/errors.ts';
import type { Logger } from '../../base/logger.ts';
import type { Member } from '../../base/model/changes.ts';
import { pause } from '../../base/util/pause.ts';
import { askEachEndpoint } from '../../etcd/client/each-endpoint.ts';
import type { EtcdClient } from '../../etcd/client/etcd-client.ts';
import { dialedMembers } from '../../transport/dialed-members.ts';
import { type ClusterView, discover, fetchMembers } from '../../transport/discovery.ts';
import type { PeerHttp } from '../../transport/peer-http.ts';
import { formatId } from '../../transport/peer-http.ts';
import { elsewhere } from './elsewhere.ts';
import { refuseServer } from './ha/learner-plan.ts';
import { addCommand, addLearner, listMembers, notListed, ownMember } from './source-members.ts';

const AGAIN_MS = 5_000;
const ANY_KEY = new Uint8Array([1]);

/** Our learner membership in the source, and who else is there. */
export interface Seat {
  readonly clusterId: bigint;
  readonly memberId: bigint;
  readonly peerUrls: readonly string[];
  /** All other members. */
  readonly others: readonly Member[];
  /** True when somebody has already promoted the seat. */
  readonly isVoter: boolean;
}

export interface SeatOptions {
  readonly http: PeerHttp;
  /** Client of the source; undefined when only peer URLs are known. */
  readonly source: EtcdClient | undefined;
  readonly sourcePeers: readonly string[];
  /** Peer URLs of the source when we had a seat there last. */
  readonly knownPeers?: readonly string[] | undefined;
  readonly advertiseUrls: readonly string[];
  readonly name: string;
  readonly join: boolean;
  /** Called with the cluster ID before a learner is added to the source. Rejects to prevent the addition. */
  readonly beforeAdding?: ((clusterId: bigint) => Promise<void>) | undefined;
  /** The source that we followed so far; undefined = none yet. */
  readonly clusterId?: bigint | undefined;
  /** ID of our seat, for when its peer URL may have been another member's; undefined = whichever member has the URL. */
  readonly memberId?: bigint;
  readonly signal: AbortSignal;
  readonly logger: Logger;
}

/**
 * Finds the member whose peer URL is ours; with `join`, adds it when there is none.
 *
 * Errors: SEAT_MISSING with the command to type, SEAT_SLOT_TAKEN, SOURCE_CLUSTER_MISMATCH, PEER_ELSEWHERE, those of
 * refuseServer, of `beforeAdding` and of a client of the source.
 */
export async function findSeat(options: SeatOptions): Promise<Seat> {
  const { source, advertiseUrls } = options;
  const peers = await peersOf(options);
  const found = seatIn(options, await discover(options.http, peers));
  if (found !== undefined) return found;
  await untilMembersAreCurrent(options);
  const views = await discover(options.http, peers);
  const listed = seatIn(options, views);
  if (listed !== undefined) return listed;
  const isListed = await refuseElsewhere(options, views);
  if (isListed || options.memberId !== undefined) throw notListed();
  if (!options.join || source === undefined) throw seatMissing(options);
  await refuseUnreached(options, views);
  await options.beforeAdding?.(clusterOf(views));
  const id = await addLearner(source, advertiseUrls);
  options.logger.info({ member_id: formatId(id) }, 'added our seat to the source');
  const added = seatIn(options, await discover(options.http, peers));
  if (added === undefined) throw notListed();
  return added;
}

/**
 * Waits until the members' lists are current: a member that has just started lists the members of its last snapshot until
 * it has replayed its log. A linearizable read is answered only after that. Without a client, and if we had a seat in
 * this source, only pauses, so that the caller can ask a second time.
 *
 * Errors: SOURCE_UNREACHABLE, as while the source has no leader; the signal's reason.
 */
export async function untilMembersAreCurrent({
  source,
  clusterId,
  signal,
}: Pick<SeatOptions, 'source' | 'clusterId' | 'signal'>): Promise<void> {
  if (source === undefined) {
    if (clusterId !== undefined) await pause(AGAIN_MS, signal);
    return;
  }
  try {
    await source.range({ key: ANY_KEY });
  } catch (error) {
    // A refusal is good enough: etcd checks permissions only after the same wait.
    if (isRetried(toSyncerError(error).code)) throw error;
  }
}

/**
 * Makes sure that client URLs and peer URLs lead to one cluster, as far as the client API tells: a learner would be added
 * to one, and looked for in the other. Returns whether the client API lists our seat. Errors: SOURCE_CLUSTER_MISMATCH,
 * PEER_ELSEWHERE.
 */
export async function refuseElsewhere(
  {
    source,
    sourcePeers,
    advertiseUrls,
  }: Pick<SeatOptions, 'source' | 'sourcePeers' | 'advertiseUrls'>,
  views: readonly ClusterView[],
): Promise<boolean> {
  // The source may have no leader, or demand rights that replication does not need: a failure proves nothing.
  const listed = source && (await listMembers(source).catch(() => undefined));
  if (source === undefined || listed === undefined) return false;
  const other = views.find(({ clusterId }) => clusterId !== listed.clusterId)?.clusterId;
  // A grpc-proxy names no cluster.
  if (other !== undefined && listed.clusterId !== 0n) {
    const text = `--source-endpoints are of cluster ${formatId(listed.clusterId)}, its peer URLs lead to ${formatId(other)}`;
    throw new SyncerError('SOURCE_CLUSTER_MISMATCH', text);
  }
  const found = elsewhere({ listed, views, endpoints: source.endpoints, sourcePeers });
  if (found !== undefined) throw found;
  return ownMember(listed.members, advertiseUrls) !== undefined;
}

/**
 * Makes sure that a member answers where the seat will dial it: at its advertised URLs, not only at --source-peers.
 * Errors: SOURCE_UNREACHABLE.
 */
async function refuseUnreached(
  { http, sourcePeers }: SeatOptions,
  views: readonly ClusterView[],
): Promise<void> {
  // Without --source-peers the members have already answered at their advertised URLs.
  if (sourcePeers.length === 0) return;
  const members = views.flatMap(view => dialedMembers(view.members, sourcePeers));
  const urls = members.flatMap(({ isLearner, peerUrls }) => (isLearner ? [] : peerUrls));
  try {
    await Promise.any([...new Set(urls)].map(url => fetchMembers(http, url)));
  } catch (cause) {
    const reasons = cause instanceof AggregateError ? cause.errors.map(errorText) : [];
    const text = `--source-peers answers, but no member where the seat would dial it: ${reasons.join('; ')}. Names of its own network have to lead there from this host, too, as by /etc/hosts`;
    throw new SyncerError('SOURCE_UNREACHABLE', text, {}, { cause });
  }
}

/**
 * Returns the source's cluster ID and members, for callers that take no seat. Errors: SOURCE_UNREACHABLE, CONFIG_INVALID,
 * those of the client.
 */
export async function findCluster(
  options: Pick<SeatOptions, 'http' | 'source' | 'sourcePeers'>,
): Promise<ClusterView> {
  const [view] = await discover(options.http, await peersOf(options));
  if (view === undefined)
    throw new SyncerError('SOURCE_UNREACHABLE', 'no peer of the source answers');
  return view;
}

/** All views are of one cluster. */
function clusterOf([view]: readonly ClusterView[]): bigint {
  if (view === undefined)
    throw new SyncerError('SOURCE_UNREACHABLE', 'no peer of the source answers');
  return view.clusterId;
}

function seatIn(options: SeatOptions, views: readonly ClusterView[]): Seat | undefined {
  for (const view of views) {
    refuseOtherSource(options, view.clusterId);
    const candidates = view.members.filter(({ id }) => id === (options.memberId ?? id));
    const own = ownMember(candidates, options.advertiseUrls);
    if (own === undefined) continue;
    refuseServer(own);
    return {
      clusterId: view.clusterId,
      memberId: own.id,
      peerUrls: own.peerUrls,
      others: view.members.filter(member => member.id !== own.id),
      isVoter: !own.isLearner,
    };
  }
  return undefined;
}

/** Refuses a source other than the known one; call before changing anything there. Errors: SOURCE_CLUSTER_MISMATCH. */
export function refuseOtherSource(
  { clusterId: known }: Pick<SeatOptions, 'clusterId'>,
  clusterId: bigint,
): void {
  if (known === undefined || known === clusterId) return;
  throw new SyncerError(
    'SOURCE_CLUSTER_MISMATCH',
    `the data directory belongs to cluster ${formatId(known)}, the source is ${formatId(clusterId)}`,
  );
}

/** Peer URLs of the source: those given, else what its client API says. Errors: CONFIG_INVALID, those of the client. */
export async function peersOf({
  source,
  sourcePeers,
  knownPeers = [],
}: Pick<SeatOptions, 'source' | 'sourcePeers' | 'knownPeers'>): Promise<readonly string[]> {
  if (sourcePeers.length > 0) return sourcePeers;
  if (source === undefined) {
    throw new SyncerError(
      'CONFIG_INVALID',
      'name the source with --source-endpoints or --source-peers',
    );
  }
  try {
    const { members } = await askEachEndpoint(source.endpoints, () => source.memberList());
    const urls = (members ?? []).flatMap(member =>
      member.isLearner === true ? [] : (member.peerURLs ?? []),
    );
    if (urls.length > 0) return urls;
    throw new SyncerError(
      'CONFIG_INVALID',
      `${source.endpoints.join(', ')} list no peer URLs, as a grpc-proxy does: name those of the members with --source-peers`,
    );
  } catch (error) {
    // Somebody may have promoted our seat: without our vote the source may then lack the leader that this call needs.
    if (knownPeers.length > 0 && toSyncerError(error).code === 'SOURCE_UNREACHABLE')
      return knownPeers;
    throw error;
  }
}

function seatMissing({ name, advertiseUrls, source }: SeatOptions): SyncerError {
  const command = addCommand(name, advertiseUrls, source?.endpoints);
  return new SyncerError(
    'SEAT_MISSING',
    `the source has no member with our peer URL; run: ${command}`,
    {
      command,
    },
  );
}
