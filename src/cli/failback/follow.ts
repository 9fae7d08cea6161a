import { SyncerError } from '../../base/errors/errors.ts';
import type { FailbackStatus } from '../../contract/status/switchover-status.ts';
import type { RunningSyncer } from '../../server/admin-client.ts';
import { describeFailbackStep, hasOutcome } from '../../server/status/text/failback-text.ts';
import { follow, type Output, type Polling, StepPrinter } from '../service/follow.ts';

/** For Ctrl-C, once the service has the work. */
export const FAILBACK_CONTINUES =
  'the failback continues in the service: repeat this command to follow it, or run `etcd-syncer failback --abort`, which rolls it back until the overwrite begins';

const POLLING: Polling = {
  intervalMs: 200,
  maxOutageMs: 0,
  outageText: reason =>
    `${reason}: the failback resumes when etcd-syncer starts; repeat this command to follow it`,
};

/** Prints each step of a failback from `first` on, and returns its final status. */
export async function followFailback(
  running: Pick<RunningSyncer, 'call'>,
  first: FailbackStatus,
  signal: AbortSignal,
  output: Output = process.stderr,
): Promise<FailbackStatus> {
  if (hasOutcome(first)) return first;
  using steps = new StepPrinter(output);
  const show = (failback: FailbackStatus): void => {
    const { waiting_for: _, ...plain } = failback;
    steps.showWaiting(describeFailbackStep(plain), describeFailbackStep(failback));
  };
  show(first);
  return await follow(running, { ...POLLING, signal }, status => {
    if (status === undefined) return undefined;
    const failback = status.switchover?.failback;
    if (failback?.started_at !== first.started_at)
      throw new SyncerError('INTERRUPTED', 'etcd-syncer was restarted: see `etcd-syncer status`');
    if (hasOutcome(failback)) return failback;
    show(failback);
    return undefined;
  });
}
