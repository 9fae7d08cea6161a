import { rm } from 'node:fs/promises';
import { errorText } from '../../base/errors/errors.ts';
import type { Logger } from '../../base/logger.ts';
import type { Position, SourceKind } from '../../base/model/position.ts';
import { SegmentedLog } from '../log/segmented-log.ts';
import { PendingSnapshots } from '../snapshot/pending-snapshots.ts';
import { State } from '../state/state.ts';
import type { DataDir } from './data-dir.ts';
import { FormerState } from './former-state.ts';
import { SettledReadings } from './resolved-entries.ts';

const SEGMENT_BYTES = 64 * 1024 * 1024;
/** Disk space is freed by whole segments, so a small log gets small segments. */
const SEGMENTS_OF_FULL_LOG = 8;

/** The data kept on the local disk for a source of any kind. */
export interface KeptState {
  readonly state: State;
  readonly snapshots: PendingSnapshots;
  /** The source's history that all this data belongs to. */
  readonly history: number;
  readonly former: FormerState;
}

/** The kept state together with a learner's log. */
export interface Storage extends KeptState {
  readonly log: SegmentedLog;
  readonly settled: SettledReadings;
}

/**
 * The local log and state of a source. A log that ends before the state or a pending snapshot starts anew behind it.
 */
export async function openStorage(
  dataDir: DataDir,
  clusterId: bigint,
  maxLogBytes: number,
  onFsync: (seconds: number) => void,
): Promise<Storage> {
  const segmentBytes = Math.min(SEGMENT_BYTES, Math.ceil(maxLogBytes / SEGMENTS_OF_FULL_LOG));
  const log = await SegmentedLog.open({ dir: dataDir.log, clusterId, segmentBytes, onFsync });
  const state = await State.open(dataDir.state, clusterId, 'raft');
  // Entries that the destination confirmed are committed: they may be ahead of what was fsynced here.
  const { confirmed } = state;
  if (log.base.index <= confirmed.index && !holds(log, confirmed)) await log.reset(confirmed);
  const snapshots = await PendingSnapshots.open(dataDir.snapshots);
  await snapshots.removeUpTo(state.confirmed.index);
  // The leader may already have been told that we have the newest pending snapshot.
  const newest = snapshots.find()?.position;
  if (newest !== undefined && !holds(log, newest)) await log.reset(newest);
  const settled = await SettledReadings.open(dataDir.settledReadings);
  const history = (await dataDir.history.read()) ?? 0;
  return { log, state, snapshots, settled, history, former: new FormerState(dataDir) };
}

/** Opens the state of a source that keeps its log in its own way. Errors: those of State.open and PendingSnapshots.open. */
export async function openKeptState(
  dataDir: DataDir,
  clusterId: bigint,
  kind: SourceKind,
): Promise<KeptState> {
  const state = await State.open(dataDir.state, clusterId, kind);
  // Removes a learner's log and snapshots, whose positions mean nothing here. Its seat stays known, for `leave`.
  for (const dir of [dataDir.log, dataDir.snapshots]) {
    await rm(dir, { recursive: true, force: true });
  }
  const snapshots = await PendingSnapshots.open(dataDir.pictures);
  await snapshots.removeUpTo(state.confirmed.index);
  const history = (await dataDir.history.read()) ?? 0;
  return { state, snapshots, history, former: new FormerState(dataDir) };
}

/** The last index that needs no log: that of the confirmed state, or of a pending snapshot that is ahead of it. */
export function keptIndex({ state, snapshots }: KeptState): number {
  return Math.max(state.confirmed.index, snapshots.find()?.position.index ?? 0);
}

export async function closeKeptState({ state, former }: KeptState): Promise<void> {
  await former.close();
  await state.close();
}

/** A position that came from a 3.4 file has no term. */
function holds(log: SegmentedLog, { index, term }: Position): boolean {
  const held = log.termAt(index);
  return held !== undefined && (term === 0 || held === term);
}

export async function closeStorage({ state, log, former }: Storage): Promise<void> {
  await former.close();
  await state.close();
  await log.close();
}

/**
 * Runs `work`, then `close`. The error of `work` takes precedence, as it may have to be noted for the next start: when
 * closing fails too, that is only logged. Errors: those of `work`, else those of `close`.
 */
export async function closing(
  work: () => Promise<unknown>,
  close: () => Promise<void>,
  logger: Logger,
): Promise<void> {
  try {
    await work();
  } catch (error) {
    await close().catch((behind: unknown) => {
      logger.warn({ reason: errorText(behind) }, 'the storage was not closed as it should be');
    });
    throw error;
  }
  await close();
}
