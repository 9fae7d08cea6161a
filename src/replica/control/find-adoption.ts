import { isRetried, isSourceFailure } from '../../base/errors/error-codes.ts';
import { errorText, SyncerError, toSyncerError } from '../../base/errors/errors.ts';
import { isVirtual } from '../../base/model/virtual-members.ts';
import { orAborted } from '../../base/util/or-aborted.ts';
import { pause } from '../../base/util/pause.ts';
import { retry } from '../../base/util/retry.ts';
import { readHeaderAnonymously } from '../../clusters/ask-endpoint.ts';
import { sourceCluster } from '../../clusters/cluster.ts';
import { readClusterView } from '../../clusters/primary/read.ts';
import { isOvertaken } from '../../clusters/primary/review.ts';
import type { Config } from '../../config/options.ts';
import { MIN_SKIPPED_REVISIONS } from '../../promotion/skip-plan.ts';
import { toNumber } from '../../etcd/client/int64.ts';
import { findCluster, refuseOtherSource } from '../../learner/membership/learner-member.ts';
import type { SourceAccess } from '../../learner/membership/source-access.ts';
import type { ModeContext } from '../../server/mode.ts';
import { refuseIfLeft } from '../../storage/data-dir/left-learner.ts';
import type { ClusterView } from '../../transport/discovery.ts';
import type { PeerHttp } from '../../transport/peer-http.ts';
import { hasPublished } from '../member-lists/attributes.ts';
import { fetchInstance } from '../member-lists/instance-info.ts';
import { learnerIn } from '../member-lists/learner-mark.ts';
import { isOwn } from '../member-lists/own-members.ts';
import { leadershipOf } from '../core/terms.ts';
import { findStrayMembers } from '../failback/stray-members.ts';
import { CONFIRM_MS, FAST_POLL_MS } from '../observe/standby-members.ts';
import { ClientPorts, type ClientPortsOptions } from '../peer/client-ports.ts';
import type { PeerClient } from '../peer/peer-client.ts';
import { PeerPorts } from '../peer/peer-ports.ts';
import type { AdoptionRecord } from '../records/adoption-record.ts';
import { isSyncerLearner } from '../records/dispute.ts';
import { isMarkedPromoted } from '../records/end-markers.ts';
import type { InstanceList } from '../records/instance-list.ts';
import { urlsOf } from '../records/known-clusters.ts';
import { readRecordedClusters, readRecordSummary } from '../records/leader-record.ts';
import { sourceIn } from '../standby-only/members.ts';
import { importPromotionKey, readView } from '../standby-only/promotion-key.ts';
import { collectResults } from '../standby-only/survey.ts';
import { detectStage, type Stage } from '../adopt/detect.ts';
import { yieldLearnerSlot } from '../adopt/own-learners.ts';
import { planAdoption } from '../adopt/plan.ts';
import { waitingFor } from '../adopt/refusals.ts';
import { superseded } from './advise-overwrite.ts';

const MAX_DELAY_MS = 2_000;
const SOURCE_TIMEOUT_MS = 3_000;

interface FindAdoptionOptions {
  readonly source: SourceAccess;
  readonly sourceId: bigint;
  /** For the destination's peer ports. */
  readonly peers: PeerClient;
  readonly instances: InstanceList;
  /** Makes the configuration have the destination's peer URLs. */
  readonly locate: () => Promise<void>;
  readonly askInstances: () => Promise<void>;
  /** See `SwitchoverSync.isOtherFailingBack`. */
  readonly isOtherFailingBack: () => boolean;
  /** See `RecordWatcher.recoverDirection`. */
  readonly recoverDirection: () => Promise<void>;
}

/**
 * Returns the adoption that the destination needs; undefined if it is a standby, or was this source's
 * until its promotion. Retries until one of these is certain. Throws ADOPTION_REFUSED.
 */
