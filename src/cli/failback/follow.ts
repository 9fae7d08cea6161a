import { SyncerError } from '../../base/errors/errors.ts';
import type { FailbackStatus } from '../../contract/status/switchover-status.ts';
import type { RunningSyncer } from '../../server/admin-client.ts';
import { describeFailbackStep, hasOutcome } from '../../server/status/text/failback-text.ts';
import { follow, type Output, type Polling, StepPrinter } from '../service/follow.ts';

/** For Ctrl-C, once the service has the work. */
export const FAILBACK_CONTINUES =
  'the failback continues in the service: repeat this command to follow it, or run `etcd-syncer failback --abort`, which rolls it back until the overwrite begins';

/** A step passes many short checks. What it waits for is worth a line only if it takes this long. */
const STALL_MS = 5_000;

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
  let latest = { step: '', text: '', sinceMs: 0 };
  const show = (failback: FailbackStatus): void => {
    const { waiting_for: _, ...plain } = failback;
    const text = describeFailbackStep(failback);
    if (failback.step !== latest.step) steps.show(describeFailbackStep(plain));
    if (text !== latest.text) latest = { step: failback.step, text, sinceMs: performance.now() };
    else if (performance.now() - latest.sinceMs >= STALL_MS) steps.show(text);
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
