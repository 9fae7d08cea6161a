import { rm } from 'node:fs/promises';
import type { ByteString } from '../base/model/bytes.ts';
import { undoOnError } from '../base/util/undo-on-error.ts';
import type { Download } from '../download/intact-snapshot.ts';
import { encodeKeyValue } from '../etcd/wire/backend-encode.ts';
import { SnapshotFile, type SnapshotMeta } from '../storage/snapshot/snapshot-file.ts';
import { leaseTtlsIn } from '../storage/snapshot/snapshot-leases.ts';
import type { LeaseTtl } from './entry-codec.ts';
import { fingerprintOfRow, type HistoryFingerprint } from './history-fingerprint.ts';

/** A database after whose revision a watch can start. */
export interface DownloadedDatabase {
  readonly file: string;
  readonly meta: SnapshotMeta;
  /** Number of rows in the `key` bucket, including old revisions and tombstones. */
  readonly rows: number;
  readonly leases: readonly LeaseTtl[];
  readonly fingerprint: HistoryFingerprint | undefined;
}

/**
 * @param minRevision the source's revision before the download; a partitioned member would send an
 *   older database
 */
export async function downloadDatabase(
  save: () => Promise<Pick<Download, 'file' | 'rows'>>,
  minRevision: number,
): Promise<DownloadedDatabase> {
  const { file, rows } = await save();
  const inspect = async (): Promise<DownloadedDatabase> => {
    await using snapshot = await SnapshotFile.open(file, 'known');
    const { meta } = snapshot;
    if (!meta.hasHash) throw new Error('the database has no trailing hash, so it may be truncated');
    if (meta.revision < minRevision) {
      throw new Error(
        `the database is at revision ${meta.revision}, but the primary had already reached ${minRevision}`,
      );
    }
    const leases = [...(await leaseTtlsIn(snapshot))];
    return { file, meta, rows, leases, fingerprint: await newestPut(snapshot) };
  };
  return await undoOnError(inspect, () => rm(file, { force: true }));
}

/**
 * Returns the fingerprint (key, revision and hash) of the newest put that its own transaction does
 * not also delete, if there is one. Reading that key again later shows whether the source was
 * restored.
 */
async function newestPut(snapshot: SnapshotFile): Promise<HistoryFingerprint | undefined> {
  const deleted = new Set<ByteString>();
  let deletedAt = 0;
  for await (const batch of snapshot.rows('descending')) {
    for (const { key, revision, record } of batch) {
      if (revision !== deletedAt) deleted.clear();
      deletedAt = revision;
      if (record === undefined) deleted.add(key);
      else if (!deleted.has(key))
        return fingerprintOfRow(revision, encodeKeyValue({ key, ...record }));
    }
  }
  return undefined;
}
