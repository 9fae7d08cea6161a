import { rm } from 'node:fs/promises';
import { errorText, SyncerError } from '../../base/errors/errors.ts';
import type { DataDir } from '../../storage/data-dir/data-dir.ts';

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
    await rm(raftStatePath, { force: true });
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

/**
 * Prevents a start if a marker file exists: throws STANDBY_DIVERGED after a divergence, and
 * STANDBY_REMOVED after a promotion. That code refers to etcd-syncer's removal from the standby,
 * which is part of a promotion.
 */
export async function requireNoEndMarker({
  standbyDiverged,
  standbyPromoted,
}: DataDir): Promise<void> {
  const failback =
    '. To make the old source the standby, start etcd-syncer with --after-promote and run `etcd-syncer failback`';
  for (const [file, code, advice] of [
    [standbyDiverged, 'STANDBY_DIVERGED', ''],
    [standbyPromoted, 'STANDBY_REMOVED', failback],
  ] as const) {
    const marker = await file.read();
    if (marker !== undefined) throw new SyncerError(code, `${file.path}: ${marker}${advice}`);
  }
}
