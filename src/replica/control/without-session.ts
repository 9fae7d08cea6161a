import type { RecordedError } from '../../base/errors/error-log.ts';
import {
  blockedBy,
  CAN_FAIL_OVER,
  type FailoverStatus,
  undecided,
} from '../../server/status/fields/failover-status.ts';
import type { Direction } from './direction.ts';

const code = 'PROMOTE_INCONSISTENT';

/**
 * Says whether a failover would get the session that it needs. /status shows the answer, and a
 * promotion or dry run that is waiting acts on it.
 *
 * @param sinceMs earlier errors are ignored, because the standby may have been repaired since
 */
export function answerWithoutSession(
  direction: Pick<Direction, 'role' | 'ha' | 'needsSource'> | undefined,
  errors: readonly RecordedError[],
  sinceMs: number,
): FailoverStatus {
  const failure = errors.findLast(
    error => isSearchFailure(error) && Date.parse(error.at) >= sinceMs,
  );
  if (failure?.code === 'STANDBY_INDEPENDENT') return blockedBy(failure);
  // While no instance is active, the one that is asked to fail over takes over without the source.
  if (direction?.role === 'passive' && direction.ha) {
    const { blocker, standby } = direction.ha.status;
    if (blocker?.side === 'destination') return blockedBy(blocker);
    if (!standby?.confirmed)
      return blockedBy({ code, message: 'this instance has no data of the source yet' });
    return standby.lacks_entries
      ? undecided('this instance may lack entries that the standby needs')
      : CAN_FAIL_OVER;
  }
  if (direction?.needsSource)
    return blockedBy({ code, message: 'this instance has never replicated to the standby' });
  return failure ? blockedBy(failure) : undecided('this instance is connecting to the standby');
}

function isSearchFailure(error: RecordedError): boolean {
  return error.code === 'STANDBY_UNREACHABLE' || error.code === 'STANDBY_INDEPENDENT';
}
