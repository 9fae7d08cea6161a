import { SyncerError } from '../../base/errors/errors.ts';
import type { ByteString } from '../../base/model/bytes.ts';
import type { Position, SourceKind } from '../../base/model/position.ts';
import type { SourceIdentity } from '../../base/model/source-identity.ts';
import {
  causeOf,
  isOpened,
  promotionRecordOf,
  seedingOf,
  seedingProgressOf,
  withSeedingProgress,
} from '../../checkpoint/stage.ts';
import type { Checkpoint, SeedingProgress } from '../../checkpoint/types.ts';

/*
 * Decides whether replication may continue from the checkpoint. It is compared with the state. The
 * two must come from the same source and history, and the destination must not have lost what it
 * once confirmed.
 */

/** The advice for a checkpoint that has lost its position. */
export const COPY_AGAIN =
  '`etcd-syncer resync --force`, which has the service copy the primary again';

/**
 * The position and identity of the local state, against which the destination's checkpoint is
 * validated.
 */
export interface LocalPosition extends SourceIdentity {
  /** The kind of source that the positions refer to. Defaults to raft. */
  readonly source?: SourceKind;
  /** The last entry stored in the state. */
  readonly confirmed: Position;
  /** Index of the last checkpoint that the destination confirmed; 0 if none. */
  readonly checkpointIndex: number;
  /** The history of the source that the local state belongs to. Defaults to 0, the first. */
  readonly history?: number;
  /**
   * Called before and after the first checkpoint is written. Throws PAIR_REVERSED if there is a
   * replication loop.
   */
  readonly refuseReversed?: () => Promise<void>;
  /** Called before the checkpoint is read, which it may replace if the destination has failed over. */
  readonly followDestination?: () => Promise<DestinationFacts>;
}

/** What the writer records about a destination that may be the primary of another pair. */
export type DestinationFacts = Pick<Checkpoint, 'primaryEpoch' | 'isIndirect' | 'watches'>;

/**
 * Checks that replication can continue from the destination's checkpoint.
 *
 * Throws DEST_PROMOTED after a promotion, DEST_CHECKPOINT_LOST or DEST_CHECKPOINT_OLDER if the
 * destination was rolled back, and DEST_CHECKPOINT_FOREIGN if the checkpoint belongs to another
 * source. Also throws like validateHistory.
 */
export function validateCheckpoint(found: Checkpoint | undefined, local: LocalPosition): void {
  if (found === undefined) {
    if (local.checkpointIndex === 0) return;
    throw checkpointRollbackError(found, local.checkpointIndex);
  }
  if (found.clusterId !== local.clusterId) {
    throw new SyncerError(
      'DEST_CHECKPOINT_FOREIGN',
      `the checkpoint belongs to cluster ${found.clusterId.toString(16)}, but the source is cluster ${local.clusterId.toString(16)}`,
    );
  }
  refusePromoted(found);
  validateHistory(found, local);
  refuseOtherKind(found, local.source);
  if (found.index < local.checkpointIndex && seedingProgressOf(found)?.succession === undefined) {
    throw checkpointRollbackError(found, local.checkpointIndex);
  }
  const terms = [found.term, local.confirmed.term];
  // A position from a 3.4 snapshot file has no term.
  if (
    found.index === local.confirmed.index &&
    found.term !== local.confirmed.term &&
    !terms.includes(0)
  ) {
    throw new SyncerError(
      'DEST_CHECKPOINT_FOREIGN',
      `entry ${found.index} has term ${found.term} at the standby, but term ${local.confirmed.term} in the data directory`,
    );
  }
}

function refuseOtherKind(
  { source = 'raft', index }: Checkpoint,
  localKind: SourceKind | undefined,
): void {
  // A checkpoint at index 0 has no position to misinterpret.
  if (source === (localKind ?? 'raft') || index === 0) return;
  const other =
    localKind === undefined
      ? 'but a backup file uses raft indexes'
      : `but this process uses --source=${localKind}`;
  const text = `the standby was written with --source=${source}, ${other}: the positions are not comparable`;
  throw new SyncerError('DEST_CHECKPOINT_FOREIGN', text);
}

/**
 * Checks that the destination holds the same history of the source as the local log and state. A
 * source that is restored from a backup has a new history, which reuses the indexes of the old one.
 * A history is identified by the time at which an operator ran `resync`, in Unix milliseconds, so
 * that histories are ordered. The first is 0.
 *
 * Throws:
 * - HISTORY_SUPERSEDED if the local history is the older one
 * - DEST_CHECKPOINT_OLDER if the destination was rolled back to an older history
 * - SOURCE_HISTORY_DIVERGED if a divergence is recorded and unresolved, unless the source is gone
 */