export async function findAdoption(
  context: ModeContext,
  options: FindAdoptionOptions,
): Promise<AdoptionRecord | undefined> {
  const { logger, errors, signal } = context;
  return await retry(() => orAborted(findOnce(context, options), signal), {
    logger,
    signal,
    what: 'set up the standby',
    maxDelayMs: MAX_DELAY_MS,
    onRetry: error => void errors.record(error),
  });
}

/** Rolls an interrupted adoption back if the options have come to name another cluster. */
export function resumed(record: AdoptionRecord, { standbyPeers }: Config): AdoptionRecord {
  const isWanted = record.cluster.real.some(member => isOwn(member, standbyPeers));
  return isWanted || record.step === 'preparing' ? record : { ...record, step: 'rolling-back' };
}

async function findOnce(
  context: ModeContext,
  options: FindAdoptionOptions,
): Promise<AdoptionRecord | undefined> {
  const { config, signal } = context;
  const { sourceId, peers, locate } = options;
  await locate();
  const stage = await detectLastingStage(context, peers.http, sourceId);
  if (stage.kind === 'reserved') return { ...stage.record, sourceId };
  if (stage.kind === 'standby' || (await hasEnded(config))) return undefined;

  // To the checks below, a released standby looks like a promoted one.
  const identity = await config.dataDir.identity.read();
  if (identity !== undefined) await refuseIfLeft(config.dataDir, identity.memberId);
  const { view, adoptionBlocker } = stage;
  // The destination may have been down when the source was identified.
  await options.recoverDirection();
  if (await isPromoted(context, options, view)) return undefined;
  // A failback may have reversed the direction already, but shares that only once it has ended.
  if (options.isOtherFailingBack()) throw waitingFor("the end of another instance's failback");
  if (adoptionBlocker !== undefined) throw adoptionBlocker;
  try {
    if (config.ha) await followReversal(context, options, view);
    const { record } = await planAdoption(context, { view, peers, signal });
    refuseOtherSource({ clusterId: sourceId }, record.sourceId);
    return record;
  } catch (error) {
    throw await explainSourceFailure(context, error);
  }
}

/** A failover is the usual response to a lost source, so the error must say that there is nothing to promote. */
async function explainSourceFailure(context: ModeContext, error: unknown): Promise<unknown> {
  const { dataDir } = context.config;
  const { code, message } = toSyncerError(error);
  if (!(isSourceFailure(code) && isRetried(code))) return error;
  if ((await dataDir.clusterId()) !== undefined) await refuseMissedReversal(context);
  if ((await readRecordSummary(dataDir.standby)) === undefined) return error;
  const text = `the standby was erased or replaced, and cannot be filled again until the primary responds (${message})`;
  return new SyncerError('STANDBY_INDEPENDENT', text);
}

/** A source that has been seeded has no leader without etcd-syncer, so waiting for it would never end. */
async function refuseMissedReversal(context: ModeContext): Promise<void> {
  const isSeeded = async (): Promise<boolean> =>
    learnerIn((await findStrayMembers(context))?.members ?? []) !== undefined;
  if (!(await isSeeded())) return;
  // A former standby that has just started serves old lists.
  await pause(CONFIRM_MS, context.signal);
  if (await isSeeded()) throw superseded(context, 'the source has become a standby');
}

/** A former source that has just started serves old lists, which lack its virtual members. */
async function detectLastingStage(
  context: ModeContext,
  http: PeerHttp,
  sourceId: bigint,
): Promise<Stage> {
  const { config, signal } = context;
  const mayReplay = (await config.dataDir.clusterId()) !== undefined && !(await hasEnded(config));
  const makeWay = config.ha ? () => yieldLearnerSlot(context, sourceId) : undefined;
  for (let waitedMs = 0; ; waitedMs += FAST_POLL_MS) {
    const stage = await detectStage(context, http, makeWay);
    if (stage.kind !== 'ordinary' || !mayReplay || waitedMs >= CONFIRM_MS) return stage;
    await pause(FAST_POLL_MS, signal);
  }
}

