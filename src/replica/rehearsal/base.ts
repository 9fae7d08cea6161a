import { rm } from 'node:fs/promises';
import { join } from 'node:path';
import { errorText, SyncerError, toSyncerError } from '../../base/errors/errors.ts';
import type { Position } from '../../base/model/position.ts';
import { backoffMs } from '../../base/util/backoff.ts';
import { pause } from '../../base/util/pause.ts';
import { required } from '../../base/util/required.ts';
import { majorityOf } from '../../clusters/majority/majority.ts';
import type { RunContext } from '../../config/context.ts';
import { saveAgreedSnapshot } from '../../download/agreed-snapshot.ts';
import { transferPolicyOf } from '../../download/transfer-policy.ts';
import {
  stageSnapshot,
  type VerifiedSnapshot,
  verifySnapshotFile,
} from '../../download/verified-snapshot.ts';
import type { SourceAccess } from '../../learner/membership/source-access.ts';
import type { Storage } from '../../storage/data-dir/storage.ts';
import { RECEIVING_PREFIX } from '../../storage/snapshot/pending-snapshots.ts';
import { pressureOn } from '../core/retention.ts';
import type { BaseSupplier, Prospect } from './base-suppliers.ts';

const CHECK_MS = 250;
const BACKOFF = { firstMs: 1_000, maxMs: 60_000 };
/** Kept while there is room, so that a passive instance that lags needs no new base. */
const RECENT_BYTES = 128 * 1024 * 1024;
/** A new base is worth a download only if it frees this share of the log's limit. */
const MIN_FREED_SHARE = 1 / 8;
/** How long to wait for suppliers that make no progress, while there is no base or the log is full. */
const SUPPLIER_STALL_MS = 60_000;
const SUPPLIER_POLL_MS = 1_000;

interface BaseOptions {
  readonly source: SourceAccess;
  readonly sourceId: bigint;
  readonly storage: Storage;
  /** In order of preference. The source is asked only if none of them has a base. */
  readonly suppliers: readonly BaseSupplier[];
  /** True while the log follows the source. Only then is the source known to have the same history. */
  readonly isFollowing: () => boolean;
  /** True if the source's leader has shown that it has the log's entries, even if the log is full. */
  readonly isLogAtLeader: () => boolean;
  readonly signal: AbortSignal;
}

/**
 * Keeps a snapshot of the source on disk, with every entry after it. During a rehearsal, these two are
 * the only copy of the source's data at this site. When the log fills up, a newer snapshot replaces
 * both.
 */
export class BaseSnapshot {
  readonly #context: RunContext;
  readonly #options: BaseOptions;
  #isWorking = false;
  #failures = 0;

  constructor(context: RunContext, options: BaseOptions) {
    this.#context = context;
    this.#options = options;
  }

  /** The snapshot's index; undefined if there is none that the log continues. */
  get index(): number | undefined {
    const { log, snapshots } = this.#options.storage;
    const index = snapshots.find()?.position.index ?? -1;
    return index >= log.base.index && index <= log.lastIndex ? index : undefined;
  }

  get isLogFull(): boolean {
    return this.#options.storage.log.sizeBytes >= this.#limitBytes;
  }

  /** True while a newer snapshot is making progress. Retries do not count, since they may never end. */
  get isRenewing(): boolean {
    return this.#isWorking && this.#failures === 0;
  }

