import { rm } from 'node:fs/promises';
import { errorText } from '../../../base/errors/errors.ts';
import { TransferProgress } from '../../../download/transfer-progress.ts';
import { type DownloadedDatabase, downloadDatabase } from '../../../watch/downloaded-database.ts';
import type { SnapshotReadProgress } from '../../source-api/stream.ts';
import type { SnapshotSummary } from './build-snapshot.ts';
import type { WatchResources } from './resources.ts';
import type { SourceAccess } from './source-access.ts';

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
    const { context, local, log, saveDatabase } = this.#resources;
    const { leases, queries, history } = this.#access;
    const what = "read the primary's revision";
    const minRevision = await queries.retry(what, () => history.check(), signal);
    const onProgress = (bytes: number, total: number): void => this.#progress.report(bytes, total);
    let database: DownloadedDatabase;
    try {
      database = await downloadDatabase(() => saveDatabase({ onProgress, signal }), minRevision);
    } catch (error) {
      signal.throwIfAborted();
      const reason = errorText(error);
      context.logger.info(
        { reason },
        "could not download the primary's database, reading its keys instead",
      );
      return undefined;
    }
    const { file, rows, fingerprint } = database;
    const { revision } = database.meta;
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
}
