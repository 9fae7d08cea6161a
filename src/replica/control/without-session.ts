import type { RecordedError } from '../../base/errors/error-log.ts';
import {
  blockedBy,
  CAN_FAIL_OVER,
  type FailoverStatus,
  undecided,
} from '../../status/failover-status.ts';
import { promotedElsewhere } from '../member-lists/promotion-mark.ts';
import { type CampaignBlocker, findCampaignBlocker } from '../core/role.ts';
import { describeFailoverBlocker } from '../promote/failover-blocker.ts';
import type { Direction } from './direction.ts';
import type { PassiveFacts } from './passive-period.ts';

const code = 'PROMOTE_INCONSISTENT';

const WITHOUT_CAMPAIGN: Record<CampaignBlocker, FailoverStatus> = {
  'unfinished-promotion': undecided('an interrupted promotion has to be finished first'),
  'promoted-elsewhere': blockedBy(promotedElsewhere()),
  'no-record': blockedBy({ code, message: 'this instance has no data of the primary yet' }),
};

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
    const { blocker, passive: progress } = direction.ha.status;
    if (blocker?.side === 'destination') return blockedBy(blocker);
    const { passive } = direction.ha;
    if (passive !== undefined) return answerAsPassive(passive, progress?.lacks_entries === true);
  }
  if (direction?.needsSource)
    return blockedBy({ code, message: 'this instance has never replicated to the standby' });
  return failure ? blockedBy(failure) : undecided('this instance is connecting to the standby');
}

/** Makes a failover's two decisions: whether to campaign, and whether the new session can promote. */
export function answerAsPassive(
  facts: Omit<PassiveFacts, 'cluster'>,
  mayLackEntries: boolean,
): FailoverStatus {
  const blocker = findCampaignBlocker(facts);
  if (blocker !== undefined) return WITHOUT_CAMPAIGN[blocker];
  const newSession = { ...facts, isLeading: false, confirmed: 0, lacksSnapshot: false };
  const message = describeFailoverBlocker(newSession);
  if (message !== undefined) return blockedBy({ code, message });
  // Only a leader learns whether a member needs a snapshot.
  return mayLackEntries
    ? undecided('this instance may lack entries that the standby needs')
    : CAN_FAIL_OVER;
}

function isSearchFailure(error: RecordedError): boolean {
  return error.code === 'STANDBY_UNREACHABLE' || error.code === 'STANDBY_INDEPENDENT';
}
