import { SyncerError } from '../../base/errors/errors.ts';
import type { FailbackStatus } from '../../status/switchover-status.ts';
import type { Status } from '../../server/status/status.ts';
import {
  describeFailbackStep,
  failbackOf,
  hasOutcome,
} from '../../server/status/text/failback-text.ts';
import { followAttempt, type Following, type Polled, type Polling } from '../service/follow.ts';

const POLLING: Polling = {
  intervalMs: 200,
  maxOutageMs: 0,
  outageText: reason =>
    `${reason}: the failback resumes when etcd-syncer starts; repeat this command to follow it`,
};

/** Prints each step of a failback from `first` on, and returns its last status. */
export async function followFailback(
  running: Polled,
  first: FailbackStatus,
  options: Pick<Following<FailbackStatus>, 'signal' | 'isPast' | 'output'>,
): Promise<FailbackStatus> {
  if (hasOutcome(first)) return first;
  return await followAttempt(running, {
    ...POLLING,
    ...options,
    describe: describeFailbackStep,
    attemptOf: status => status && sameFailback(status, first),
  });
}

/** Throws INTERRUPTED if the status no longer has this failback. */
export function sameFailback(status: Status, { started_at }: FailbackStatus): FailbackStatus {
  const failback = failbackOf(status);
  if (failback?.started_at === started_at) return failback;
  throw new SyncerError('INTERRUPTED', 'etcd-syncer was restarted: see `etcd-syncer status`');
}
