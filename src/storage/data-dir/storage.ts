import { rm } from 'node:fs/promises';
import { errorText } from '../../base/errors/errors.ts';
import type { Logger } from '../../base/logger.ts';
import type { Position, SourceKind } from '../../base/model/position.ts';
import { undoOnError } from '../../base/util/undo-on-error.ts';
import { type LogRetention, SegmentedLog } from '../log/segmented-log.ts';
import { PendingSnapshots } from '../snapshot/pending-snapshots.ts';
import { State } from '../state/state.ts';
import { ChosenReadings } from './chosen-readings.ts';
import type { DataDir } from './data-dir.ts';
import { FormerState } from './former-state.ts';

/* Opens and closes what a source keeps in the data directory. */

const SEGMENT_BYTES = 64 * 1024 * 1024;
/** Disk space is freed in whole segments, so a small log gets small segments. */
const MIN_SEGMENTS_PER_LOG = 8;

/** The data that every kind of source keeps on the local disk. */
export interface LocalState {
  readonly state: State;
  readonly snapshots: PendingSnapshots;
  /**
   * The source history that this data belongs to: 0 at first, and the time of the last `resync`
   * after that.
   */
  readonly history: number;
  /** The state from before the last `resync`, if any. */
  readonly former: FormerState;
}

/** The local state together with a learner's raft log. */
export interface Storage extends LocalState {
  readonly log: SegmentedLog;
  /** How each entry that members may have applied differently was interpreted. */
  readonly settled: ChosenReadings;
}

/**
 * Opens the raft source's log and state. If the log does not contain the position of the state or
 * of a pending snapshot, it is reset to start after that position.
 */
export async function openStorage(
  dataDir: DataDir,
  clusterId: bigint,
  maxLogBytes: number,
  onFsync: (seconds: number) => void,
  retention: LogRetention = {},
): Promise<Storage> {
  const segmentBytes = Math.min(SEGMENT_BYTES, Math.ceil(maxLogBytes / MIN_SEGMENTS_PER_LOG));
  const log = await SegmentedLog.open({
    dir: dataDir.log,
    clusterId,
    segmentBytes,
    onFsync,
    ...retention,
  });
  const state = await undoOnError(
    () => State.open(dataDir.state, clusterId, 'raft'),
    () => log.close(),
  );
  return await undoOnError(
    () => completeStorage(dataDir, log, state),
    () => state.close().finally(() => log.close()),
  );
}

async function completeStorage(
  dataDir: DataDir,
  log: SegmentedLog,
  state: State,
): Promise<Storage> {
  // A reset leaves a gap in the history, so the state must not get ahead of the log.
  state.writeAheadLog = log;
  // It is ahead if it was copied from another instance, or written by an older release.
  const { confirmed } = state;
  if (log.base.index <= confirmed.index && !logContains(log, confirmed)) await log.reset(confirmed);
  const snapshots = await PendingSnapshots.open(dataDir.snapshots);
  await snapshots.removeUpTo(state.confirmed.index);
  // The newest pending snapshot may already have been acknowledged to the leader.
  const newest = snapshots.find()?.position;
  if (newest !== undefined && !logContains(log, newest)) await log.reset(newest);
  const settled = await ChosenReadings.open(dataDir.chosenReadings);
  const history = (await dataDir.history.read()) ?? 0;
  return { log, state, snapshots, settled, history, former: new FormerState(dataDir) };
}

/** Opens the local state for a source that manages its own log. */
export async function openLocalState(
  dataDir: DataDir,
  clusterId: bigint,
  kind: SourceKind,
): Promise<LocalState> {
  const state = await State.open(dataDir.state, clusterId, kind);
  return await undoOnError(
    () => completeLocalState(dataDir, state),
    () => state.close(),
  );
}

async function completeLocalState(dataDir: DataDir, state: State): Promise<LocalState> {
  // Remove the raft source's log and snapshots, whose positions are meaningless to this source. The
  // learner's identity is kept for `leave`.
  for (const dir of [dataDir.log, dataDir.snapshots]) {
    await rm(dir, { recursive: true, force: true });
  }
  const snapshots = await PendingSnapshots.open(dataDir.keySnapshots);
  await snapshots.removeUpTo(state.confirmed.index);
  const history = (await dataDir.history.read()) ?? 0;
  return { state, snapshots, history, former: new FormerState(dataDir) };
}

/**
 * Returns the last index that is available without the log: that of the confirmed state, or of a
 * newer pending snapshot.
 */
export function localStateIndex({ state, snapshots }: LocalState): number {
  return Math.max(state.confirmed.index, snapshots.find()?.position.index ?? 0);
}

export async function closeLocalState({ state, former }: LocalState): Promise<void> {
  await former.close().finally(() => state.close());
}

/** A position from a 3.4 snapshot file has term 0, which matches any term. */
function logContains(log: SegmentedLog, { index, term }: Position): boolean {
  const logTerm = log.termAt(index);
  return logTerm !== undefined && (term === 0 || logTerm === term);
}

export async function closeStorage(storage: Storage): Promise<void> {
  await closeLocalState(storage).finally(() => storage.log.close());
}

/**
 * Runs `work`, then `close`. If both fail, the error from `work` is thrown, because it may need to
 * be recorded for the next start, and the error from `close` is only logged.
 */
export async function runThenClose(
  work: () => Promise<unknown>,
  close: () => Promise<void>,
  logger: Logger,
): Promise<void> {
  try {
    await work();
  } catch (error) {
    await close().catch((closeError: unknown) => {
      logger.warn({ reason: errorText(closeError) }, 'could not close the storage cleanly');
    });
    throw error;
  }
  await close();
}
