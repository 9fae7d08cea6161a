import { rm } from 'node:fs/promises';
import { join } from 'node:path';
import { errorText, SyncerError } from '../../base/errors/errors.ts';
import type { Member } from '../../base/model/changes.ts';
import type { WrittenDatabase } from '../../etcd/bbolt/patched-database.ts';
import { RECEIVING_PREFIX } from '../../storage/snapshot/pending-snapshots.ts';
import type { PeerHttp } from '../../transport/peer-http.ts';
import { sendSnapshot } from './send-snapshot.ts';
import {
  type StandbyIdentity,
  type StoredSnapshot,
  writeStandbyDatabase,
} from './standby-database.ts';
import { encodeV2Store } from './v2-store.ts';

export interface SnapshotSenderOptions {
  /** The directory for the patch or copy. */
  readonly dir: string;
  readonly http: PeerHttp;
  /** The member ID under which etcd-syncer leads the standby. */
  readonly from: bigint;
  readonly headers: () => Record<string, string>;
  readonly signal: AbortSignal;
}

/** A snapshot that is being sent to a member. */
export interface Transfer {
  readonly sentBytes: number;
  readonly totalBytes: number;
  /** Estimated from the average rate so far. */
  readonly secondsLeft: number;
}

/**
 * Gives a snapshot the standby's member list and log position, and sends it to the standby's
 * members. The patch or copy that this takes is written once for all of them. Transfers may overlap
 * only if they use the same snapshot and position.
 */
export class SnapshotSender {
  readonly #options: SnapshotSenderOptions;
  /** Named with a prefix that makes the next start delete a leftover file. */
  readonly #file: string;
  #written: { readonly key: string; readonly database: Promise<WrittenDatabase> } | undefined;
  readonly #transfers = new Map<bigint, Transfer>();

  /**
   * @param name names the patch or copy. Senders that can run concurrently need different names.
   */
  constructor(options: SnapshotSenderOptions, name: string) {
    this.#options = options;
    this.#file = join(options.dir, `${RECEIVING_PREFIX}${name}.db`);
  }

  transferTo(member: bigint): Transfer | undefined {
    return this.#transfers.get(member);
  }

  /** @param term the leader's term */
  async send(
    snapshot: StoredSnapshot,
    identity: StandbyIdentity,
    to: Member,
    term: number,
  ): Promise<void> {
    const { http, from, headers, signal } = this.#options;
    const { members, position, clusterVersion } = identity;
    const database = await this.#writeOnce(snapshot, identity);
    const { bytes } = database;
    const voters = members.map(({ id }) => id);
    const store = encodeV2Store(members, clusterVersion, identity.removed);
    const startedMs = performance.now();
    const onProgress = (sentBytes: number): void => {
      const seconds = (performance.now() - startedMs) / 1_000;
      const secondsLeft = Math.ceil((seconds * (bytes - sentBytes)) / sentBytes);
      this.#transfers.set(to.id, { sentBytes, totalBytes: bytes, secondsLeft });
    };
    const message = { to, from, term, position, voters, store, database, onProgress };
    try {
      await sendSnapshot(http, headers(), message, signal);
    } finally {
      this.#transfers.delete(to.id);
    }
  }

  /** Deletes the patch or copy. */
  async clear(): Promise<void> {
    this.#written = undefined;
    await rm(this.#file, { force: true });
  }

  async #writeOnce(snapshot: StoredSnapshot, identity: StandbyIdentity): Promise<WrittenDatabase> {
    const key = `${snapshot.file} ${identity.position.index} ${identity.position.term}`;
    if (this.#written?.key !== key) {
      this.#written = { key, database: this.#write(snapshot, identity) };
    }
    return await this.#written.database;
  }

  async #write(snapshot: StoredSnapshot, identity: StandbyIdentity): Promise<WrittenDatabase> {
    const { signal } = this.#options;
    const file = this.#file;
    try {
      await rm(file, { force: true });
      return await writeStandbyDatabase(file, snapshot, identity, signal);
    } catch (error) {
      await this.clear();
      signal.throwIfAborted();
      if (error instanceof SyncerError) throw error;
      throw new SyncerError('SNAPSHOT_WRITE', `${file}: ${errorText(error)}`, {}, { cause: error });
    }
  }
}
