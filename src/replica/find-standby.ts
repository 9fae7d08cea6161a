import { errorText, toSyncerError } from '../base/errors/errors.ts';
import type { TlsSource } from '../base/tls/tls.ts';
import { retry } from '../base/util/retry.ts';
import type { RunContext } from '../config/context.ts';
import { removeLearner, removeStoredLearner } from '../sources/raft/remove-learner.ts';
import { PeerHttp } from '../transport/peer-http.ts';
import { makePromotionDurable } from './adoption/adopter.ts';
import { discoverStandby, fetchStandbyMembers, isVirtual, type StandbyCluster } from './cluster.ts';
import { markStandbyPromoted } from './end-markers.ts';
import { readRecordedClusters, readRecordSummary } from './record-file.ts';

const MAX_DELAY_MS = 2_000;

interface FindStandbyOptions {
  readonly tls: TlsSource;
  readonly sourceId: bigint;
  /** See `discoverStandby`. */
  readonly hasEnded: boolean;
  /** The standby's cluster ID, if this process has seen its virtual members. */
  readonly seenId?: bigint | undefined;
  readonly signal: AbortSignal;
}

/**
 * Calls `discoverStandby`, retrying for as long as the standby is unreachable. If a promotion has
 * removed the virtual members, performs its last steps and throws STANDBY_REMOVED.
 */
export async function findStandby(
  context: RunContext,
  { tls, sourceId, hasEnded, seenId, signal }: FindStandbyOptions,
): Promise<StandbyCluster> {
  const { config, logger, errors } = context;
  const { standbyPeers, dataDir } = config;
  // Under --ha, an instance may miss a promotion altogether.
  const knownId = config.ha
    ? (seenId ?? (await readRecordedClusters(dataDir.standby))?.standby)
    : undefined;
  const http = new PeerHttp(tls);
  try {
    return await retry(() => discoverStandby(http, standbyPeers, sourceId, hasEnded, knownId), {
      logger,
      signal,
      what: "read the standby's member list",
      maxDelayMs: MAX_DELAY_MS,
      onRetry: error => void errors.record(error),
    });
  } catch (error) {
    if (toSyncerError(error).code === 'STANDBY_REMOVED') {
      if (hasEnded) await finishPromotion(context, http, signal);
      await removePromotedLearner(context, sourceId);
      await markStandbyPromoted(dataDir);
    }
    throw error;
  } finally {
    http.close();
  }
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
  if (summary?.hasEnded !== true) return;
  const { learner: memberId } = summary;
  try {
    if (memberId === undefined) await removeStoredLearner(context);
    else await removeLearner(context, { clusterId, memberId });
  } catch (error) {
    context.logger.warn(
      { member_id: memberId?.toString(16), reason: errorText(error) },
      'could not remove the learner from the source: remove it with `etcdctl member remove`',
    );
  }
}
