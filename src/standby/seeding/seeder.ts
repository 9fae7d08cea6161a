import { open, rm, stat } from 'node:fs/promises';
import { join } from 'node:path';
import { checkSnapshot, leaveForRun } from '../../bootstrap/given-snapshot.ts';
import type { EtcdClient } from '../../etcd/etcd-client.ts';
import type { Member } from '../../model/changes.ts';
import type { Position } from '../../model/position.ts';
import { errorText, SyncerError } from '../../ops/errors.ts';
import { lackOfRoom } from '../../ops/files.ts';
import type { Logger } from '../../ops/logger.ts';
import type { PendingSnapshot, PendingSnapshots } from '../../snapshot/pending-snapshots.ts';
import { RECEIVING } from '../../snapshot/pending-snapshots.ts';
import { SnapshotFile } from '../../snapshot/snapshot-file.ts';
import type { DatabaseSizes } from '../../source/database-sizes.ts';
import { saveSnapshot } from '../../source/save-snapshot.ts';
import type { PeerHttp } from '../../transport/peer-http.ts';
import { sendSnapshot } from './send-snapshot.ts';
import { writeStandbyDatabase } from './standby-database.ts';
import { encodeV2Store } from './v2-store.ts';

export interface SeederOptions {
  /** Client of the source. */
  readonly client: EtcdClient;
  readonly sizes: DatabaseSizes;
  /** The snapshots that the leader of the source has sent, and those that we have asked for. */
  readonly snapshots: PendingSnapshots;
  readonly http: PeerHttp;
  /** All members of the standby, as they are to know each other. */
  readonly members: readonly Member[];
  /** Our member that speaks. */
  readonly from: bigint;
  readonly headers: () => Record<string, string>;
  /** N.N.0 */
  readonly clusterVersion: () => string;
  readonly logger: Logger;
  readonly signal: AbortSignal;
}

/** A snapshot that is being sent to a member. */
export interface Transfer {
  readonly member: bigint;
  readonly sentBytes: number;
  readonly totalBytes: number;
  /** At the average rate so far. */
  readonly secondsLeft: number;
}

interface Written {
  readonly source: number;
  readonly position: Position;
  readonly file: string;
  readonly bytes: number;
}

/** Databases for members of the standby: what the source holds, as a member of the standby would have it. */
export class Seeder {
  readonly #options: SeederOptions;
  /** The last database that was written: all members get the same one. */
  #written: Written | undefined;
  #transfer: Transfer | undefined;

  constructor(options: SeederOptions) {
    this.#options = options;
  }

  /** undefined = no snapshot is being sent. */
  get transfer(): Transfer | undefined {
    return this.#transfer;
  }

  /** The source's index of the newest snapshot that we hold. */
  get newest(): number | undefined {
    return this.#options.snapshots.find()?.position.index;
  }

  /** The source's revision in the newest snapshot; 0 = there is no snapshot. Errors: those of SnapshotFile. */
  async newestRevision(): Promise<number> {
    const pending = this.#options.snapshots.find();
    if (pending === undefined) return 0;
    await using snapshot = await SnapshotFile.open(pending.file, 'known');
    return snapshot.meta.revision;
  }

  /** Saves a snapshot of the source. Errors: those of saveSnapshot and SnapshotFile, DATA_DIR, SNAPSHOT_WRITE without room. */
  async save(): Promise<void> {
    const { client, sizes, snapshots, logger, signal } = this.#options;
    const { dir } = snapshots;
    // Check the room first, so that the source is not asked in vain.
    await requireRoom(dir, 2 * Number((await client.status()).dbSize ?? 0));
    const file = await saveSnapshot({ client, sizes, dir, onProgress: () => undefined, signal });
    await leaveForRun(snapshots, await checkSnapshot(file, logger, true));
  }

  /**
   * Sends a member the newest snapshot, which is to stand at `position` in its log. Errors: those of a connection and of the file system,
   * the signal's reason.
   */
  async send(to: Member, position: Position, term: number): Promise<void> {
    const { snapshots, http, members, from, headers, clusterVersion, signal } = this.#options;
    const pending = snapshots.find();
    if (pending === undefined) throw new SyncerError('INTERNAL', 'no snapshot to send');
    const { file, bytes } = await this.#databaseFor(pending, position);
    const voters = members.map(({ id }) => id);
    const store = encodeV2Store(members, clusterVersion());
    const startedMs = performance.now();
    const onProgress = (sentBytes: number): void => {
      const seconds = (performance.now() - startedMs) / 1_000;
      const secondsLeft = Math.ceil((seconds * (bytes - sentBytes)) / sentBytes);
      this.#transfer = { member: to.id, sentBytes, totalBytes: bytes, secondsLeft };
    };
    const snapshot = { to, from, term, position, voters, store, file, bytes, onProgress };
    try {
      await sendSnapshot(http, headers(), snapshot, signal);
    } finally {
      this.#transfer = undefined;
    }
  }

  /** Removes all snapshots and the written database, when no member needs them. */
  async clear(): Promise<void> {
    const { snapshots } = this.#options;
    if (this.#written !== undefined) await rm(this.#written.file, { force: true });
    this.#written = undefined;
    await snapshots.removeUpTo(Number.POSITIVE_INFINITY);
  }

  async #databaseFor(pending: PendingSnapshot, position: Position): Promise<Written> {
    const source = pending.position.index;
    const last = this.#written;
    const isSame = last?.position.index === position.index && last.position.term === position.term;
    if (last !== undefined && isSame && last.source === source) return last;
    const { snapshots, members, clusterVersion, signal } = this.#options;
    // A file with this prefix that is left over is removed at the next start.
    const file = join(snapshots.dir, `${RECEIVING}for-standby.db`);
    this.#written = undefined;
    try {
      await rm(file, { force: true });
      await requireRoom(snapshots.dir, (await stat(pending.file)).size);
      await using snapshot = await SnapshotFile.open(pending.file, 'known');
      const handle = await open(file, 'w+', 0o600);
      try {
        const identity = { members, position, clusterVersion: clusterVersion() };
        const bytes = await writeStandbyDatabase(handle, snapshot, identity, signal);
        this.#written = { source, position, file, bytes };
        return this.#written;
      } finally {
        await handle.close();
      }
    } catch (error) {
      signal.throwIfAborted();
      await rm(file, { force: true });
      if (error instanceof SyncerError) throw error;
      throw new SyncerError('SNAPSHOT_WRITE', `${file}: ${errorText(error)}`, {}, { cause: error });
    }
  }
}

/**
 * Requires free room. The log is on the same disk: when that is full, nothing is received any more. Errors:
 * SNAPSHOT_WRITE.
 */
async function requireRoom(dir: string, bytes: number): Promise<void> {
  const lack = await lackOfRoom(dir, bytes);
  if (lack !== undefined) throw new SyncerError('SNAPSHOT_WRITE', `${dir}: ${lack}`);
}
