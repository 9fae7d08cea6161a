import type { Checkpoint, Opening } from './types.ts';

/** The writer of the reverse direction's checkpoint, until that direction has started. */
export const FAILBACK_WRITER = 'failback';
/** The writer at a destination that has failed over, until an instance has claimed the checkpoint. */
export const SUCCESSOR_WRITER = 'succession';

/** The state of a mirror, including the step of an unfinished operation, as its checkpoint shows it. */
export type Stage =
  | 'unclaimed'
  | 'seeding'
  | 'replicating'
  | 'resyncing'
  | 'superseded'
  | Opening['kind']
  | `${Opening['kind']}: opening`
  | 'undoing'
  | `failing-back: ${'saved' | 'seeding'}`;

export function stageOf(checkpoint: Checkpoint | undefined): Stage {
  if (checkpoint === undefined) return 'unclaimed';
  const { opening, successor, writer, seeding, savedRevision, history, index, partsDone } =
    checkpoint;
  if (opening) return opening.openMs === undefined ? `${opening.kind}: opening` : opening.kind;
  if (successor !== undefined) return 'superseded';
  if (writer === FAILBACK_WRITER) return 'failing-back: saved';
  if (index > 0 && partsDone === 0 && seeding === undefined) return 'replicating';
  if (savedRevision !== undefined) return 'failing-back: seeding';
  if (seeding?.undo) return 'undoing';
  return history !== undefined && index === 0 ? 'resyncing' : 'seeding';
}
