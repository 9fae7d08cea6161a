import { existsSync } from 'node:fs';
import { connectPrimary } from '../../archive/beside/connect-primary.ts';
import { checkArchive } from '../../archive/check/check-archive.ts';
import type { ArchiveReport } from '../../archive/check/report.ts';
import { errorText, SyncerError } from '../../base/errors/errors.ts';
import { utf8ToByteString } from '../../base/model/bytes.ts';
import { replaceFile } from '../../base/util/files.ts';
import { required } from '../../base/util/required.ts';
import { sourceCluster } from '../../clusters/cluster.ts';
import { isArchiveOnly } from '../../config/configuration.ts';
import type { Context } from '../../config/context.ts';
import type { Config } from '../../config/options.ts';
import { requireEndpoints } from '../../config/required.ts';
import type { EtcdClient } from '../../etcd/client/etcd-client.ts';
import { readHeader } from '../../etcd/client/header.ts';
import { readIdentities } from '../../history/archive/format/keys.ts';
import { openStore } from '../../history/archive/stores/open-store.ts';
import { Workspace } from '../../history/replay/workspace.ts';
import { modeOf } from '../modes.ts';
import { defaultWorkDir } from '../options/backup.ts';
import { cleanUpSignal, commandContext } from '../terminal/command-io.ts';
import type { CheckFlags } from './flags.ts';

export interface ArchiveOutcome {
  readonly report: ArchiveReport;
  /** False without a standby, and from a failover until the failback. */
  readonly hasStandby: boolean;
}

export async function checkArchiveOf(config: Config, flags: CheckFlags): Promise<ArchiveOutcome> {
  requireEndpoints('source', config);
  const { archiveEndpoint: endpoint, archiveIdentity, dataDir } = config;
  const context = commandContext(config);
  const identities = archiveIdentity === undefined ? [] : await readIdentities(archiveIdentity);
  using store = await openStore({ url: required(config.archive, '--archive'), endpoint });
  using workspace = await Workspace.create({
    parent: await defaultWorkDir(config),
    historyRoot: dataDir.timelines,
    signal: cleanUpSignal(),
  });
  let hasStandby = !isArchiveOnly(config);
  const connect = async (clusterId: bigint): Promise<EtcdClient> => {
    try {
      return await connectSource(context, clusterId);
    } catch (error) {
      const promoted = hasStandby ? await connectPromoted(context, clusterId) : undefined;
      if (promoted === undefined) throw error;
      hasStandby = false;
      return promoted;
    }
  };
  const options = { store, identities, connect, waitMs: flags.wait * 1_000, workspace };
  const report = await checkArchive(context, options);
  if (report.result === 'different' || report.objects?.hidden) await requestProof(context);
  return { report, hasStandby };
}

/** The service repairs what its own proof finds, and would otherwise wait for the daily one. */
async function requestProof({ config: { dataDir }, logger }: Context): Promise<void> {
  if (!existsSync(dataDir.archivedSlice)) return;
  await replaceFile(dataDir.proofRequest, '').catch((error: unknown) =>
    logger.warn({ reason: errorText(error) }, 'could not ask the service to repair the archive'),
  );
}

async function connectSource(context: Context, clusterId: bigint): Promise<EtcdClient> {
  using trial = await sourceCluster(context).connect();
  const found = await idAt(trial, context);
  if (found === clusterId) return await sourceCluster(context).connect({ clusterId });
  const text = `the archive belongs to cluster ${clusterId.toString(16)}, but the primary is cluster ${found.toString(16)}: check --archive and --source-endpoints`;
  throw new SyncerError('ARCHIVE_REFUSED', text, { isOtherCluster: true });
}

/** The service archives the destination only once that has been promoted. */
async function connectPromoted(
  context: Context,
  clusterId: bigint,
): Promise<EtcdClient | undefined> {
  const { openStandby } = modeOf(context.config);
  try {
    return await connectPrimary(context, { clusterId, side: 'destination' }, openStandby);
  } catch (error) {
    if (!(error instanceof SyncerError)) throw error;
    context.logger.info(
      { reason: errorText(error) },
      'could not compare the archive with the standby',
    );
    return undefined;
  }
}

async function idAt(client: EtcdClient, { config }: Context): Promise<bigint> {
  return (await readHeader(client, utf8ToByteString(config.checkpointPrefix))).clusterId;
}
