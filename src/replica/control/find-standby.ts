import { isRetried } from '../../base/errors/error-codes.ts';
import { errorText, SyncerError, toSyncerError } from '../../base/errors/errors.ts';
import { isVirtual } from '../../base/model/virtual-members.ts';
import type { TlsSource } from '../../base/tls/tls.ts';
import { pause } from '../../base/util/pause.ts';
import { retry } from '../../base/util/retry.ts';
import type { RunContext } from '../../config/context.ts';
import { refuseLostPromotion } from '../../promotion/lost-promotion.ts';
import { removeLearner, removeStoredLearner } from '../../learner/membership/remove-learner.ts';
import { readDivergence } from '../../storage/data-dir/divergence.ts';
import { PeerHttp } from '../../transport/peer-http.ts';
import { makePromotionDurable } from '../virtual-members/adopter.ts';
import { isReserved } from '../member-lists/adoption-members.ts';
import { hasPublished } from '../member-lists/attributes.ts';
import {
  hasPromotionMark,
  promotedElsewhere,
  standbyOnlyMarkIn,
} from '../member-lists/promotion-mark.ts';
import { hasRemoved } from '../member-lists/removals.ts';
import {
  byAgreement,
  discoverStandby,
  fetchStandbyMembers,
  isSeeded,
  requireMajority,
  type StandbyCluster,
} from '../member-lists/standby-cluster.ts';
import { alreadyPromoted } from '../core/admission.ts';
import {
  findIndependentMembers,
  isStandbyReplaced,
  type KnownStandby,
} from '../observe/replaced-standby.ts';
import { CONFIRM_MS, FAST_POLL_MS, independent } from '../observe/standby-members.ts';
import type { ClientPortsOptions } from '../peer/client-ports.ts';
import { openPeerClient, type PeerClient, standbyPeerSettings } from '../peer/peer-client.ts';
import { isMarkedPromoted, markStandbyPromoted } from '../records/end-markers.ts';
import {
  dropPromotion,
  readRecordedClusters,
  readRecordSummary,
} from '../records/leader-record.ts';
import { importPromotionKey } from '../standby-only/promotion-key.ts';
import { collectResults } from '../standby-only/survey.ts';

const MAX_DELAY_MS = 2_000;

type SeenStandby = Pick<StandbyCluster, 'clusterId' | 'virtual'>;

interface FindStandbyOptions {
  readonly tls: TlsSource;
  readonly sourceId: bigint;
  /** See `discoverStandby`. */
  readonly hasEndedReplication: boolean;
  /** The standby, if this process has seen its virtual members. */
  readonly seen?: SeenStandby | undefined;
  /** True if the caller deals with STANDBY_INDEPENDENT, which is otherwise retried. */
  readonly mayAdopt?: boolean;
  readonly signal: AbortSignal;
}

/**
 * Calls `discoverStandby`, retrying for as long as the standby is unreachable, or another process
 * is promoting it. If a promotion has removed the virtual members, performs its last steps and
 * throws STANDBY_REMOVED.
 */
export async function findStandby(
  context: RunContext,
  { tls, sourceId, hasEndedReplication, seen, mayAdopt = false, signal }: FindStandbyOptions,
): Promise<StandbyCluster> {
  const { config, logger, errors } = context;
  const { dataDir } = config;
  // An instance may miss a promotion altogether.
  const knownId = seen?.clusterId ?? (await readRecordedClusters(dataDir.standby))?.standby;
  const http = new PeerHttp(tls, () => config.standbyPeers);
  const read = (): Promise<StandbyCluster> =>
    discoverStandby(http, config.standbyPeers, sourceId, hasEndedReplication, knownId);
  const discover = async (): Promise<StandbyCluster> => {
    try {
      const cluster = await afterReplay(read, hasEndedReplication, signal);
      refuseGrownPrimary(cluster, hasEndedReplication, knownId);
      // Under --ha, the feed may yet bring the record of another instance's promotion.
      const isForeign = !(config.ha || hasEndedReplication) && hasPromotionMark(cluster.virtual);
      if (isForeign || standbyOnlyMarkIn(cluster.virtual)) throw promotedElsewhere();
      return cluster;
    } catch (error) {
      const { code } = toSyncerError(error);
      if (code !== 'STANDBY_REMOVED' && code !== 'STANDBY_MEMBERS') throw error;
      if (await importPromotion(context, { http, peerTls: tls }, sourceId)) throw alreadyPromoted();
      if (await isMarkedPromoted(dataDir)) throw alreadyPromoted();
      if (code === 'STANDBY_MEMBERS' && (await hasRemovedLeader(context, http)))
        throw alreadyPromoted();
      await refuseIndependent(context, http, seen);
      throw error;
    }
  };
  try {
    return await retry(discover, {
      logger,
      signal,
      what: "read the standby's member list",
      maxDelayMs: MAX_DELAY_MS,
      isPermanent: ({ code }) =>
        code === 'STANDBY_INDEPENDENT' ? mayAdopt : code !== 'STANDBY_LED' && !isRetried(code),
      onRetry: error => void errors.record(error),
    });
  } catch (error) {
    if (toSyncerError(error).code === 'STANDBY_REMOVED') {
      if (hasEndedReplication) await finishPromotion(context, http, signal);
      await removePromotedLearner(context, sourceId);
      await markStandbyPromoted(dataDir);
    }
    throw error;
  } finally {
    http.close();
  }
}

