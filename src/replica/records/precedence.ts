import type { SwitchoverProgress } from '../core/switchover.ts';
import { idOf, isSamePlan, type SwitchoverRecord } from './switchover-record.ts';
import { compareUndo } from './undo-record.ts';

/*
 * Under --ha, the instances exchange their switchover records (sync.ts). This file decides whose
 * record counts, and who runs an unfinished switchover. These rules only ensure progress: two
 * instances that run the same switchover are safe, because the source's raft decides its outcome.
 */

/**
 * A record with a cut outranks a rollback: the claim may have been committed, and then only that
 * record can end the switchover. A rollback that has followed the claim outranks all.
 */
const STEP_ORDER: readonly SwitchoverProgress['step'][] = [
  'adopting',
  'fencing',
  'rolling-back',
  'claiming',
  'promoting',
];

export interface InstanceState {
  readonly record: SwitchoverRecord;
  /** True while it carries out the record's switchover. */
  readonly isRunning: boolean;
}

/** Returns true if an instance must replace its record with another instance's. */
export function isSuperseded({ record, isRunning }: InstanceState, by: SwitchoverRecord): boolean {
  if (by.count !== record.count) return by.count > record.count;
  const undoOrder = compareUndo(by.undo, record.undo);
  if (undoOrder !== 0) return undoOrder > 0;
  if (record.pending === undefined)
    return by.pending !== undefined && idOf(by.pending.plan) !== record.rolledBack;
  if (by.rolledBack === idOf(record.pending.plan)) return true;
  // Once a claim is committed, an attempt that is behind it can only get in the way.
  const isClaimed = by.pending?.progress.step === 'promoting';
  return (!isRunning || isClaimed) && compareProgress(by, record) > 0;
}

/** Returns true if `other` runs the record's switchover, and is not behind the record. */
export function isRunBy(record: SwitchoverRecord, other: InstanceState): boolean {
  return other.isRunning && compareProgress(other.record, record) >= 0;
}

/** Positive if `a` is further than `b`; NaN unless both have the same unfinished switchover. */
function compareProgress(
  { pending: a }: SwitchoverRecord,
  { pending: b }: SwitchoverRecord,
): number {
  if (a === undefined || b === undefined || !isSamePlan(a.plan, b.plan)) return Number.NaN;
  return rankOf(a.progress) - rankOf(b.progress);
}

function rankOf(progress: SwitchoverProgress): number {
  return 'voidsClaim' in progress ? STEP_ORDER.length : STEP_ORDER.indexOf(progress.step);
}
