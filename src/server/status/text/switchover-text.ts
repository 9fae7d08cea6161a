import { formatTime } from '../../../base/util/units.ts';
import type { SwitchoverAttempt, SwitchoverStatus } from '../../../status/switchover-status.ts';

/** The steps of a switchover that has no outcome yet. */
export const SWITCHOVER_STEPS = {
  adopting: 'adding virtual members to the primary',
  fencing: 'fencing the primary and draining its last writes to the standby',
  claiming: 'making the fence permanent',
  promoting: 'promoting the standby',
  'rolling-back': 'rolling back',
} as const;

export const ROLLBACK_SUSPENDED =
  'a failover has overtaken the rollback of a switchover, so the old primary keeps its virtual members until `etcd-syncer failback`';

export type ActiveSwitchover = SwitchoverAttempt & { readonly step: keyof typeof SWITCHOVER_STEPS };

/** Returns the switchover that is in progress, if any. */
export function activeSwitchover(
  status: SwitchoverStatus | undefined,
): ActiveSwitchover | undefined {
  const attempt = status?.attempt;
  const isActive = attempt !== undefined && Object.hasOwn(SWITCHOVER_STEPS, attempt.step);
  return isActive ? (attempt as ActiveSwitchover) : undefined;
}

export function describeSwitchoverStep({ step, waiting_for }: ActiveSwitchover): string {
  const waiting = waiting_for === undefined ? '' : `: waiting for ${waiting_for}`;
  return `${SWITCHOVER_STEPS[step]}${waiting}`;
}

/** Describes the direction and the latest attempt; undefined if there has been no switchover. */
export function describeSwitchovers(status: SwitchoverStatus): string | undefined {
  const { count, reversed, attempt } = status;
  const active = activeSwitchover(status);
  const roles = reversed ? 'REVERSED from the configuration' : 'as configured';
  const parts = [
    ...(active === undefined ? [] : [describeSwitchoverStep(active)]),
    ...(attempt?.step === 'rolled-back'
      ? [`rolled back, started at ${formatTime(attempt.started_at)}`]
      : []),
    ...(status.rollback_suspended ? [ROLLBACK_SUSPENDED] : []),
    ...(count === 0 ? [] : [`${count} completed (counting failbacks), roles are ${roles}`]),
  ];
  return parts.length === 0 ? undefined : parts.join('; ');
}