/**
 * A recorded divergence ends a start before `findStandby`, so this marks a failover that has followed it.
 * The divergence stays recorded, in case the promotion is undone.
 */
export async function markPromotionAfterDivergence(
  context: RunContext,
  openPeers: () => Promise<PeerClient>,
): Promise<void> {
  const { dataDir } = context.config;
  if ((await readDivergence(dataDir)) === undefined || (await isMarkedPromoted(dataDir))) return;
  const sourceId = await dataDir.clusterId();
  if (sourceId === undefined) return;
  const { http, tls: peerTls } = await openPeers();
  if (await importPromotion(context, { http, peerTls }, sourceId))
    await markStandbyPromoted(dataDir);
}

/** A member that was added after a promotion looks like a virtual one until it has started. */
function refuseGrownPrimary(
  cluster: StandbyCluster,
  hasEndedReplication: boolean,
  knownId: bigint | undefined,
): void {
  const { clusterId, real, virtual } = cluster;
  if (isSeeded(cluster) || isReserved(cluster) || virtual.length > real.length) return;
  const wasMissed = clusterId === knownId && virtual.length === 1 && virtual[0].name === '';
  if ((hasEndedReplication || wasMissed) && real.some(hasPublished))
    throw new SyncerError('STANDBY_REMOVED', 'the standby has been promoted and has a new member');
  requireMajority(cluster);
}

/**
 * A member that has just started serves old lists, which in a former source lack virtual members.
 * So a list that would end the process, or pass for a promotion, counts only if it lasts.
 */
async function afterReplay(
  read: () => Promise<StandbyCluster>,
  isPromoting: boolean,
  signal: AbortSignal,
): Promise<StandbyCluster> {
  for (let waitedMs = 0; waitedMs < CONFIRM_MS; waitedMs += FAST_POLL_MS) {
    try {
      const cluster = await read();
      if (isPromoting || cluster.virtual.length > cluster.real.length) return cluster;
    } catch (error) {
      if (toSyncerError(error).code === 'STANDBY_UNREACHABLE') throw error;
    }
    await pause(FAST_POLL_MS, signal);
  }
  return await read();
}

/** Returns true if `promote --standby-only` has promoted the standby, and stores its facts. */
async function importPromotion(
  context: RunContext,
  client: Omit<ClientPortsOptions, 'members'>,
  sourceId: bigint,
): Promise<boolean> {
  const lists = context.config.standbyPeers.map(url => fetchStandbyMembers(client.http, url));
  const members = byAgreement((await collectResults(lists)).values)[0]?.members ?? [];
  if (members.some(isVirtual) || !members.some(hasPublished)) return false;
  return await importPromotionKey(context, { ...client, members }, sourceId);
}

/** Recognizes a promoted standby whose members no longer match the known peer URLs. */
async function hasRemovedLeader({ config }: RunContext, http: PeerHttp): Promise<boolean> {
  const leader = (await readRecordSummary(config.dataDir.standby))?.leader;
  if (leader === undefined) return false;
  const ask = async (url: string): Promise<boolean> => {
    const { clusterId, members } = await fetchStandbyMembers(http, url);
    if (!members.every(hasPublished)) return false;
    return await hasRemoved(http, url, { clusterId, memberId: leader });
  };
  return (await collectResults(config.standbyPeers.map(ask))).values.includes(true);
}

