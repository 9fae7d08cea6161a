import type { FailbackStatus } from '../../../contract/status/switchover-status.ts';
import type { Status } from '../status.ts';

const STEPS: Readonly<Record<FailbackStatus['step'], string>> = {
  adopting: 'adding virtual members to the old primary',
  fencing: 'fencing the old primary',
  saving: "saving the old primary's data",
  seeding: "overwriting the old primary with the promoted cluster's data",
  'rolling-back': 'rolling back',
  completed: 'completed',
  'rolled-back': 'rolled back',
};

export function hasOutcome({ step }: FailbackStatus): boolean {
  return step === 'completed' || step === 'rolled-back';
}

/** True if the process has completed a failback, and no promotion or switchover has followed. */
export function hasFailedBack({ switchover, phase, source }: Status): boolean {
  const { step, to } = switchover?.failback ?? {};
  const isPromoted = phase === 'promoting' || phase === 'promoted';
  return step === 'completed' && !isPromoted && (source.cluster_id ?? to) === to;
}

export function describeFailbackStep({ step, waiting_for }: FailbackStatus): string {
  return waiting_for === undefined ? STEPS[step] : `${STEPS[step]}: waiting for ${waiting_for}`;
}
