import type { PromotionFacts } from '../records/promotion-facts.ts';

/** Where the histories of the old source and the promoted cluster part. */
export interface Fork {
  /** The old source's later changes are saved. */
  readonly commonRevision: number;
  /** The promoted cluster's later writes are its clients'. */
  readonly primaryRevision: number;
}

/**
 * A data directory that has missed the end of a rehearsal still has that rehearsal's revisions. Writes
 * that were replicated afterwards would then count as lost, so the primary record corrects them.
 *
 * @param planned the failback's common revision, which the operator may have given
 * @param recorded the one in the promoted cluster's primary record
 */
export function findFork(planned: number, facts: PromotionFacts, recorded = 0): Fork {
  const at = (revision: number): Fork => ({ commonRevision: revision, primaryRevision: revision });
  // Whatever the old source has shared, it ends where replication did.
  if (planned === 0)
    return { commonRevision: 0, primaryRevision: Math.max(facts.commonRevision ?? 0, recorded) };
  if (planned !== facts.commonRevision) return at(planned);
  const proven = recorded - (facts.uncommittedEntries ?? 0);
  if (proven > planned) return at(proven);
  return { commonRevision: planned, primaryRevision: facts.openRevision ?? planned };
}
