import type { Context } from '../../config/context.ts';
import {
  extendEntries,
  MIN_SKIPPED_REVISIONS,
  type Outage,
  planSkip,
} from '../../server/promotion/skip-plan.ts';
import type { PendingSkip } from '../core/promotion-state.ts';
import type { ReplicaSession } from '../session/session.ts';

/* Keeps a running failover's skip up to date, since a cut-off source may still accept writes. */

/** Uses the stored figures where this session has measured none. */
export async function readOutage({ config }: Context, { link }: ReplicaSession): Promise<Outage> {
  const { rate, msSinceCaughtUp } = link.leaderCommit;
  const { lastCaughtUp } = config.dataDir;
  const sinceMs = msSinceCaughtUp ?? (await lastCaughtUp.sinceMs()) ?? 0;
  return { rate: rate || ((await lastCaughtUp.rate()) ?? 0), seconds: sinceMs / 1_000 };
}

/**
 * Extends the recorded skip if it would not pass the revisions that a rehearsal's clients have
 * seen, or those of an outage that has grown.
 *
 * @param revisionAtEnd the revision before the first round, if this process has written that
 */
export function pendingSkip(
  { node, options, readiness }: ReplicaSession,
  outage: Outage,
  revision: number,
  revisionAtEnd: number | undefined,
): PendingSkip {
  const { owed, jump, isSkipping, keepsHistory: skipCompaction } = node.leader.skip;
  const rehearsed = (options.undo?.()?.seenRevision ?? 0) + MIN_SKIPPED_REVISIONS - revision;
  if (!isSkipping && rehearsed > owed + jump) {
    const plan = planSkip(rehearsed, { skipCompaction }, readiness.figures);
    return { owed: plan.written, jump: plan.jump };
  }
  const from = isSkipping ? revisionAtEnd : revision;
  if (jump > 0 || from === undefined || node.leader.ending?.kind === 'rehearsal')
    return { owed, jump };
  const progress = { skipped: revision - from, owed };
  const kept = { skipCompaction, keepWatches: !node.leader.skip.isResetDue };
  return { owed: extendEntries(progress, outage, kept, readiness.figures), jump };
}
