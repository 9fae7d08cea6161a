import { constants } from 'node:fs';
import { copyFile, open, rename, rm } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { errorText, SyncerError } from '../../base/errors/errors.ts';
import type { Logger } from '../../base/logger.ts';
import type {
  PendingSnapshot,
  PendingSnapshots,
} from '../../storage/snapshot/pending-snapshots.ts';
import { RECEIVING } from '../../storage/snapshot/pending-snapshots.ts';
import { SnapshotFile, type SnapshotMeta } from '../../storage/snapshot/snapshot-file.ts';
import type { MetSource } from '../source/source.ts';

/** A file that an operator has named, or had saved, and that was checked. */
export interface GivenSnapshot extends PendingSnapshot {
  readonly meta: SnapshotMeta;
}

/**
 * Goes through the whole file before anything is written. Errors: those of SnapshotFile.
 *
 * @param isReadNext the caller reads every row before it uses any, so a valid hash at the file's end is enough for now
 */
export async function checkSnapshot(
  path: string,
  logger: Logger,
  isReadNext = false,
): Promise<GivenSnapshot> {
  await using file = await SnapshotFile.open(path);
  const { meta } = file;
  const { index, term, revision, hasHash } = meta;
  const counts = isReadNext && hasHash ? undefined : await file.verify();
  const { rows, leases } = counts ?? {};
  logger.info({ index, term, revision, rows, leases, hash: hasHash }, 'checked the snapshot');
  const position = { index, term };
  return { position, file: path, membership: undefined, rows: rows ?? 0, meta };
}

/** The cluster that a snapshot is of: the source, which must have a member in common with it. Errors: SNAPSHOT_FOREIGN. */
export function clusterOf(
  { membership }: SnapshotMeta,
  { clusterId, memberIds }: MetSource,
): bigint {
  if (memberIds.some(id => membership.members.has(id))) return clusterId;
  const text =
    memberIds.length === 0
      ? 'the source does not name its members to us: say with --cluster-id which it is'
      : 'the snapshot and the source have no member in common';
  throw new SyncerError('SNAPSHOT_FOREIGN', text);
}

/** Leaves a snapshot where `run` looks for those that the leader has sent, and loads them. Errors: DATA_DIR. */
export async function leaveForRun(
  snapshots: PendingSnapshots,
  { file, position, membership, rows }: GivenSnapshot,
): Promise<void> {
  const own = join(snapshots.dir, `${RECEIVING}${position.index}.db`);
  try {
    if (dirname(file) === snapshots.dir) await rename(file, own);
    // The copy shares its blocks with the original where the file system can do that.
    else await copyFile(file, own, constants.COPYFILE_FICLONE);
    const copy = await open(own, 'r+');
    try {
      await copy.chmod(0o600);
      await copy.sync();
    } finally {
      await copy.close();
    }
    await snapshots.add(own, position, membership, rows);
  } catch (error) {
    await rm(own, { force: true });
    throw new SyncerError('DATA_DIR', `${own}: ${errorText(error)}`, {}, { cause: error });
  }
}
