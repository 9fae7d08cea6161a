import { randomUUID } from 'node:crypto';
import { Agent as HttpAgent } from 'node:http';
import { Agent as HttpsAgent } from 'node:https';
import { setTimeout as sleep } from 'node:timers/promises';
import { errorText, SyncerError } from '../../base/errors/errors.ts';
import type { Position } from '../../base/model/position.ts';
import type { RunContext } from '../../config/context.ts';
import type { PassiveStatus } from '../../status/ha-status.ts';
import { corruptFeed } from '../../learner/ha/feed-frames.ts';
import { withoutFatalErrors } from '../../learner/ha/passive-errors.ts';
import { openRemote, type RemoteSyncer } from '../../server/admin-client.ts';
import { requireSameClusters } from '../../server/same-clusters.ts';
import type { Storage } from '../../storage/data-dir/storage.ts';
import type { TimestampFile } from '../../storage/data-dir/timestamp-file.ts';
import { pressureOn } from '../core/retention.ts';
import { storeSharedFiles } from '../records/shared-files.ts';
import { decodeUpdate, FEED_PATH, type Update } from './feed-format.ts';

/** The active instance counts as lost after this long without a response. */
const SILENT_MS = 1_500;
const MEASURE_DISK_MS = 250;
/** The pause while the disk is full. It is long enough for the active instance to stop waiting. */
const DISK_FULL_MS = 2_000;

interface FollowHooks {
  /** The standby's cluster ID. */
  readonly standbyId: bigint;
  /** Called after shared files have been stored. */
  readonly onFiles?: () => Promise<void>;
  /** See `storeSharedFiles`. */
  readonly mayDropPromotion?: () => Promise<boolean>;
}

/** A passive instance's side of the feed: copies the active instance's log and shared files. */
export class FeedFollower {
  readonly #context: RunContext;
  readonly #storage: Storage;
  readonly #sourceId: bigint;
  readonly #hasBase: boolean;
  readonly #id = randomUUID();
  readonly #lastCaughtUp: TimestampFile;
  #version = '';
  /** The active instance's commit index; undefined while it is not followed. */
  #commit: number | undefined;
  #isWarm = false;
  /** The last entry that a majority of the standby is known to have, if the feed reports it. */
  #confirmed: number | undefined;
  #measureDueMs = 0;
  #isDiskFull = false;

  /** @param hasBase true during a rehearsal, when only entries are copied and none is trimmed */
  constructor(context: RunContext, storage: Storage, sourceId: bigint, hasBase = false) {
    this.#hasBase = hasBase;
    this.#sourceId = sourceId;
    this.#context = context;
    this.#storage = storage;
    this.#lastCaughtUp = context.config.dataDir.lastCaughtUp;
  }

  /** True while the active instance responds. */
  get isFollowing(): boolean {
    return this.#commit !== undefined;
  }

