import { makeDirectory, removeFile } from '../../base/util/files.ts';
import type { DataDir } from '../../storage/data-dir/data-dir.ts';
import { readRecordedClusters, readRecordSummary, writeRecord } from '../records/leader-record.ts';
import { readPromotionFacts } from '../records/promotion-facts.ts';
import type { PromotionToUndo } from '../records/undo-record.ts';

/* What a promotion has left in the data directory. */

/** Returns undefined if the directory has no leader's record. */
export async function readPromotion(dataDir: DataDir): Promise<PromotionToUndo | undefined> {
  const clusters = await readRecordedClusters(dataDir.standby);
  const {
    learner = 0n,
    members = [],
    lastTerm: term = 0,
    leader: removedId,
    keepsHistory,
    endedAt,
  } = (await readRecordSummary(dataDir.standby)) ?? {};
  const facts = await readPromotionFacts(dataDir);
  const virtualUrls = facts.urlsByMember ?? facts.virtualUrls?.map(url => [url]) ?? [];
  const openRevision = facts.openRevision ?? facts.commonRevision ?? 0;
  return (
    clusters && {
      ...clusters,
      learner,
      members,
      term,
      removedId,
      virtualUrls,
      openRevision,
      commonRevision: facts.commonRevision,
      endedAt,
      keepsHistory,
    }
  );
}

/**
 * Lets this directory lead the standby again. The log and the learner stay. The new record has no log
 * map, so its leader reseeds all members.
 *
 * @param termLimit see `neutralResponse` in ../core/adoption.ts
 */
export async function reopen(
  dataDir: DataDir,
  promotion: PromotionToUndo | undefined,
  termLimit = 0,
): Promise<void> {
  if (promotion !== undefined)
    await writeRecord(dataDir.standby, promotion, { term: termLimit, places: undefined });
  await dataDir.standbyPromoted.remove();
}

/** Call this once the standby has been seeded, by this instance or another. */
export async function forgetPromotion(dataDir: DataDir): Promise<void> {
  await dataDir.ballast.release();
  await dataDir.standbySaved.remove();
  for (const path of [dataDir.promotionFacts, dataDir.standbySnapshot]) await removeFile(path);
}

/** Prepares this directory for a passive instance, after another one's undo. */
export async function erasePromotion(dataDir: DataDir): Promise<void> {
  await makeDirectory(dataDir.path);
  await forgetPromotion(dataDir);
  await reopen(dataDir, await readPromotion(dataDir));
}

/**
 * Call this when the standby has virtual members. A rehearsal is imported only once its promotion has
 * removed them all, so an undo has begun since, and resuming that promotion would take the standby
 * from it. Returns true if there was such a record.
 */
export async function eraseImportedRehearsal(dataDir: DataDir): Promise<boolean> {
  const summary = await readRecordSummary(dataDir.standby);
  // See `importPromotionKey`. No session has written such a record.
  const isImported = summary?.endedAt === 0 && summary.leader === undefined;
  if (isImported) await erasePromotion(dataDir);
  return isImported;
}