export function validateHistory(
  { policy, successor, diverged }: Checkpoint,
  { history: localHistory = 0, isGone = false }: Pick<LocalPosition, 'history' | 'isGone'>,
): void {
  const storedHistory = policy.history ?? 0;
  if (successor !== undefined) {
    const text = `the data directory is out of date: \`resync\` has switched the standby to cluster ${successor.toString(16)}`;
    throw new SyncerError('HISTORY_SUPERSEDED', text);
  }
  if (storedHistory > localHistory) {
    const since = new Date(storedHistory).toISOString();
    throw new SyncerError(
      'HISTORY_SUPERSEDED',
      `the data directory is out of date: \`resync\` switched the standby to a new history of the primary at ${since}`,
    );
  }
  if (storedHistory < localHistory) {
    const text = `the standby holds data from before ${new Date(localHistory).toISOString()}, when \`resync\` switched to a new history of the primary`;
    throw new SyncerError('DEST_CHECKPOINT_OLDER', text);
  }
  if (diverged !== undefined && !isGone) throw new SyncerError('SOURCE_HISTORY_DIVERGED', diverged);
}

/**
 * Builds the error for a destination that confirmed a checkpoint at entry `index`, and now has an
 * older one or none.
 */
export function checkpointRollbackError(found: Checkpoint | undefined, index: number): SyncerError {
  // Without a position, nothing could prove that the source continues the standby's history.
  if (found?.index === 0) {
    const text = `the checkpoint has no position, although the standby confirmed entry ${index}: it was restored, or promoted without a checkpoint. If the primary is up and has its data, run ${COPY_AGAIN}`;
    return new SyncerError('DEST_CHECKPOINT_OLDER', text);
  }
  return found === undefined
    ? new SyncerError(
        'DEST_CHECKPOINT_LOST',
        `the standby has no checkpoint, although it confirmed one at entry ${index}`,
      )
    : new SyncerError(
        'DEST_CHECKPOINT_OLDER',
        `the checkpoint is at entry ${found.index}, although the standby confirmed a later one at entry ${index}`,
      );
}

/**
 * Throws DEST_PROMOTED if the destination was promoted, since nothing may be replicated to it
 * afterwards. `details.isRehearsal` is set if that will end.
 */
export function refusePromoted(checkpoint: Checkpoint): void {
  const promotionRecord = promotionRecordOf(checkpoint);
  if (promotionRecord === undefined) return;
  const since = new Date(promotionRecord.atMs).toISOString();
  if (promotionRecord.kind === 'rehearsing') {
    const text = `the standby has been in a rehearsal since ${since}: end it with \`etcd-syncer rehearse --end\``;
    throw new SyncerError('DEST_PROMOTED', text, { isRehearsal: true });
  }
  const promoted = `the standby was promoted at ${since}, after entry ${checkpoint.index}`;
  const unfinished =
    ', but is not ready for clients yet: if `etcd-syncer promote` was interrupted, run it again';
  const isOpen = promotionRecord.openMs !== undefined;
  throw new SyncerError('DEST_PROMOTED', promoted + (isOpen ? '' : unfinished), { isOpen });
}

/**
 * Converts a checkpoint after --source was changed between raft and watch for the same etcd
 * cluster.
 *
 * A raft checkpoint includes a revision, from which a watch can continue. A watch's revision does
 * not identify a log entry, so the raft source must start by comparing the destination with the
 * source's current data.
 *
 * @param kind how this process reads the source
 */
export function convertCheckpoint(
  found: Checkpoint | undefined,
  kind: SourceKind = 'raft',
): Checkpoint | undefined {
  const { source: storedKind = 'raft' } = found ?? {};
  if (found === undefined || storedKind === kind || isOpened(found)) return found;
  const { source: _, known: __, isChangingAuth, ...rest } = found;
  const progress = { ...startOfFullComparison(undefined), ...causeOf(seedingProgressOf(found)) };
  const comparing = withSeedingProgress(found.stage, progress);
  if (storedKind === 'watch' && kind === 'raft') {
    return { ...rest, index: 0, term: 0, partsDone: 0, stage: comparing };
  }
  if (storedKind !== 'raft' || kind !== 'watch') return found;
  const { index, revision, partsDone, stage } = found;
  const isConsistent = partsDone === 0 && isChangingAuth === undefined && stage.kind !== 'seeding';
  const position = { index: index === 0 ? 0 : revision, term: 0, partsDone: 0 };
  return {
    ...rest,
    ...position,
    source: kind,
    stage: isConsistent ? stage : comparing,
  };
}

/**
 * Returns the `seeding` mark for a destination whose content is unknown. Stored in the checkpoint,
 * it requests a comparison of all keys with the source's data as of the mark's index. Index 0 means
 * the source's newest data.
 *
 * @param found the destination's checkpoint, which supplies the index unless an entry is only
 *   partly written
 */
export function startOfFullComparison(found: Checkpoint | undefined): SeedingProgress {
  const { index = 0, partsDone = 0 } = found ?? {};
  const progress = seedingProgressOf(found);
  const markIndex = progress?.index ?? index;
  const isKnown = partsDone === 0 && markIndex > 0;

  return {
    ...causeOf(progress),
    index: isKnown ? Math.max(index, markIndex) : 0,
    term: 0,
    reached: '' as ByteString,
    base: 'destination',
  };
}

/** False if the destination has no known position, or only part of a snapshot or a large entry. */
export function isWholeCopy(checkpoint: Checkpoint | undefined): boolean {
  if (checkpoint === undefined) return false;
  return checkpoint.index > 0 && checkpoint.partsDone === 0 && seedingOf(checkpoint) === undefined;
}
