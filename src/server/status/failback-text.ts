import type { FailbackStatus } from './switchover-status.ts';

const STEPS: Readonly<Record<FailbackStatus['step'], string>> = {
  adopting: 'adding virtual members to the old source',
  fencing: 'fencing the old source',
  saving: "saving the old source's data",
  seeding: "overwriting the old source with the promoted cluster's data",
  'rolling-back': 'rolling back',
  completed: 'completed',
  'rolled-back': 'rolled back',
};

export function hasOutcome({ step }: FailbackStatus): boolean {
  return step === 'completed' || step === 'rolled-back';
}

export function describeFailbackStep({ step, waiting_for }: FailbackStatus): string {
  return waiting_for === undefined ? STEPS[step] : `${STEPS[step]}: waiting for ${waiting_for}`;
}
