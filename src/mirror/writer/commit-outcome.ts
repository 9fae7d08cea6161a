import { SyncerError } from '../../base/errors/errors.ts';
import type { Checkpoint } from './types.ts';
import { checkpointGone, judgeHistory } from './validate-checkpoint.ts';

/** The checkpoint key as read from the destination. If it does not exist, the version is 0. */
interface Found {
  readonly version: number;
  readonly checkpoint: Checkpoint | undefined;
}

/** What the writer knows about the checkpoint key while responses are missing. */
interface Unanswered {
  readonly writerName: string;
  /**
   * The key's version and the checkpoint's index after the last transaction that is known to be
   * committed.
   */
  readonly version: number;
  readonly index: number;
  /** Checkpoints of the transactions sent since then, in order. */
  readonly sent: readonly Checkpoint[];
  readonly lineage: Parameters<typeof judgeHistory>[1];
}

/**
 * Returns how many of the unanswered transactions were committed.
 *
 * Throws DEST_FENCED if another writer has changed the checkpoint, and DEST_CHECKPOINT_OLDER or
 * DEST_CHECKPOINT_LOST if the destination was rolled back. A change of history is reported as by
 * validateHistory.
 */
export function countLanded({ version, checkpoint }: Found, ours: Unanswered): number {
  const isOurs = checkpoint?.writer === ours.writerName;
  const steps = version - ours.version;
  // A lower version from another writer means that the destination was seeded again, not rolled
  // back.
  if (steps < 0 && (isOurs || checkpoint === undefined)) {
    throw checkpointGone(checkpoint, ours.index);
  }
  if (isOurs && (steps === 0 || isSame(checkpoint, ours.sent[steps - 1]))) return steps;
  if (!isOurs && checkpoint !== undefined) judgeHistory(checkpoint, ours.lineage);
  const { writer = '', index = 0 } = checkpoint ?? {};
  const isOlder = steps < 0 && index < ours.index;
  const text = 'another writer has changed the checkpoint';
  const orPutBack = ', or the destination was restored to an older state: restart etcd-syncer to find out which';
  throw new SyncerError('DEST_FENCED', isOlder ? text + orPutBack : text, { writer, index });
}

/** Returns true if the checkpoint that was read is the one that was written. */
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
