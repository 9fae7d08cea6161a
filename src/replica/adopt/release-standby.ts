import { SyncerError, toSyncerError } from '../../base/errors/errors.ts';
import { admitIn } from '../../base/errors/state-table.ts';
import { makeDirectory, removeFile } from '../../base/util/files.ts';
import type { Context } from '../../config/context.ts';
import { requireEndpoints } from '../../config/required.ts';
import { identifyRaftSource } from '../../learner/membership/source-access.ts';
import type { ReleasedStandby } from '../../modes/commands.ts';
import type { DataDir } from '../../storage/data-dir/data-dir.ts';
import { recordLeft } from '../../storage/data-dir/left-learner.ts';
import { formatId } from '../../transport/peer-http.ts';
import { belongsTo, reservationIn } from '../member-lists/adoption-members.ts';
import { hasPublished } from '../member-lists/attributes.ts';
import { hasPromotionMark } from '../member-lists/promotion-mark.ts';
import { withStandbyPeers } from '../observe/locate-standby.ts';
import { openPeerClient, standbyPeerSettings } from '../peer/peer-client.ts';
import { adoptionFile } from '../records/adoption-record.ts';
import { withStoredDirection } from '../records/direction.ts';
import { isMarkedPromoted } from '../records/end-markers.ts';
import { readRecordedClusters } from '../records/leader-record.ts';
import { readStoredState } from '../records/stored-state.ts';
import { repeatAfterSetbacks } from '../standby-only/attempts.ts';
import { namesOf, sourceIn, withPlannedMembers } from '../standby-only/members.ts';
import { removeVirtualMembers } from '../standby-only/remove-virtual.ts';
import { findListener, hasLeader, type Survey, surveyCluster } from '../standby-only/survey.ts';
import { removeOwnLearners } from './own-learners.ts';
import { lockStopped } from './refusals.ts';

/**
 * `etcd-syncer leave --release-standby`: ends replication, and leaves two ordinary clusters. Unlike a
 * promotion, it skips no revisions. Every step can be repeated. Throws RELEASE_REFUSED.
 *
 * @param given with the configuration as the operator wrote it
 */
export async function releaseStandby(
  given: Context,
  signal: AbortSignal,
): Promise<ReleasedStandby> {
  requireEndpoints('source', given.config);
  await using _ = await lockStopped(given.config.dataDir);
  admitIn(await readStoredState(given.config.dataDir), 'leave --release-standby');
  const context = await withStandbyPeers({
    ...given,
    config: await withStoredDirection(given.config),
  });
  const { config, logger } = context;
  const { dataDir } = config;
  using peers = await openPeerClient(standbyPeerSettings(config), logger);
  const readSurvey = async (earlier?: Survey): Promise<Survey> =>
    withAdoptionMembers(await surveyCluster(peers.http, config.standbyPeers, logger, earlier));
  const survey = await readSurvey();
  const sourceId = await identifySource(context, survey);
  await requireOwnStandby(dataDir, survey, sourceId);
  await requireUnserved(survey, signal);

  // From here on, `run` does not replicate again.
  await makeDirectory(dataDir.path);
  const identity = await dataDir.identity.read();
  if (identity !== undefined) await recordLeft(dataDir, identity.memberId);
  if (identity !== undefined && sourceId !== undefined && sourceId !== identity.clusterId) {
    const text = `cluster ${formatId(sourceId)} has replaced the primary at its endpoints. If cluster ${formatId(identity.clusterId)} still exists, remove learner ${formatId(identity.memberId)} from it`;
    logger.warn({ code: 'SOURCE_CLUSTER_MISMATCH' }, text);
  }
  await adoptionFile(dataDir).remove();
  await dataDir.standbySaved.remove();
  const learners = sourceId === undefined ? undefined : await removeOwnLearners(context, sourceId);
  const options = { termLimit: Number.POSITIVE_INFINITY, logger, signal };
  await repeatAfterSetbacks(
    async () => removeVirtualMembers(await readSurvey(survey), options),
    logger,
    signal,
  );
  // With its record, a standby without virtual members would pass for a promoted one.
  if (!(await isMarkedPromoted(dataDir))) await removeFile(dataDir.standby);
  const { ports, real, remaining } = survey;
  return {
    clusterId: ports.clusterId,
    members: namesOf(real),
    wasStandby: remaining.length > 0,
    learners,
  };
}

