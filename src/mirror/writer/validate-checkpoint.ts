import { SyncerError } from '../../base/errors/errors.ts';
import type { ByteString } from '../../base/model/bytes.ts';
import type { Position, SourceKind } from '../../base/model/position.ts';
import type { SourceIdentity } from './refuse-source.ts';
import type { Checkpoint, Seeding } from './types.ts';

/** The position and identity of the local state, against which the destination's checkpoint is judged. */
export interface LocalPosition extends SourceIdentity {
  /** The kind of source that the positions belong to; raft unless given. */
  readonly source?: SourceKind;
  readonly confirmed: Position;
  /** Index of the last checkpoint that the destination confirmed to us; 0 = none. */
  readonly checkpointIndex: number;
  /** Which history of the source the local state is of; 0 unless given: the first one. */
  readonly history?: number;
  /** Asked before and after the first checkpoint is written. Errors: PAIR_REVERSED. */
  readonly refuseReversed?: () => Promise<void>;
}

/**
 * Refuses a destination whose checkpoint we cannot continue from. Pure.
 *
 * Errors: DEST_PROMOTED, DEST_CHECKPOINT_LOST, DEST_CHECKPOINT_OLDER, DEST_CHECKPOINT_FOREIGN, those of judgeHistory.
 */
export function judgeCheckpoint(found: Checkpoint | undefined, local: LocalPosition): void {
  if (found === undefined) {
    if (local.checkpointIndex === 0) return;
    throw checkpointGone(found, local.checkpointIndex);
  }
  if (found.clusterId !== local.clusterId) {
    throw new SyncerError(
      'DEST_CHECKPOINT_FOREIGN',
      `the checkpoint is of cluster ${found.clusterId.toString(16)}, the source is ${local.clusterId.toString(16)}`,
    );
  }
  refusePromoted(found);
  judgeHistory(found, local);
  refuseOtherKind(found, local.source);
  if (found.index < local.checkpointIndex) {
    throw checkpointGone(found, local.checkpointIndex);
  }
  const terms = [found.term, local.confirmed.term];
  // A position that came from a 3.4 file has no term.
  if (
    found.index === local.confirmed.index &&
    found.term !== local.confirmed.term &&
    !terms.includes(0)
  ) {
    throw new SyncerError(
      'DEST_CHECKPOINT_FOREIGN',
      `entry ${found.index} has term ${found.term} at the destination, ${local.confirmed.term} here`,
    );
  }
}

function refuseOtherKind(
  { source = 'raft', index }: Checkpoint,
  ours: SourceKind | undefined,
): void {
  // At the beginning there is no position yet.
  if (source === (ours ?? 'raft') || index === 0) return;
  const other = ours === undefined ? 'and a backup counts entries' : `this is --source=${ours}`;
  const text = `the destination was written with --source=${source}, ${other}: its position says nothing here`;
  throw new SyncerError('DEST_CHECKPOINT_FOREIGN', text);
}

/**
 * Checks that the destination holds the same history of the source as our log and state. A source that is restored from
 * a backup has a new history, which reuses the entry numbers of the former. A history is named by the moment when an
 * operator ran `resync`, in Unix milliseconds, so that the later of two can be told; 0 is the first. Pure.
 *
 * Errors: HISTORY_SUPERSEDED when ours is a former one; SOURCE_HISTORY_DIVERGED while nobody has decided how to go on,
 * unless the source is gone; DEST_CHECKPOINT_OLDER when the destination was put back to a former one.
 */
export function judgeHistory(
  { history: there = 0, successor, diverged }: Checkpoint,
  { history: ours = 0, isGone = false }: Pick<LocalPosition, 'history' | 'isGone'>,
): void {
  if (successor !== undefined) {
    const text = `the source is followed as cluster ${successor.toString(16)} since`;
    throw new SyncerError('HISTORY_SUPERSEDED', text);
  }
  if (there > ours) {
    const since = new Date(there).toISOString();
    throw new SyncerError('HISTORY_SUPERSEDED', `the source is followed anew since ${since}`);
  }
  if (there < ours) {
    const text = `the destination holds what it had before ${new Date(ours).toISOString()}, when the source was followed anew`;
    throw new SyncerError('DEST_CHECKPOINT_OLDER', text);
  }
  if (diverged !== undefined && !isGone) throw new SyncerError('SOURCE_HISTORY_DIVERGED', diverged);
}

/** Makes the error for a destination that confirmed a checkpoint at entry `index`, and now has an older one or none. */
export function checkpointGone(found: Checkpoint | undefined, index: number): SyncerError {
  return found === undefined
    ? new SyncerError(
        'DEST_CHECKPOINT_LOST',
        `the destination has no checkpoint, but confirmed one at entry ${index}`,
      )
    : new SyncerError(
        'DEST_CHECKPOINT_OLDER',
        `the checkpoint is at entry ${found.index}, but a later one was confirmed, at entry ${index}`,
      );
}

/** Nobody replicates into a destination that was cut over to. Errors: DEST_PROMOTED. */
export function refusePromoted({ index, promoted }: Checkpoint): void {
  if (promoted === undefined) return;
  const since = new Date(promoted.atMs).toISOString();
  throw new SyncerError(
    'DEST_PROMOTED',
    `the destination was promoted at ${since}, standing at entry ${index}`,
  );
}

/**
 * Converts a checkpoint for a process that follows the same etcd cluster in another way (raft or watch). Pure.
 *
 * A learner's checkpoint has a revision, after which a watch can begin. A watch's revision names no log entry, so a
 * learner has to compare the destination with the source's current state.
 *
 * @param kind how we follow the source
 */
export function checkpointFor(
  found: Checkpoint | undefined,
  kind: SourceKind = 'raft',
): Checkpoint | undefined {
  const { source: there = 'raft' } = found ?? {};
  if (found === undefined || there === kind || found.promoted !== undefined) return found;
  const { source: _, known: __, isChangingAuth, ...rest } = found;
  if (there === 'watch' && kind === 'raft') {
    return { ...rest, index: 0, term: 0, partsDone: 0, seeding: toCompare(undefined) };
  }
  if (there !== 'raft' || kind !== 'watch') return found;
  const { index, revision, partsDone, seeding } = found;
  const isWhole = partsDone === 0 && isChangingAuth === undefined && seeding === undefined;
  const position = { index: index === 0 ? 0 : revision, term: 0, partsDone: 0 };
  return {
    ...rest,
    ...position,
    source: kind,
    ...(isWhole ? {} : { seeding: toCompare(undefined) }),
  };
}

/**
 * Returns the seeding mark for a destination whose content is unknown: it has to be compared with the source as the
 * source was at the destination's last entry.
 *
 * @param found the destination's checkpoint. While an entry is only partly written, only the newest state will do
 */
export function toCompare(found: Checkpoint | undefined): Seeding {
  const { index = 0, partsDone = 0, seeding = { index } } = found ?? {};
  const isKnown = partsDone === 0 && seeding.index > 0;
  return {
    index: isKnown ? Math.max(index, seeding.index) : 0,
    term: 0,
    reached: '' as ByteString,
    base: 'destination',
  };
}