  /** Returns once the snapshot is beyond a full log. Opening the storage again restarts that log. */
  async keep(): Promise<void> {
    const { isFollowing, signal } = this.#options;
    for (; ; await pause(CHECK_MS, signal)) {
      // Trimming alone may make room, but only does so once room is short.
      const wasDue = this.#isDue;
      await this.#trim();
      if (!(wasDue && this.#isDue && isFollowing())) continue;
      try {
        if (!(await this.#renewLocally())) await this.#download();
        this.#failures = 0;
        if (this.index === undefined) return;
      } catch (error) {
        signal.throwIfAborted();
        this.#context.errors.report(toSyncerError(error));
        await pause(backoffMs(++this.#failures, BACKOFF), signal);
      } finally {
        this.#isWorking = false;
      }
    }
  }

  get #limitBytes(): number {
    return Math.min(this.#context.config.logMaxSize, this.#options.storage.log.disk.limitBytes);
  }

  get #hasRoom(): boolean {
    return pressureOn(this.#options.storage.log, this.#context.config.logMaxSize) === 'low';
  }

  get #isDue(): boolean {
    const { index } = this;
    if (index === undefined) return true;
    const freedBytes = this.#options.storage.log.bytesAfter(index);
    return !this.#hasRoom && freedBytes >= MIN_FREED_SHARE * this.#limitBytes;
  }

  async #trim(): Promise<void> {
    const { log, snapshots } = this.#options.storage;
    await log.fitToDisk();
    const { index } = this;
    if (index === undefined) return;
    await snapshots.removeUpTo(index - 1);
    await log.trim(Math.min(index, log.hardState.commit), this.#hasRoom ? RECENT_BYTES : 0);
  }

  /** Returns false if no supplier has a newer base, or makes progress towards one. */
  async #renewLocally(): Promise<boolean> {
    const { suppliers, signal } = this.#options;
    for (let stalledAtMs: number | undefined; ; await pause(SUPPLIER_POLL_MS, signal)) {
      const prospects: Prospect[] = [];
      for (const supplier of suppliers) {
        const outcome = await this.#takeFrom(supplier);
        if (outcome === 'taken') return true;
        prospects.push(outcome);
      }
      await this.#trim();
      if (prospects.every(each => each === 'none')) return false;
      this.#isWorking = prospects.includes('working');
      const isProtected = this.index !== undefined && !this.isLogFull;
      if (this.#isWorking || isProtected) stalledAtMs = undefined;
      else if (stalledAtMs === undefined) stalledAtMs = performance.now();
      else if (performance.now() - stalledAtMs >= SUPPLIER_STALL_MS) return false;
    }
  }

  async #takeFrom(supplier: BaseSupplier): Promise<'taken' | Prospect> {
    const { storage, signal } = this.#options;
    const file = join(storage.snapshots.dir, `${RECEIVING_PREFIX}base.db`);
    const minIndex = Math.max((this.index ?? 0) + 1, storage.log.base.index);
    try {
      const position = await supplier(file, minIndex);
      if (typeof position === 'string') return position;
      this.#isWorking = true;
      await this.#replaceWith(
        await verifySnapshotFile(file, this.#context.logger),
        minIndex,
        position,
      );
      return 'taken';
    } catch (error) {
      signal.throwIfAborted();
      this.#context.logger.warn({ reason: errorText(error) }, 'could not use a local snapshot');
      return 'none';
    } finally {
      await rm(file, { force: true });
    }
  }

  async #download(): Promise<void> {
    const { source, sourceId, storage, signal } = this.#options;
    const { dir } = storage.snapshots;
    if (this.isLogFull) this.#protectBacklog();
    const client = required(source.client, "the source's client");
    const minIndex = storage.log.hardState.commit;
    this.#context.logger.warn(
      { reason: this.index === undefined ? 'this instance has none' : 'the log is filling up' },
      'downloading a snapshot from the primary for the rehearsal, because neither the history nor another instance has one',
    );
    this.#isWorking = true;
    const policy = transferPolicyOf(this.#context);
    using majority = majorityOf(this.#context, client, sourceId);
    const snapshot = await saveAgreedSnapshot(majority, {
      sizes: source.sizes,
      dir,
      policy,
      signal,
    });
    try {
      await this.#replaceWith(snapshot, minIndex);
    } finally {
      await rm(snapshot.file, { force: true });
    }
  }

  /**
   * The old base stays until the log has reached the new one.
   *
   * @param known the snapshot's position, if the file may state another
   */
  async #replaceWith(
    snapshot: VerifiedSnapshot,
    minIndex: number,
    known?: Position,
  ): Promise<void> {
    const { storage, isFollowing, signal } = this.#options;
    const { log, snapshots } = storage;
    const position = known ?? snapshot.position;
    const { index, term } = position;
    const isReached = (): boolean => log.hardState.commit >= index;
    while (!(isReached() || this.isLogFull) && isFollowing()) await pause(CHECK_MS, signal);
    // A supplier shares this log's history, whereas a silent source may have been restored.
    const isSameHistory = known && isReached() ? log.termAt(index) === term : isFollowing();
    if (index < minIndex || !isSameHistory) {
      const text = `the snapshot at index ${index} does not continue the local log`;
      throw new SyncerError('STANDBY_SNAPSHOT_OLD', text);
    }
    if (!(known || isReached())) this.#protectBacklog();
    await stageSnapshot(snapshots, { ...snapshot, position });
  }

  /** A full log cannot reach the source's snapshot, which may therefore lack its entries. */
  #protectBacklog(): void {
    if (this.index === undefined || this.#options.isLogAtLeader()) return;
    const text =
      "the log is full, and the primary's leader has not shown that it still has the received writes, so no snapshot may replace them: run `etcd-syncer rehearse --end`";
    throw new SyncerError('SNAPSHOT_REFUSED', text);
  }
}
