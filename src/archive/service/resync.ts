import { existsSync } from 'node:fs';
import { SyncerError, toSyncerError } from '../../base/errors/errors.ts';
import type { Context } from '../../config/context.ts';
import { requireKnownLearner } from '../../learner/membership/source-access.ts';
import { openSocket } from '../../server/admin-client.ts';
import type { ArchiveServiceStatus } from '../../server/status/archive-service.ts';
import { identifyByClientUrls } from '../../watch/identify.ts';
import { discardWatchLog, recordedClusterId } from '../../watch/record/journal.ts';
import { consentToFollow } from '../consent.ts';

/* `resync` without a standby: lets the history and the archive follow a restored or replaced primary. */

export interface ArchiveResync {
  readonly cluster_id: string;
  readonly reason: string;
  readonly dry_run: boolean;
  readonly asked_before: boolean;
}

interface ResyncRequest {
  readonly force: boolean;
  readonly dryRun: boolean;
}

/** Throws RESYNC_NOT_NEEDED unless there is a sign of a new history, or the request is forced. */
export async function requestResync(
  context: Context,
  { force, dryRun }: ResyncRequest,
  signal: AbortSignal,
): Promise<ArchiveResync> {
  const { dataDir } = context.config;
  if (!existsSync(dataDir.archiveOnly.path)) {
    const text = `${dataDir} is not the data directory of an archive without a standby: run this command on the service's host, as its user, with its --data-dir`;
    throw new SyncerError('DATA_DIR', text);
  }
  const { clusterId } = await identifyByClientUrls(context);
  const change = await findNewHistory(context, clusterId, signal);
  const refusal = change === undefined ? await findRefusal(context) : undefined;
  const reason =
    change ?? refusal ?? (force ? 'no sign of a restore, but --force was given' : undefined);
  if (reason === undefined) {
    const text =
      'the primary shows no sign of a restore, and no running service has refused the archive: start the service and check its status, or add --force';
    throw new SyncerError('RESYNC_NOT_NEEDED', text);
  }
  // If only the archive refuses, the recording is right and continues.
  const asked_before = existsSync(refusal ? dataDir.archiveConsent : dataDir.resyncRequest.path);
  if (!dryRun && !asked_before)
    await (refusal ? consentToFollow(dataDir) : dataDir.resyncRequest.write(reason));
  return { cluster_id: clusterId.toString(16), reason, dry_run: dryRun, asked_before };
}

/** Carries out a request, while nothing is recording. The history stays. A crash repeats it. */
export async function startOver({ config: { dataDir }, logger }: Context): Promise<void> {
  await dataDir.clear();
  await dataDir.clusterIds.remove();
  await discardWatchLog(dataDir);
  await consentToFollow(dataDir);
  await dataDir.resyncRequest.remove();
  logger.warn('starting a new timeline from the current primary, as requested by `resync`');
}

async function findNewHistory(
  context: Context,
  clusterId: bigint,
  signal: AbortSignal,
): Promise<string | undefined> {
  const { dataDir } = context.config;
  const knownId = (await dataDir.clusterId()) ?? (await recordedClusterId(dataDir));
  if (knownId !== undefined && knownId !== clusterId)
    return `the service has recorded another cluster, ${knownId.toString(16)}`;
  const divergence = await dataDir.sourceDiverged.read();
  if (divergence !== undefined) return divergence;
  try {
    await requireKnownLearner(context, (await dataDir.identity.read())?.memberId, signal);
    return undefined;
  } catch (error) {
    const { code, message } = toSyncerError(error);
    if (code !== 'SOURCE_HISTORY_DIVERGED') throw error;
    return message;
  }
}

async function findRefusal({ config }: Context): Promise<string | undefined> {
  using socket = await openSocket(config.dataDir);
  const status = (await socket?.call({ path: '/status' })) as ArchiveServiceStatus | undefined;
  const problem = status?.archive.problem;
  return problem?.code === 'ARCHIVE_REFUSED' ? problem.text : undefined;
}
