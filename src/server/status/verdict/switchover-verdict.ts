import { formatSeconds } from '../../../base/util/units.ts';
import type { Assessment } from '../../../status/assessment.ts';
import { configuredName, type Status } from '../status.ts';
import { type ActiveSwitchover, SWITCHOVER_STEPS } from '../text/switchover-text.ts';

/** A step that has no timeout counts as stuck after this long. It normally takes under a second. */
const STUCK_SECONDS = 10;
/** How long a rollback stays in the verdict. The status keeps it until the process exits. */
const ROLLBACK_SHOWN_MS = 600_000;

/** The steps that wait for as long as it takes. The others time out and roll back. */
const WHEN_STUCK: Partial<Record<ActiveSwitchover['step'], { effect: string; action: string }>> = {
  claiming: {
    effect: 'neither cluster accepts writes',
    action:
      "Start the primary's members, or restore their connection to etcd-syncer. If they are all stopped for good, run `etcd-syncer switchover --force`.",
  },
  promoting: {
    effect: 'neither cluster accepts writes',
    action:
      "Start the standby's members, or restore their connection to etcd-syncer. The switchover then completes automatically. If it does not although most are connected, stop every instance, and run `etcd-syncer promote --accept-loss --standby-only` for the standby.",
  },
  'rolling-back': {
    effect: 'the primary still depends on etcd-syncer for its quorum',
    action:
      "Leave etcd-syncer running, and start the primary's members. If the primary is permanently lost, run `etcd-syncer promote --accept-loss`.",
  },
};

export function assessSwitchover({
  step,
  step_seconds: seconds = 0,
  waiting_for,
  writes_resumed,
}: ActiveSwitchover): Assessment {
  const stuck = seconds > STUCK_SECONDS && !writes_resumed ? WHEN_STUCK[step] : undefined;
  if (stuck === undefined) {
    return {
      kind: 'switchover',
      seconds,
      state: 'warning',
      text: `Switchover in progress: ${writes_resumed ? 'the new primary accepts writes' : SWITCHOVER_STEPS[step]}`,
      detail: waiting_for === undefined ? '' : `Waiting for ${waiting_for}.`,
      action: 'Leave etcd-syncer running, and do not add or remove members of either cluster.',
    };
  }
  return {
    kind: `switchover stuck ${step}`,
    seconds,
    state: 'bad',
    text: `The switchover is stuck ${SWITCHOVER_STEPS[step]}: ${stuck.effect}`,
    detail: `It has been waiting ${formatSeconds(seconds)} for ${waiting_for ?? 'this step to end'}.`,
    action: stuck.action,
  };
}

/** Describes a recent rollback, as a problem of otherwise healthy replication, until a later operation. */
export function recentRollback(
  status: Status,
  nowMs: number,
): { readonly text: string; readonly action: string } | undefined {
  const { switchover, undo, source } = status;
  if (switchover?.attempt?.step !== 'rolled-back') return undefined;
  const { from, started_at, seconds = 0, error } = switchover.attempt;
  const isOvertaken = [switchover.failback, undo].some(
    each => each && each.started_at > started_at,
  );
  if (isOvertaken || (switchover.count > 0 && ![from, '0'].includes(source.cluster_id)))
    return undefined;
  if (nowMs > Date.parse(started_at) + seconds * 1_000 + ROLLBACK_SHOWN_MS) return undefined;
  // A standby that has been rebuilt since has another ID.
  const to = configuredName('destination', status);
  return {
    text: error?.message ?? 'the switchover was rolled back',
    action: `Fix the cause, and run \`etcd-syncer switchover --to=${to}\` again.`,
  };
}
