/* A mirror's allowance for lost writes, for a failover and for its prediction in /status. Pure. */

/**
 * Bounds on the revisions that are skipped beyond the highest known one when the source is
 * unreachable. The margin is small, because a leader sends entries as it appends them, and clients
 * wait for every skipped revision. A promotion exceeds the maximum only if that fits --bump-limit.
 */
export const MIN_UNSEEN_REVISIONS = 1_000;
const MAX_UNSEEN_REVISIONS = 20_000;

interface Outage {
  readonly isSourceAnswering: boolean;
  readonly msSinceCaughtUp?: number | undefined;
  /** In entries per second. */
  readonly sourceRate?: number | undefined;
}

/**
 * Estimates how many revisions an unreachable source may have assigned beyond the known ones,
 * assuming that it kept its rate since replication was last caught up.
 */
export function unseenRevisions({
  isSourceAnswering,
  msSinceCaughtUp = 0,
  sourceRate = 0,
}: Outage): number {
  return isSourceAnswering
    ? 0
    : MIN_UNSEEN_REVISIONS + Math.ceil((sourceRate * msSinceCaughtUp) / 1_000);
}

/** Returns how many revisions, or raft entries, a promotion allows for beyond the known ones. */
export function unseenMargin(outage: Outage): number {
  return Math.min(MAX_UNSEEN_REVISIONS, unseenRevisions(outage));
}
