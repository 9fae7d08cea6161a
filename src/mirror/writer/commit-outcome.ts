import { SyncerError } from '../../base/errors/errors.ts';
import type { Checkpoint } from './types.ts';
import { checkpointGone, judgeHistory } from './validate-checkpoint.ts';

/** The checkpoint key as it was read; version 0 and no checkpoint = there is none. */
interface Found {
  readonly version: number;
  readonly checkpoint: Checkpoint | undefined;
}

/** What a writer knows of the checkpoint key when answers are missing. */
interface Unanswered {
  readonly writerName: string;
  /** Version of the key, and index of the checkpoint, after the last transaction that is known to be there. */
  readonly version: number;
  readonly index: number;
  /** Checkpoints of the transactions that were sent since, in order. */
  readonly sent: readonly Checkpoint[];
  readonly lineage: Parameters<typeof judgeHistory>[1];
}

/**
 * Returns how many of the unanswered transactions are at the destination. Pure. Errors: DEST_FENCED;
 * DEST_CHECKPOINT_OLDER and DEST_CHECKPOINT_LOST when the destination was put back; those of judgeHistory.
 */
export function countLanded({ version, checkpoint }: Found, ours: Unanswered): number {
  const isOurs = checkpoint?.writer === ours.writerName;
  const steps = version - ours.version;
  // A lower version from another writer means that the destination was seeded anew, not put back.
  if (steps < 0 && (isOurs || checkpoint === undefined)) {
    throw checkpointGone(checkpoint, ours.index);
  }
  if (isOurs && (steps === 0 || isSame(checkpoint, ours.sent[steps - 1]))) return steps;
  if (!isOurs && checkpoint !== undefined) judgeHistory(checkpoint, ours.lineage);
  const { writer = '', index = 0 } = checkpoint ?? {};
  const isOlder = steps < 0 && index < ours.index;
  const text = 'another writer has moved the checkpoint';
  const orPutBack = ', or the destination was put back to an older state: start again to see';
  throw new SyncerError('DEST_FENCED', isOlder ? text + orPutBack : text, { writer, index });
}

/** Returns true when the checkpoint that was found is the one that we wrote. */
function isSame(found: Checkpoint | undefined, written: Checkpoint | undefined): boolean {
  return (
    found !== undefined &&
    written !== undefined &&
    found.index === written.index &&
    found.partsDone === written.partsDone &&
    found.seeding?.reached === written.seeding?.reached &&
    found.promoted?.atMs === written.promoted?.atMs
  );
}