async function hasEnded({ dataDir }: Config): Promise<boolean> {
  const summary = await readRecordSummary(dataDir.standby);
  return summary?.endReason !== undefined || (await isMarkedPromoted(dataDir));
}

/** A cluster that was created again may have the same ID, but has never removed a virtual member. */
async function isPromoted(
  context: ModeContext,
  { sourceId, peers: { http, tls: peerTls } }: FindAdoptionOptions,
  { clusterId, members: listed }: ClusterView,
): Promise<boolean> {
  const { config, logger } = context;
  const { dataDir } = config;
  const leader = (await readRecordSummary(dataDir.standby))?.leader;
  const members = listed.filter(hasPublished);
  if ((await readRecordedClusters(dataDir.standby))?.standby === clusterId) {
    if (leader === undefined) return true;
    const ports = new PeerPorts(http, clusterId, logger);
    const { values } = await collectResults(
      members.map(member => ports.hasRemoved(member, leader)),
    );
    if (values.includes(true)) return true;
  }
  // After a failback or a switchover, the cluster has a learner, and its record stays.
  if (listed.some(isSyncerLearner)) return false;
  // The source's login is not sent to a cluster that has never been a standby.
  const options = { members, http, peerTls };
  using clientPorts = new ClientPorts(context, options);
  const [port] = (await clientPorts.find()).flat();
  using anonymous = port?.connect({ isAnonymous: true });
  const header = anonymous && (await readHeaderAnonymously(anonymous, 'destination'));
  const mayBePromoted =
    leadershipOf(toNumber(header?.raft_term)) > 1 ||
    toNumber(header?.revision) > MIN_SKIPPED_REVISIONS;
  if (!mayBePromoted || (await isSourcePromotedLater(context, options))) return false;
  return await importPromotionKey(context, options, sourceId);
}

/**
 * A destination that was forced during a switchover keeps the record of its own, earlier promotion. A
 * new data directory that imported it would be outdated at once, and again after each `reset`. The
 * adoption's refusal lets the operator choose a cluster instead.
 */
async function isSourcePromotedLater(
  context: ModeContext,
  ports: ClientPortsOptions,
): Promise<boolean> {
  const { config, logger } = context;
  if ((await config.dataDir.clusterId()) !== undefined) return false;
  const readSource = async () => {
    using client = await sourceCluster(context).connect();
    return await readClusterView(client, config.checkpointPrefix);
  };
  // The source of a promoted cluster may be down for good. Importing the promotion changes neither.
  const source = await orAborted(readSource(), AbortSignal.timeout(SOURCE_TIMEOUT_MS)).catch(
    error => void logger.info({ reason: errorText(error) }, "could not read the source's record"),
  );
  const destination = source && (await readView(context, ports));
  return destination !== undefined && source !== undefined && isOvertaken({ source, destination });
}

/**
 * If the source is the destination's standby, the instances at its virtual members have reversed the
 * direction before this one first ran. Their record then ends this direction.
 */
async function followReversal(
  { config, signal }: ModeContext,
  { source: { http, client }, instances, askInstances }: FindAdoptionOptions,
  destination: ClusterView,
): Promise<void> {
  const { clusterId, members } = await findCluster({
    http,
    source: client,
    sourcePeers: config.sourcePeers,
  });
  if (sourceIn(members) !== destination.clusterId) return;
  const urls = urlsOf(members.filter(isVirtual), 'peerUrls');
  const { values } = await collectResults(
    urls.map(url => fetchInstance(http, url, clusterId, signal)),
  );
  await instances.update(
    values.map(({ url }) => url),
    false,
  );
  await askInstances();
  throw waitingFor(
    "another instance's record of a switchover, because the source is a standby of the destination. If none has one, swap --source-endpoints and --dest-endpoints",
  );
}