  get status(): PassiveStatus {
    const { index } = this.#position;
    const hasGap =
      this.#confirmed !== undefined && this.#confirmed < Math.max(1, this.#storage.log.base.index);
    return {
      warm: this.#isWarm,
      durable: this.#storage.log.durableIndex,
      confirmed: index,
      lag_entries: Math.max(0, (this.#commit ?? 0) - index),
      ...(hasGap && { lacks_entries: true }),
    };
  }

  /**
   * Follows the instance at `url` until the signal is aborted or an error occurs. Only a failure of
   * the local disk has a fatal error code.
   */
  async follow(url: string, signal: AbortSignal, hooks: FollowHooks): Promise<void> {
    const { config, logger } = this.#context;
    const agent = new (url.startsWith('https:') ? HttpsAgent : HttpAgent)({ keepAlive: true });
    using active = await openRemote(config, logger, url);
    try {
      const own = { source: this.#sourceId, destination: hooks.standbyId };
      await withoutFatalErrors("the active instance's status", () =>
        requireSameClusters(active, own, signal),
      );
      while (!signal.aborted) {
        const update = await withoutFatalErrors("the active instance's log", () =>
          this.#poll(active, agent, signal),
        );
        if (!this.isFollowing) logger.info({ url }, 'following the active instance');
        if (!this.#hasBase) await this.#trim(update);
        if (!this.#checkRoomFor(update)) {
          await sleep(DISK_FULL_MS, undefined, { signal }).catch(() => undefined);
          continue;
        }
        await this.#store(update, hooks);
        if (Object.keys(update.files).length > 0) await hooks.onFiles?.();
      }
    } finally {
      this.#commit = undefined;
      this.#isWarm = false;
      agent.destroy();
    }
  }

  /** Later entries date from a time as the active instance, and may never have been committed. */
  get #position(): Position {
    const { log } = this.#storage;
    const index = Math.max(Math.min(log.hardState.commit, log.lastIndex), log.base.index);
    return { index, term: log.termAt(index) ?? 0 };
  }

  async #poll(active: RemoteSyncer, agent: HttpAgent, signal: AbortSignal): Promise<Update> {
    const response = await active.stream({
      method: 'POST',
      path: FEED_PATH,
      body: {
        source: this.#sourceId.toString(16),
        follower: this.#id,
        ...this.#position,
        version: this.#version,
      },
      asOperator: true,
      timeoutMs: SILENT_MS,
      agent,
      signal,
    });
    try {
      return await decodeUpdate(response);
    } catch (error) {
      if (error instanceof SyncerError) throw error;
      const text = `${active.url}: the response was interrupted: ${errorText(error)}`;
      throw new SyncerError('STATUS_UNREACHABLE', text, {}, { cause: error });
    }
  }

  /** Keeps what the active instance keeps or, if space is short here, what a majority needs. */
  async #trim({ base, confirmed }: Update): Promise<void> {
    const { log } = this.#storage;
    this.#confirmed = confirmed;
    if (performance.now() >= this.#measureDueMs) {
      await log.fitToDisk();
      this.#measureDueMs = performance.now() + MEASURE_DISK_MS;
    }
    const hasRoom =
      pressureOn(log, this.#context.config.logMaxSize) !== 'critical' && !log.disk.isShort;
    const unneeded = hasRoom ? base.index : Math.max(base.index, confirmed);
    await log.trim(Math.min(unneeded, this.#position.index));
  }

  /** Returns false, and reports it once, if the update's entries could fill the disk. */
  #checkRoomFor({ entries, isReset, commit }: Update): boolean {
    const { sizeBytes, disk } = this.#storage.log;
    const wasFull = this.#isDiskFull;
    this.#isDiskFull = entries.length > 0 && !isReset && sizeBytes >= disk.limitBytes;
    if (!this.#isDiskFull) return true;
    const text =
      'the disk of --data-dir is nearly full, so this passive instance is falling behind';
    if (!wasFull) this.#context.errors.report(new SyncerError('LOG_FULL', text));
    this.#commit = commit;
    this.#isWarm = false;
    return false;
  }

  async #store(
    { base, isReset, entries, commit, files, version, caughtUp }: Update,
    { mayDropPromotion = async () => false }: FollowHooks,
  ): Promise<void> {
    const { log, snapshots } = this.#storage;
    const from = isReset ? base.index : this.#position.index;
    if (entries.some(({ index }, i) => index !== from + 1 + i))
      throw corruptFeed(`the entries do not follow entry ${from}`);
    // A snapshot from a time as the active instance would reset the log at the next start.
    if (isReset || !this.#hasBase) await snapshots.removeUpTo(Number.POSITIVE_INFINITY);
    if (isReset) await log.reset(base);
    log.append(entries);
    if (isReset || entries.length > 0) {
      const { term, vote } = log.hardState;
      const newTerm = Math.max(term, log.lastTerm);
      log.setHardState({
        term: newTerm,
        vote: newTerm === term ? vote : 0n,
        commit: log.lastIndex,
      });
      await log.sync();
    }
    if (!this.#hasBase)
      await storeSharedFiles(this.#context.config.dataDir, files, mayDropPromotion);
    if (caughtUp !== undefined) this.#lastCaughtUp.record(caughtUp.agoMs, caughtUp.rate);
    const hasAll = this.#position.index >= commit;
    this.#context.history?.noteContact(hasAll ? caughtUp?.agoMs : undefined);
    this.#version = version;
    this.#commit = commit;
    this.#isWarm = (this.#isWarm && !isReset) || hasAll;
  }
}