/** Returns undefined if this data directory has never led the standby. */
async function readKnownStandby({ config }: RunContext): Promise<KnownStandby | undefined> {
  const virtualId = (await readRecordSummary(config.dataDir.standby))?.leader;
  const clusterId = (await readRecordedClusters(config.dataDir.standby))?.standby;
  if (virtualId === undefined || clusterId === undefined) return undefined;
  return { clusterId, virtualId, peerUrls: config.standbyPeers };
}

/** Drops an unfinished promotion if the standby has been erased or restored since it began. Returns true then. */
export async function dropLostPromotion(
  context: RunContext,
  http: PeerHttp,
  signal: AbortSignal,
): Promise<boolean> {
  const { dataDir } = context.config;
  if ((await readRecordSummary(dataDir.standby))?.endReason === undefined) return false;
  const known = await readKnownStandby(context);
  if (known === undefined || !(await isStandbyReplaced(http, known, signal))) return false;
  await dropPromotion(dataDir.standby);
  const text =
    'the standby was erased or restored during the promotion: keep clients on the primary';
  context.errors.report(new SyncerError('PROMOTE_CALLED_OFF', text));
  return true;
}

/** See `refuseLostPromotion`. The members must prove to have been erased or restored. */
export async function refuseErasedPromotion(context: RunContext): Promise<void> {
  const { config, logger } = context;
  const known = await readKnownStandby(context);
  if (known === undefined) return;
  using peers = await openPeerClient(standbyPeerSettings(config), logger);
  const text =
    'the standby was promoted, but has been erased or restored since, so do not switch clients to it. If the old primary still has its data, replicate from it again: stop etcd-syncer, run `etcd-syncer reset --force` at every instance, and start it again';
  await refuseLostPromotion(logger, async timeout =>
    (await isStandbyReplaced(peers.http, known, timeout)) ? text : undefined,
  );
}

/**
 * Throws STANDBY_INDEPENDENT if the members were started again without their data and the virtual members.
 *
 * @param seen stands in for the record, which exists only once an instance has been elected
 */
async function refuseIndependent(
  context: RunContext,
  http: PeerHttp,
  seen: SeenStandby | undefined,
): Promise<void> {
  const peerUrls = context.config.standbyPeers;
  const known =
    (await readKnownStandby(context)) ??
    (seen && { clusterId: seen.clusterId, virtualId: seen.virtual[0].id, peerUrls });
  if (known === undefined) return;
  const found = await findIndependentMembers(http, known);
  if (found.includes(undefined)) return;
  const [member] = found;
  if (member === undefined)
    throw new SyncerError('STANDBY_UNREACHABLE', "the standby's members have stopped responding");
  const { code, text } = independent(member);
  throw new SyncerError(code, text);
}

/** The process that removed the last virtual member may have died before that was durable. */
async function finishPromotion(
  { config, logger }: RunContext,
  http: PeerHttp,
  signal: AbortSignal,
): Promise<void> {
  const { clusterId, members } = await Promise.any(
    config.standbyPeers.map(url => fetchStandbyMembers(http, url)),
  );
  const real = members.filter(member => !(member.isLearner || isVirtual(member)));
  const cluster = { clusterId, real, virtual: members.filter(isVirtual) };
  await makePromotionDurable({ cluster, http, logger }, signal);
}

/** Removes the learner of the recorded promotion, which under --ha may be another instance's. */
async function removePromotedLearner(context: RunContext, clusterId: bigint): Promise<void> {
  const summary = await readRecordSummary(context.config.dataDir.standby);
  if (summary?.endReason?.kind !== 'promotion') return;
  const { learner: memberId } = summary;
  try {
    if (memberId === undefined) await removeStoredLearner(context);
    else await removeLearner(context, { clusterId, memberId });
  } catch (error) {
    context.logger.warn(
      { member_id: memberId?.toString(16), reason: errorText(error) },
      'could not remove the learner from the old primary: remove it with `etcdctl member remove`',
    );
  }
}
