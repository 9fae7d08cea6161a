import type { KeyHead } from '../../../base/model/changes.ts';
import { seedingOf } from '../../../checkpoint/stage.ts';
import type { Checkpoint, SeedingProgress } from '../../../checkpoint/types.ts';
import type { KeyContent } from '../../../etcd/paging/page-cursor.ts';
import type { SaveOrigin } from '../../../storage/saves/summary.ts';

/*
 * Decides how long a comparison's save is kept. Pure. The gate's warning is only one of the reasons,
 * so that a wrong answer of the gate does not make the save expire too.
 */

export type SaveReason = Pick<SaveOrigin, 'kind' | 'reason' | 'may_be_newer'>;

const CATCH_UP: SaveReason = { kind: 'catch-up' };

export const WENT_BACK = mayBeNewer(
  'keys that it had received were replaced by older ones, so the primary may have been restored, unless another client had written to the standby',
);

export const REPAIRED = kept('a repair');
export const FOREIGN_AUTH = kept("it had users or roles that differed from the primary's");

/**
 * Returns undefined if nothing has to be saved.
 *
 * @param hasBackup true if this host has the snapshot that a failback has taken of the destination
 */
export function saveReasonOf(
  checkpoint: Checkpoint,
  warning: string | undefined,
  hasBackup = false,
): SaveReason | undefined {
  if (hasBackup && warning === undefined) return undefined;
  const found = findReason(checkpoint, warning);
  const { rehearsed, undo } = seedingOf(checkpoint)?.progress ?? {};
  // An undo's comparison leaves the test's writes out, or changes to `reasonForStrays`.
  if (undo && found === CATCH_UP) return found;
  return rehearsed ? { ...found, kind: 'rehearsal' } : found;
}

/** For an undo's comparison that finds a client's write which the undo has not saved. */
export function reasonForStrays({ rehearsed }: SeedingProgress): SaveReason {
  if (!rehearsed) return kept('clients had written to it before the promotion, or during its undo');
  return { kind: 'rehearsal', reason: 'clients had written to it before or after a rehearsal' };
}

function findReason(checkpoint: Checkpoint, warning: string | undefined): SaveReason {
  const { progress, savedRevision } = seedingOf(checkpoint) ?? {};
  if (warning !== undefined) return mayBeNewer(warning);
  if (savedRevision !== undefined) return kept("a failback's own save is not on this host");
  if (progress?.succession !== undefined) return kept('the destination had failed over');
  if (progress?.foreign) return kept('--on-nonempty replaced existing keys');
  if (checkpoint.index === 0 && checkpoint.policy.history !== undefined) return kept('a resync');
  return checkpoint.doubt === undefined ? CATCH_UP : REPAIRED;
}

/** Returns the source's revision that the destination has reached; 0 if it has none. */
export function reachedRevision(checkpoint: Checkpoint): number {
  const { formerRevision } = seedingOf(checkpoint)?.progress ?? {};
  return formerRevision ?? (checkpoint.index > 0 ? checkpoint.revision : 0);
}

/** True if each key that the comparison has not reached should be as at the checkpoint's revision. */
export function isAtKnownRevision(checkpoint: Checkpoint): boolean {
  const { index, source, doubt } = checkpoint;
  const base = seedingOf(checkpoint)?.progress.base ?? 'state';
  return index > 0 && source !== 'zookeeper' && doubt === undefined && base === 'state';
}

/**
 * True if the change cannot come from a write after revision `reached`, as every change of an
 * ordinary catch-up does. A leased key proves nothing, since it may have expired at the destination.
 */
export function goesBack(
  previous: KeyContent | undefined,
  next: KeyHead | undefined,
  reached: number,
): boolean {
  if (next === undefined || next.lease !== 0n) return false;
  return (previous === undefined ? next.createRevision : next.modRevision) <= reached;
}

function kept(reason: string): SaveReason {
  return { kind: 'overwrite', reason };
}

function mayBeNewer(reason: string): SaveReason {
  return { ...kept(reason), may_be_newer: true };
}
