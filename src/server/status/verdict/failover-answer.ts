import { blockedBy, type FailoverStatus, undecided } from '../fields/failover-status.ts';
import { situationOf } from '../situation.ts';
import type { Status } from '../status.ts';

/** Adds what only the server knows to a mode's answer: the promotion queue, and stalls. Pure. */
export function failoverOf(status: Status, ofMode: FailoverStatus): FailoverStatus {
  const { phase, promotion, stall } = status;
  const situation = situationOf(status);
  if (situation === 'promoted')
    return blockedBy({ message: 'the primary has no standby to fail over to' });
  if (status.outdated !== undefined && ofMode.answer === 'no') return ofMode;
  if (situation === 'superseded') return undecided('ask the process that replicates now');
  if (phase === 'promoting') {
    const message = promotion?.rehearsal
      ? 'a rehearsal is just starting'
      : 'a promotion is already in progress';
    return blockedBy({ code: 'PROMOTE_UNDER_WAY', message });
  }
  const isStalled = stall !== undefined && stall.side !== 'source';
  return isStalled && ofMode.answer === 'yes' ? undecided('replication has stalled') : ofMode;
}
