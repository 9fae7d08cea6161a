import { errorText } from '../../base/errors/errors.ts';
import { withTimeout } from '../../base/util/pause.ts';
import type { Context } from '../../config/context.ts';
import {
  estimateLostRevisions,
  extendEntries,
  MIN_SKIPPED_REVISIONS,
  type Outage,
  planSkip,
} from '../../promotion/skip-plan.ts';
import type { PendingSkip } from '../core/promotion-state.ts';
import type { ReplicaSession } from '../session/session.ts';
import type { Reported } from './promotable.ts';
import { readStandbyRevision } from './standby-revision.ts';

/* Keeps a running failover's skip up to date, since a cut-off source may still accept writes. */

const REVISION_TIMEOUT_MS = 3_000;

/** Uses the stored figures where this session has measured none. */
export async function readOutage({ config }: Context, { link }: ReplicaSession): Promise<Outage> {
  const { rate, msSinceCaughtUp } = link.leaderCommit;
  const { lastCaughtUp } = config.dataDir;
  const sinceMs = msSinceCaughtUp ?? (await lastCaughtUp.sinceMs()) ?? 0;
  return { rate: rate || ((await lastCaughtUp.rate()) ?? 0), seconds: sinceMs / 1_000 };
}

/** Estimates what a failover has to skip, which includes any revision that the source has reported. */
export async function estimateLoss(
  context: Context,
  session: ReplicaSession,
  { reportedRevision = 0, seenRevision = 0 }: Reported = {},
): Promise<number> {
  const { rate, seconds } = await readOutage(context, session);
  // Clients need not wait for the standby's revision if the usual skip is sure to be enough.
  const passed =
    (session.readiness.figures.sourceRevision ?? 0) + estimateLostRevisions(rate, seconds);
  const known = Math.max(reportedRevision, seenRevision > passed ? seenRevision : 0);
  const lead = known && known - (await lowerBoundOfRevision(context, session));
  return estimateLostRevisions(rate, seconds, lead);
}

/** A figure that is too low only makes the standby skip more. */
async function lowerBoundOfRevision(context: Context, session: ReplicaSession): Promise<number> {
  try {
    return await readStandbyRevision(
      context,
      session,
      false,
      withTimeout(session.ended, REVISION_TIMEOUT_MS),
    );
  } catch (error) {
    context.logger.warn({ reason: errorText(error) }, "could not read the standby's revision");
    return session.readiness.figures.sourceRevision ?? 0;
  }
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
  if (jump > 0 || from === undefined || node.leader.endReason?.kind === 'rehearsal')
    return { owed, jump };
  const progress = { skipped: revision - from, owed };
  const kept = { skipCompaction, keepWatches: !node.leader.skip.isResetDue };
  return { owed: extendEntries(progress, outage, kept, readiness.figures), jump };
}
