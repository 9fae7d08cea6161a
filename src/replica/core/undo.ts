/*
 * The part of role.ts that applies during a rehearsal, and while `promote --undo` takes back a
 * rehearsal or a real promotion. ../rehearsal/README.md describes both.
 */

export const UNDO_STEPS = ['adopting', 'fencing', 'saving', 'seeding'] as const;
export type UndoStep = (typeof UNDO_STEPS)[number];

type PendingStep = UndoStep | 'rolling-back';

/** `step` is that of an unfinished undo. */
export type UndoState =
  /** From the end of a rehearsal's failover until the standby has been seeded again. */
  | (Ownership & { readonly kind: 'rehearsal'; readonly step: PendingStep | undefined })
  /** A real promotion has this state only while it is being undone. */
  | (Ownership & { readonly kind: 'promotion'; readonly step: PendingStep });

interface Ownership {
  /** True if the undo is this instance's. After a takeover, the operator has to repeat it. */
  readonly isOwnUndo: boolean;
  /** True if that undo must do without the source. */
  readonly isOffline?: boolean | undefined;
  /** Another instance that is in charge, and responds. `isReady` is true if it could fail over. */
  readonly otherOwner:
    | { readonly name: string; readonly url: string; readonly isReady: boolean }
    | undefined;
}

/** True while this instance seeds the standby from a rehearsal's base and log alone. */
export function isSeedingOffline(undo: UndoState | undefined): boolean {
  return undo?.isOffline === true && purposeDuring(undo) === 'replicate';
}

/** The learner keeps running until the last step, so that an undo does not interrupt protection. */
export function purposeDuring(undo: UndoState): 'rehearse' | 'idle' | 'replicate' {
  if (undo.step === 'seeding' && undo.isOwnUndo) return 'replicate';
  return undo.kind === 'rehearsal' ? 'rehearse' : 'idle';
}
