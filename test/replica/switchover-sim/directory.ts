import type { SwitchoverProgress } from '../../../src/replica/core/switchover.ts';
import type { LeaderRecord } from '../../../src/replica/core/types.ts';
import type { RaftLog } from './raft-log.ts';

/** The part of `SwitchoverPlan` that is not fixed by the number of completed switchovers. */
export interface Plan {
  /** The virtual members that the source gets. The first one leads. */
  readonly sourceVirtual: readonly bigint[];
  readonly standbyVirtual: readonly bigint[];
  readonly sourceLearner: bigint;
  readonly standbyLearner: bigint;
  readonly termLimit: number;
}

/** The files of one direction of replication. */
export interface Direction {
  record: LeaderRecord | undefined;
  /** The learner's log. */
  log: RaftLog;
}

/** A data directory. */
export interface Directory {
  /** The number of completed switchovers. */
  count: number;
  pending: { readonly plan: Plan; readonly progress: SwitchoverProgress } | undefined;
  current: Direction;
  /** The direction after the pending switchover; undefined before its claim. */
  next: Direction | undefined;
}

export function copyOf(directory: Directory): Directory {
  const copy = ({ record, log }: Direction): Direction => ({ record, log: log.copy() });
  const { current, next } = directory;
  return { ...directory, current: copy(current), next: next && copy(next) };
}

/** Sorts the directories that have got furthest first. */
export function newestFirst(one: Directory, other: Directory): number {
  const steps = [undefined, 'rolling-back', 'adopting', 'fencing', 'claiming', 'promoting'];
  const stepOf = ({ pending }: Directory): number => steps.indexOf(pending?.progress.step);
  const termOf = ({ current, next }: Directory): number => (next ?? current).record?.term ?? 0;
  return other.count - one.count || stepOf(other) - stepOf(one) || termOf(other) - termOf(one);
}
