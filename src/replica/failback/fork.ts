import type { PromotionFacts } from '../records/promotion-facts.ts';

/** Where the histories of the old source and the promoted cluster part. */
export interface Fork {
  /** The old source's later changes are saved. */
  readonly commonRevision: number;
  /** The promoted cluster's later writes are its clients'. */
  readonly primaryRevision: number;
  /** The promoted cluster's last revision before its clients could write, or an earlier one. */
  readonly openRevision: number;
}

/**
 * A data directory that has missed the end of a rehearsal still has that rehearsal's revisions. Writes
 * that were replicated afterwards would then count as lost, so the primary record corrects them.
 *
 * @param planned the failback's common revision, which the operator may have given
 * @param recorded the one in the promoted cluster's primary record
 */
export function findFork(planned: number, facts: PromotionFacts, recorded = 0): Fork {
  const { commonRevision: stored = 0, uncommittedEntries = 0 } = facts;
  const proven = recorded - uncommittedEntries;
  const areFactsCurrent = Math.max(planned, proven) <= stored;
  const openRevision = areFactsCurrent ? (facts.openRevision ?? stored) : Math.max(planned, proven);
  const at = (commonRevision: number, primaryRevision = commonRevision): Fork => ({
    commonRevision,
    primaryRevision,
    openRevision,
  });
  // Whatever the old source has shared, it ends where replication did.
  if (planned === 0) return at(0, Math.max(stored, recorded));
  if (planned !== facts.commonRevision) return at(planned);
  return proven > planned ? at(proven) : at(planned, openRevision);
}
