import { SyncerError } from '../../base/errors/errors.ts';
import type { FailbackStatus } from '../../status/switchover-status.ts';
import type { Status } from '../../server/status/status.ts';
import {
  describeFailbackStep,
  failbackOf,
  hasOutcome,
} from '../../server/status/text/failback-text.ts';
import type { Output, Polled, Polling } from '../service/follow.ts';
import { followAttempt } from '../service/follow-attempt.ts';

const POLLING: Polling = {
  intervalMs: 200,
  maxOutageMs: 0,
  outageText: reason =>
    `${reason}: the failback resumes when etcd-syncer starts; repeat this command to follow it`,
};

interface Following {
  readonly signal: AbortSignal;
  /** Ends the following before the failback has an outcome. */
  readonly isPast?: (failback: FailbackStatus) => boolean;
  readonly output?: Output;
}

/** Prints each step of a failback from `first` on, and returns its last status. */
export async function followFailback(
  running: Polled,
  first: FailbackStatus,
  { isPast, ...options }: Following,
): Promise<FailbackStatus> {
  if (hasOutcome(first)) return first;
  return await followAttempt(running, {
    ...POLLING,
    ...options,
    describe: describeFailbackStep,
    attemptOf: status => status && sameFailback(status, first),
    ...(isPast && { isPast }),
  });
}

/** Throws INTERRUPTED if the status no longer has this failback. */
export function sameFailback(status: Status, { started_at }: FailbackStatus): FailbackStatus {
  const failback = failbackOf(status);
  if (failback?.started_at === started_at) return failback;
  throw new SyncerError('INTERRUPTED', 'etcd-syncer was restarted: see `etcd-syncer status`');
}