/** An unfinished adoption's members have no names, and some may still be in flight. */
function withAdoptionMembers(survey: Survey): Survey {
  const reservation = reservationIn({ clusterId: survey.ports.clusterId, members: survey.listed });
  if (reservation === undefined || sourceIn(survey.listed) !== 0n) return survey;
  const real = survey.real.filter(member => !belongsTo(reservation, member));
  const listed = survey.virtual.length > 0 ? survey.virtual : [reservation];
  return {
    ...survey,
    real,
    remaining: listed,
    virtual: withPlannedMembers({ real, virtual: listed }),
  };
}

/** Returns undefined if the source is down, and the destination still has only its own data. */
async function identifySource(context: Context, { listed }: Survey): Promise<bigint | undefined> {
  try {
    return (await identifyRaftSource(context)).clusterId;
  } catch (error) {
    const { code, message } = toSyncerError(error);
    if (code !== 'SOURCE_UNREACHABLE') throw error;
    if (sourceIn(listed) === 0n) return undefined;
    throw refused(
      `${message}. If the primary is lost, use \`etcd-syncer promote --accept-loss\` instead`,
    );
  }
}

async function requireOwnStandby(
  dataDir: DataDir,
  survey: Survey,
  sourceId: bigint | undefined,
): Promise<void> {
  // A restore may have given the source another ID.
  const storedId = await dataDir.clusterId();
  const followed = sourceIn(survey.listed);
  const { clusterId } = survey.ports;
  if (clusterId === sourceId || clusterId === storedId)
    throw refused('the destination is the source: check --source-endpoints and --dest-endpoints');
  if (
    survey.remaining.length === 0 &&
    survey.listed.some(each => each.isLearner && !hasPublished(each))
  )
    throw refused(
      "the destination has etcd-syncer's learner, and so is a source: if the direction was reversed, swap --source-endpoints and --dest-endpoints",
    );
  const recorded =
    (await adoptionFile(dataDir).read())?.cluster.clusterId ??
    (await readRecordedClusters(dataDir.standby))?.standby;
  if ((recorded ?? clusterId) !== clusterId)
    throw refused(
      `the destination, cluster ${formatId(clusterId)}, is not the standby of ${dataDir}`,
    );
  const isNamed = followed !== 0n || reservationIn({ clusterId, members: survey.listed });
  if (survey.remaining.length > 0 && !isNamed)
    throw refused(`the members at ${namesOf(survey.remaining)} are not known to be virtual`);
  if (![0n, sourceId, storedId].includes(followed))
    throw refused(`the standby belongs to another primary, cluster ${formatId(followed)}`);
}

async function requireUnserved(survey: Survey, signal: AbortSignal): Promise<void> {
  if (survey.remaining.length > survey.real.length && (await hasLeader(survey, signal)))
    throw refused('an etcd-syncer is leading the standby: stop every instance first');
  if (hasPromotionMark(survey.listed))
    throw refused('the standby is being promoted: finish that with `etcd-syncer promote`');
  if (survey.unstarted !== undefined)
    throw refused(
      `the standby would have no quorum without its member at ${namesOf([survey.unstarted])}: start etcd-syncer, and start or remove that member first`,
    );
  const listener = await findListener(survey, signal);
  if (listener !== undefined)
    throw refused(
      `etcd-syncer is running at ${listener.peerUrls.join()}: stop every instance first`,
    );
}

function refused(reason: string): SyncerError {
  return new SyncerError('RELEASE_REFUSED', reason);
}
