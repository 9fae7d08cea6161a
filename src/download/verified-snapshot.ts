import { constants } from 'node:fs';
import { chmod, copyFile, rename, rm } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { errorText, SyncerError } from '../base/errors/errors.ts';
import type { Logger } from '../base/logger.ts';
import type { IdentifiedSource } from '../base/model/source-identity.ts';
import { startTask } from '../base/tasks.ts';
import { syncFile } from '../base/util/files.ts';
import type { PendingSnapshot, PendingSnapshots } from '../storage/snapshot/pending-snapshots.ts';
import { RECEIVING_PREFIX } from '../storage/snapshot/pending-snapshots.ts';
import { SnapshotFile, type SnapshotMeta } from '../storage/snapshot/snapshot-file.ts';

/**
 * A snapshot file that passed verification. The operator supplied it, or it was just saved from the
 * source.
 */
export interface VerifiedSnapshot extends PendingSnapshot {
  readonly meta: SnapshotMeta;
}

/**
 * Verifies a snapshot file, so that a damaged one is rejected before any of its data is used.
 *
 * @param decodesRows true if the caller will itself decode every row before it uses any. If the file
 *   has a valid trailing hash, the row-by-row pass is then skipped here.
 */
export async function verifySnapshotFile(
  path: string,
  logger: Logger,
  decodesRows = false,
): Promise<VerifiedSnapshot> {
  await using file = await SnapshotFile.open(path);
  const { meta } = file;
  const { index, term, revision, hasHash } = meta;
  const counts = decodesRows && hasHash ? undefined : await file.verify();
  const { rows, leases } = counts ?? {};
  logger.info({ index, term, revision, rows, leases, hash: hasHash }, 'verified the snapshot');
  const position = { index, term };
  const keyPages = counts && (await file.keyPages());
  return { position, file: path, membership: undefined, rows: rows ?? 0, keyPages, meta };
}

/** Verifies a download while the disk writes it, which leaves `stageSnapshot` little to wait for. */
export async function verifyAndSync(path: string, logger: Logger): Promise<VerifiedSnapshot> {
  const syncing = syncSnapshot(path).catch((cause: unknown) => {
    throw new SyncerError('SNAPSHOT_WRITE', `${path}: ${errorText(cause)}`, {}, { cause });
  });
  const [snapshot] = await Promise.all([verifySnapshotFile(path, logger), syncing]);
  return snapshot;
}

async function syncSnapshot(path: string): Promise<void> {
  using _ = startTask('waiting for the disk to store a snapshot');
  await syncFile(path);
}

/**
 * Returns the ID of the cluster that a snapshot was taken from, which must be the source. Throws
 * SNAPSHOT_FOREIGN if the two have no member in common.
 */
export function clusterIdOfSnapshot(
  { membership }: SnapshotMeta,
  { clusterId, memberIds }: IdentifiedSource,
): bigint {
  if (memberIds.some(id => membership.members.has(id))) return clusterId;
  const text =
    memberIds.length === 0
      ? 'the primary does not list its members, so the snapshot cannot be matched to it: give its ID with --cluster-id'
      : 'the snapshot and the primary have no member in common';
  throw new SyncerError('SNAPSHOT_FOREIGN', text);
}

/**
 * Puts a snapshot where `run` expects snapshots from the leader, so that the next `run` loads it.
 * Throws DATA_DIR on failure.
 */
export async function stageSnapshot(
  snapshots: PendingSnapshots,
  { file, position, membership, rows, keyPages }: VerifiedSnapshot,
): Promise<void> {
  const staged = join(snapshots.dir, `${RECEIVING_PREFIX}${position.index}.db`);
  try {
    if (dirname(file) === snapshots.dir) await rename(file, staged);
    // Uses a copy-on-write clone if the file system supports it.
    else await copyFile(file, staged, constants.COPYFILE_FICLONE);
    await chmod(staged, 0o600);
    await syncSnapshot(staged);
    await snapshots.add(staged, position, membership, rows, keyPages);
  } catch (error) {
    await rm(staged, { force: true });
    throw new SyncerError('DATA_DIR', `${staged}: ${errorText(error)}`, {}, { cause: error });
  }
}
