import { SyncerError } from '../../base/errors/errors.ts';
import { promotionRecordOf, seedingProgressOf } from '../../checkpoint/stage.ts';
import type { Checkpoint } from '../../checkpoint/types.ts';
import { checkpointRollbackError, validateHistory } from './validate-checkpoint.ts';

/*
 * Finds out what became of transactions whose responses were lost. Each transaction puts the
 * checkpoint key, with the name of the writing process. The increase in that key's version is
 * therefore the number of transactions committed.
 */

/** The checkpoint key as read from the destination. If it does not exist, the version is 0. */
interface ObservedCheckpoint {
  readonly version: number;
  readonly checkpoint: Checkpoint | undefined;
}

/** What the writer knows about the checkpoint key while responses are missing. */
interface UnansweredCommits {
  readonly writerName: string;
  /**
   * The key's version and the checkpoint's index after the last transaction that is known to be
   * committed.
   */
  readonly version: number;
  readonly index: number;
  /** Checkpoints of the transactions sent since then, in order. */
  readonly sent: readonly Checkpoint[];
  /** The source history that this writer follows. `resync` starts a new one after a restore. */
  readonly lineage: Parameters<typeof validateHistory>[1];
}

/**
 * Returns how many of the unanswered transactions were committed.
 *
 * Throws DEST_FENCED if another writer has changed the checkpoint, and DEST_CHECKPOINT_OLDER or
 * DEST_CHECKPOINT_LOST if the destination was rolled back. If the other writer ran `resync` or
 * recorded that the source has diverged, validateHistory throws a more specific error.
 */
export function countCommitted(
  { version, checkpoint }: ObservedCheckpoint,
  unanswered: UnansweredCommits,
): number {
  const isOwnWrite = checkpoint?.writer === unanswered.writerName;
  const versionDelta = version - unanswered.version;
  // A lower version means a rollback, unless another writer's name is in the checkpoint: that
  // writer may have recreated the key and filled the destination again.
  if (versionDelta < 0 && (isOwnWrite || checkpoint === undefined)) {
    throw checkpointRollbackError(checkpoint, unanswered.index);
  }
  if (isOwnWrite && (versionDelta === 0 || isSame(checkpoint, unanswered.sent[versionDelta - 1])))
    return versionDelta;
  if (!isOwnWrite && checkpoint !== undefined) validateHistory(checkpoint, unanswered.lineage);
  const { writer = '', index = 0 } = checkpoint ?? {};
  const isOlder = versionDelta < 0 && index < unanswered.index;
  const text = 'another writer has changed the checkpoint';
  const rollbackHint =
    ', or the standby was restored to an older state: restart etcd-syncer to find out which';
  throw new SyncerError('DEST_FENCED', isOlder ? text + rollbackHint : text, { writer, index });
}

/** Returns true if the checkpoint that was read is the one that was written. */
function isSame(found: Checkpoint | undefined, written: Checkpoint | undefined): boolean {
  return (
    found !== undefined &&
    written !== undefined &&
    found.index === written.index &&
    found.partsDone === written.partsDone &&
    seedingProgressOf(found)?.reached === seedingProgressOf(written)?.reached &&
    promotionRecordOf(found)?.atMs === promotionRecordOf(written)?.atMs
  );
}
