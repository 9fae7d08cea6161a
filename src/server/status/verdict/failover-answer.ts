import { findOptionBlockers } from '../../../promotion/option-blockers.ts';
import { failoverWith } from '../../../promotion/options.ts';
import { unseenMargin } from '../../../promotion/unseen-revisions.ts';
import { blockedBy, type FailoverStatus, undecided } from '../../../status/failover-status.ts';
import { situationOf } from '../situation.ts';
import type { Status } from '../status.ts';

/** Only a promotion or its dry run measures the standby's real rate. */
const SLOW_REVISIONS_PER_SECOND = 200;

/** Adds what only the server knows to a mode's answer: the promotion queue and options, and stalls. Pure. */
export function failoverOf(status: Status, ofMode: FailoverStatus): FailoverStatus {
  const { phase, promotion, stall } = status;
  const situation = situationOf(status);
  if (situation === 'promoted')
    return blockedBy({ message: 'the primary has no standby to fail over to' });
  if (status.outdated !== undefined && ofMode.answer === 'no')
    // That code's own message refers a command's user to the status.
    return ofMode.code === 'STANDBY_REMOVED' ? { ...ofMode, reason: status.outdated } : ofMode;
  if (situation === 'superseded') return undecided('ask the process that replicates now');
  if (phase === 'promoting') {
    const message = promotion?.rehearsal
      ? 'a rehearsal is just starting'
      : 'a promotion is already in progress';
    return blockedBy({ code: 'PROMOTE_UNDER_WAY', message });
  }
  if (ofMode.answer !== 'yes') return ofMode;
  if (stall !== undefined && stall.side !== 'source') return undecided('replication has stalled');
  return ofMode.via === undefined && mayExceedBumpLimit(status)
    ? undecided('the stored --bump-revision may need more time than --bump-limit allows')
    : ofMode;
}

function mayExceedBumpLimit({ promotion_options, positions, destination }: Status): boolean {
  const request = failoverWith(promotion_options);
  const margin = Math.max(request.bumpMargin ?? 0, unseenMargin({ isSourceAnswering: false }));
  const revisions = positions.source_revision + margin - destination.revision;
  const bumpSeconds = revisions / SLOW_REVISIONS_PER_SECOND;
  return findOptionBlockers(request, { bumpSeconds }).length > 0;
}
