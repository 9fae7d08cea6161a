import type { Checkpoint, Promoted, RehearsalCheckpoint, Rehearsing } from './types.ts';

export function promotionOf(checkpoint: Checkpoint | undefined): Promoted | undefined {
  return checkpoint?.opening?.kind === 'promoted' ? checkpoint.opening : undefined;
}

export function rehearsalOf(checkpoint: Checkpoint | undefined): Rehearsing | undefined {
  return isRehearsing(checkpoint) ? checkpoint.opening : undefined;
}

export function isRehearsing(
  checkpoint: Checkpoint | undefined,
): checkpoint is RehearsalCheckpoint {
  return checkpoint?.opening?.kind === 'rehearsing';
}
