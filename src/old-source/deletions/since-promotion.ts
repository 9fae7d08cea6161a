import { copyFile } from 'node:fs/promises';
import { join } from 'node:path';
import type { Context } from '../../config/context.ts';
import { keyFilterOf } from '../../config/key-filter.ts';
import { modeFacts } from '../../config/mode-facts.ts';
import type { Config } from '../../config/options.ts';
import type { PromotedCluster } from '../promoted-writes.ts';
import { beginDeletionLog, DELETIONS_FILE, readDeletionLog } from './deletion-log.ts';
import { recordDeletions } from './recorder.ts';

/** Records the promoted cluster's deletions until the failback. Never rejects. */
export async function recordSincePromotion(
  { config, logger, recorderWatches }: Context,
  { promotionId, openRevision, openPromoted, isCurrent }: PromotedCluster,
  signal: AbortSignal,
): Promise<void> {
  if (openRevision === undefined) return;
  const path = config.dataDir.evidence('promotedDeletions');
  const resume = async (): Promise<number> => {
    const log = await readDeletionLog(path);
    if (log?.promotionId === promotionId && log.after === openRevision) return log.revision;
    // A failback deletes this direction's files at once.
    if (isCurrent()) await beginDeletionLog(path, openRevision, promotionId);
    return openRevision;
  };
  const options = {
    path,
    resume,
    open: openPromoted,
    prefixes: keyFilterOf(config).destinationPrefixes,
    watches: recorderWatches,
    // etcd-syncer takes the lead back only from a cluster without open watches, and another
    // instance cannot close this one.
    watchesBriefly: modeFacts(config).leadsStandby && config.ha,
    isWanted: isCurrent,
    logger,
  };
  await recordDeletions(options, signal);
}

/** Gives a failback's folder the log of its promotion, if this instance has one. */
export async function copyDeletionLog(
  { dataDir }: Config,
  openRevision: number,
  folder: string,
): Promise<void> {
  const path = dataDir.evidence('promotedDeletions');
  if ((await readDeletionLog(path))?.after === openRevision)
    await copyFile(path, join(folder, DELETIONS_FILE));
}
