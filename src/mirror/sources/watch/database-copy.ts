import { rm } from 'node:fs/promises';
import { errorText } from '../../../base/errors/errors.ts';
import type { ByteString } from '../../../base/model/bytes.ts';
import { TransferProgress } from '../../../download/transfer-progress.ts';
import { encodeKeyValue } from '../../../etcd/wire/backend-encode.ts';
import { SnapshotFile } from '../../../storage/snapshot/snapshot-file.ts';
import { leaseTtlsIn } from '../../../storage/snapshot/snapshot-leases.ts';
import type { LeaseTtl } from '../../../watch/entry-codec.ts';
import { fingerprintOfRow, type HistoryFingerprint } from '../../../watch/history-fingerprint.ts';
import type { SnapshotReadProgress } from '../../source-api/stream.ts';
import type { SnapshotSummary } from './build-snapshot.ts';
import type { WatchResources } from './resources.ts';
import type { SourceAccess } from './source-access.ts';

interface DownloadedDatabase {
  readonly file: string;
  readonly revision: number;
  /** Number of rows in the `key` bucket, including old revisions and tombstones. */
  readonly rows: number;
  readonly leases: readonly LeaseTtl[];
  readonly fingerprint: HistoryFingerprint | undefined;
}

/**
 * Makes a watch source's initial copy of all keys by downloading its database
 * (Maintenance.Snapshot), which requires the root role if auth is enabled. This costs the source
 * less than paged reads, and provides all leases, users and password hashes at one revision. The
 * watches start after that revision. It serves only a watch of the whole keyspace, because it
 * would otherwise put unrelated keys on the local disk.
 */
export class DatabaseCopy {
  readonly #resources: WatchResources;
  readonly #access: SourceAccess;
  readonly #progress = new TransferProgress();

  constructor(resources: WatchResources, access: SourceAccess) {
    this.#resources = resources;
    this.#access = access;
  }

  /** Bytes received so far, and the size of the database. */
  get progress(): SnapshotReadProgress {
    return this.#progress.current;
  }

  /**
   * Downloads the database, queues it for the pipeline to load, and resets the local event log to
   * its revision. Returns undefined if the download fails; the caller must then read the keys in
   * pages.
   */
  async run(signal: AbortSignal): Promise<SnapshotSummary | undefined> {
    const { context, local, log } = this.#resources;
    const { leases, queries, history } = this.#access;
    const what = "read the primary's revision";
    const minRevision = await queries.retry(what, () => history.check(), signal);
    let database: DownloadedDatabase;
    try {
      database = await this.#download(minRevision, signal);
    } catch (error) {
      signal.throwIfAborted();
      const reason = errorText(error);
      context.logger.info(
        { reason },
        "could not download the primary's database, reading its keys instead",
      );
      return undefined;
    }
    const { file, revision, rows, fingerprint } = database;
    try {
      const verify = (): Promise<void> => history.verifyFirstCopy(signal);
      await queries.retry("verify the primary's history", verify, signal);
    } catch (error) {
      await rm(file, { force: true });
      throw error;
    }
    await log.reset(revision);
    await local.snapshots.add(file, { index: revision, term: 0 }, undefined, rows);
    leases.register(database.leases);
    return { revision, keys: rows, fetched: rows, fingerprint };
  }

  /**
   * @param minRevision the source's revision before the download; a partitioned member would send
   *   an older database
   */
  async #download(minRevision: number, signal: AbortSignal): Promise<DownloadedDatabase> {
    const onProgress = (bytes: number, total: number): void => this.#progress.report(bytes, total);
    const { file, rows } = await this.#resources.saveDatabase({ onProgress, signal });
    try {
      const database = await inspectDatabase(file, rows);
      if (database.revision >= minRevision) return database;
      throw new Error(
        `the database is at revision ${database.revision}, but the primary had already reached ${minRevision}`,
      );
    } catch (error) {
      await rm(file, { force: true });
      throw error;
    }
  }
}

async function inspectDatabase(file: string, rows: number): Promise<DownloadedDatabase> {
  await using snapshot = await SnapshotFile.open(file, 'known');
  if (!snapshot.meta.hasHash)
    throw new Error('the database has no trailing hash, so it may be truncated');
  const leases = [...(await leaseTtlsIn(snapshot))];
  const fingerprint = await newestPut(snapshot);
  return { file, revision: snapshot.meta.revision, rows, leases, fingerprint };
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
