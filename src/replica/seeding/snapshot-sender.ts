import { rm } from 'node:fs/promises';
import { join } from 'node:path';
import { errorText, SyncerError } from '../../base/errors/errors.ts';
import type { Member } from '../../base/model/changes.ts';
import { startTask, type Task } from '../../base/tasks.ts';
import type { RateLimiter } from '../../base/util/rate-limiter.ts';
import type { WrittenDatabase } from '../../etcd/bbolt/patched-database.ts';
import { RECEIVING_PREFIX } from '../../storage/snapshot/pending-snapshots.ts';
import type { PeerHttp } from '../../transport/peer-http.ts';
import { hasSameMembers } from '../member-lists/standby-cluster.ts';
import { type SnapshotPermit, sendSnapshot } from './send-snapshot.ts';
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
  /** Shared by the transfers to all members. */
  readonly limiter?: RateLimiter | undefined;
  readonly signal: AbortSignal;
}

/** A snapshot that is being sent to a member. */
export interface Transfer {
  readonly sentBytes: number;
  readonly totalBytes: number;
  /** Estimated from the average rate so far; undefined while the transfer is stalled. */
  readonly secondsLeft: number | undefined;
}

interface Written {
  readonly key: string;
  readonly identity: StandbyIdentity;
  readonly database: Promise<WrittenDatabase>;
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
  #written: Written | undefined;
  /** The calls of `send` that have not returned yet. */
  #sending = 0;
  readonly #transfers = new Map<bigint, Task>();

  /**
   * @param name names the patch or copy. Senders that can run concurrently need different names.
   */
  constructor(options: SnapshotSenderOptions, name: string) {
    this.#options = options;
    this.#file = join(options.dir, `${RECEIVING_PREFIX}${name}.db`);
  }

  transferTo(member: bigint): Transfer | undefined {
    const task = this.#transfers.get(member);
    if (task === undefined) return undefined;
    const { done, total, seconds, isStalled } = task;
    const secondsLeft = isStalled ? undefined : Math.ceil((seconds * (total - done)) / done);
    return { sentBytes: done, totalBytes: total, secondsLeft };
  }

  /** @param term the leader's term */
  async send(
    permit: SnapshotPermit,
    snapshot: StoredSnapshot,
    identity: StandbyIdentity,
    to: Member,
    term: number,
  ): Promise<void> {
    const written = this.#writeOnce(snapshot, identity);
    this.#sending += 1;
    try {
      await this.#transfer(permit, written, to, term);
    } finally {
      this.#sending -= 1;
      this.#transfers.delete(to.id);
    }
  }

  async #transfer(
    permit: SnapshotPermit,
    written: Written,
    to: Member,
    term: number,
  ): Promise<void> {
    const { http, from, headers, limiter, signal } = this.#options;
    const { members, position, clusterVersion, removed } = written.identity;
    const database = await written.database;
    const { bytes } = database;
    const store = encodeV2Store(members, clusterVersion, removed);
    using task = startTask(
      `sending a snapshot to standby member ${to.name || to.id.toString(16)}`,
      'bytes',
      bytes,
    );
    const onProgress = (sentBytes: number): void => {
      task.report(sentBytes);
      this.#transfers.set(to.id, task);
    };
    const message = { to, from, term, position, members, store, database, limiter, onProgress };
    await sendSnapshot(permit, http, headers(), message, signal);
  }

  /** Deletes the patch or copy. */
  async clear(): Promise<void> {
    this.#written = undefined;
    await rm(this.#file, { force: true });
  }

  /** A file in use keeps its member list. The recipient gets the later changes from the log. */
  #writeOnce(snapshot: StoredSnapshot, identity: StandbyIdentity): Written {
    const { index, term } = identity.position;
    const key = [snapshot.file, snapshot.keyPages?.version, index, term].join();
    const written = this.#written?.key === key ? this.#written : undefined;
    if (
      written &&
      (this.#sending > 0 || hasSameMembers(written.identity.members, identity.members))
    )
      return written;
    this.#written = { key, identity, database: this.#write(snapshot, identity) };
    return this.#written;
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
