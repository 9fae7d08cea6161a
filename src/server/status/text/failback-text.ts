import { isRehearsalOpen } from '../../../status/rehearsal-status.ts';
import type { FailbackStatus } from '../../../status/switchover-status.ts';
import type { Status } from '../status.ts';

const STEPS: Readonly<Record<FailbackStatus['step'], string>> = {
  adopting: 'adding virtual members to the old primary',
  fencing: 'fencing the old primary',
  saving: "saving the old primary's data",
  permitting: 'permitting the overwrite of the old primary',
  reversing: 'reversing the direction',
  seeding: "overwriting the old primary with the promoted cluster's data",
  'rolling-back': 'rolling back',
  completed: 'completed',
  'rolled-back': 'rolled back',
};

/** An instance of 0.6.0 reports a replica's failback only among its switchovers. */
export function failbackOf({ failback, switchover }: Status): FailbackStatus | undefined {
  return failback ?? switchover?.failback;
}

/** True until a mirror's failback has handed the old primary over to replication. */
export function isPreparing({ step, interrupted }: FailbackStatus): boolean {
  return (step === 'saving' || step === 'permitting') && interrupted !== true;
}

export function hasOutcome({ step }: FailbackStatus): boolean {
  return step === 'completed' || step === 'rolled-back';
}

/** True if a failback is complete, and no promotion, switchover or open rehearsal has followed. */
export function hasFailedBack(status: Status): boolean {
  const { switchover, phase, source, primary_record } = status;
  if (phase === 'rehearsing' || isRehearsalOpen(status)) return false;
  // A restart forgets the failback. But only a failback makes a promoted cluster the source.
  const isPromotedSource =
    primary_record?.cause === 'promotion' && primary_record.cluster_id === source.cluster_id;
  if (switchover?.failback === undefined && switchover?.count)
    return isPromotedSource && phase === 'replicating';
  const { step, to } = switchover?.failback ?? {};
  const isPromoted = phase === 'promoting' || phase === 'promoted';
  return step === 'completed' && !isPromoted && (source.cluster_id ?? to) === to;
}

export function describeFailbackStep({ step, waiting_for }: FailbackStatus): string {
  return waiting_for === undefined ? STEPS[step] : `${STEPS[step]}: waiting for ${waiting_for}`;
}
