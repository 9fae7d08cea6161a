import type { KnownPromotion } from '../../clusters/primary/promoted-data.ts';
import type { DataDir } from '../../storage/data-dir/data-dir.ts';
import { TERMS_PER_LEADERSHIP } from '../core/terms.ts';
import { readRecordedClusters, readRecordSummary } from './leader-record.ts';
import { readPromotionFacts } from './promotion-facts.ts';

/** Returns undefined if the directory has no leader's record. */
export async function readKnownPromotion(dataDir: DataDir): Promise<KnownPromotion | undefined> {
  const clusters = await readRecordedClusters(dataDir.standby);
  if (clusters === undefined) return undefined;
  const summary = await readRecordSummary(dataDir.standby);
  // That is all that `promote --standby-only` leaves here, through its key.
  const { commonRevision } = await readPromotionFacts(dataDir);
  return {
    primary: clusters.standby,
    standby: clusters.source,
    term: Math.max(summary?.lastTerm ?? 0, TERMS_PER_LEADERSHIP),
    isRecordedLocally: summary?.endReason !== undefined || commonRevision !== undefined,
  };
}
