import { errorText, SyncerError } from '../../base/errors/errors.ts';
import { removeFile } from '../../base/util/files.ts';
import type { DataDir } from '../../storage/data-dir/data-dir.ts';
import type { EndReason, Rehearsing } from '../core/end-reason.ts';
import { readRecordSummary } from './leader-record.ts';
import { switchoverFile } from './switchover-record.ts';
import { endReasonOf, type UndoRecord } from './undo-record.ts';

/*
 * After a divergence or a promotion, a restarted process must not lead the standby again. A marker
 * file in the data directory prevents that for as long as the file exists.
 */

/**
 * Writes a marker file saying that the standby has diverged, so that a restart does not resume
 * replication. Also deletes the file with etcd-syncer's raft state as the standby's leader, so that
 * all members get a new snapshot once an operator removes the marker. Returns the error to exit
 * with. Never rejects.
 */
export async function markStandbyDiverged(
  { standby: raftStatePath, standbyDiverged }: DataDir,
  { message }: SyncerError,
): Promise<SyncerError> {
  try {
    await standbyDiverged.write(message);
    await removeFile(raftStatePath);
    return new SyncerError('STANDBY_DIVERGED', `${message} (recorded in ${standbyDiverged.path})`);
  } catch (cause) {
    const text = `${message}; do not restart etcd-syncer, because the divergence could not be recorded: ${errorText(cause)}`;
    return new SyncerError('STANDBY_DIVERGED', text, {}, { cause });
  }
}

/** Writes a marker file saying that the standby has been promoted. */
export async function markStandbyPromoted({ standbyPromoted }: DataDir): Promise<void> {
  await standbyPromoted.write(`promoted at ${new Date().toISOString()}`);
}

/** A rehearsal leaves the same marker: `readEndReason` tells the two apart. */
export async function isMarkedPromoted({ standbyPromoted }: DataDir): Promise<boolean> {
  return (await standbyPromoted.read()) !== undefined;
}

/** Returns why the standby has its own leader; undefined if there is no marker that says it has. */
export async function readEndReason(dataDir: DataDir): Promise<EndReason | undefined> {
  if (!(await isMarkedPromoted(dataDir))) return undefined;
  const undo = (await switchoverFile(dataDir).read())?.undo;
  return (await readUnrecordedRehearsal(dataDir, undo)) ?? endReasonOf(undo);
}

/** Returns the rehearsal in the leader's record, unless `undo` knows of it. */
export async function readUnrecordedRehearsal(
  dataDir: DataDir,
  undo: UndoRecord | undefined,
): Promise<Rehearsing | undefined> {
  const endReason = (await readRecordSummary(dataDir.standby))?.endReason;
  const isNew =
    endReason?.kind === 'rehearsal' && endReason.startedMs !== undo?.rehearsal?.startedMs;
  return isNew ? endReason : undefined;
}

export interface EndMarkers {
  readonly endReason: EndReason | undefined;
  /** STANDBY_DIVERGED, or STANDBY_REMOVED because a promotion removes the virtual members. */
  readonly error: SyncerError;
}

/** Returns undefined if there is no marker. */
export async function readEndMarkers(dataDir: DataDir): Promise<EndMarkers | undefined> {
  const { standbyDiverged, standbyPromoted } = dataDir;
  const [diverged, promoted] = [await standbyDiverged.read(), await standbyPromoted.read()];
  const endReason = promoted === undefined ? undefined : await readEndReason(dataDir);
  if (diverged !== undefined) {
    const text = `${standbyDiverged.path}: ${diverged}`;
    return { endReason, error: new SyncerError('STANDBY_DIVERGED', text) };
  }
  if (endReason === undefined) return undefined;
  const text = `${standbyPromoted.path}: ${promoted}. To make the old primary the standby, start etcd-syncer with --after-promote and run \`etcd-syncer failback\``;
  return { endReason, error: new SyncerError('STANDBY_REMOVED', text) };
}
