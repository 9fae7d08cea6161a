import { SyncerError, toSyncerError } from '../base/errors/errors.ts';
import type { KeyRange } from '../base/model/ranges.ts';
import { pause } from '../base/util/pause.ts';
import { yieldTurn } from '../base/util/yield-turn.ts';
import { encodeRevisionEntry, leasesIn } from './entry-codec.ts';
import type { LeaseCache } from './lease-cache.ts';
import type { Header, RevisionPart } from './messages.ts';
import { RangeWatch, type RangeWatchOptions } from './range-watch.ts';
import { RevisionMerger } from './revision-merger.ts';
import { SilenceDetector } from './silence-detector.ts';

/**
 * Delay between fsyncs. On a disk shared with the source, constant syncing would delay the source's
 * own fsyncs.
 */
const SYNC_MS = 10;
/** Maximum bytes buffered in memory while waiting for the disk or for a lease's TTL. */
const MAX_WAITING_BYTES = 64 * 1024 * 1024;
/** Maximum bytes of one range that may wait for the watches of other ranges. */
const MAX_AHEAD_BYTES = 16 * 1024 * 1024;
/**
 * How long a revision waits for its parts in other ranges when progress notifications are
 * unreliable.
 */
const MERGE_WAIT_MS = 1_000;
/**
 * Interval of repeating a progress request, which a member drops silently while the watch is
 * behind.
 */
const PROGRESS_RETRY_MS = 250;

/** Where a feed stores revisions. */
export interface RevisionLog {
  /** The revision up to which it has all events. */
  readonly last: number;
  /** The last revision that survives a crash. */
  readonly durable: number;
  readonly isFull: boolean;
  readonly unwrittenBytes: number;
  /** @param parts encoded as in entry-codec.ts. There are no other events up to `upTo` */
  append(parts: readonly RevisionPart[], upTo: number): void;
  sync(): Promise<unknown>;
}

export interface WatchFeedOptions extends RangeWatchOptions {
  readonly ranges: readonly KeyRange[];
  readonly log: RevisionLog;
  readonly leases: LeaseCache;
  /** Returns false when the source is known to ignore progress requests. */
  readonly answersProgress: () => boolean;
  /**
   * Reads whether a range is the same at two revisions, as a substitute for a progress
   * notification.
   */
  readonly isUnchanged: (range: KeyRange, revisions: [number, number]) => Promise<boolean>;
  /**
   * Returns true when a requested progress notification is guaranteed to follow all events that it
   * covers.
   */
  readonly isProgressReliable: () => boolean;
  /**
   * Returns the highest revision for which progress is accepted. Some etcd versions lose events
   * silently, and later revisions have not been checked for that yet.
   */
  readonly maxProgress: () => number;
  /** Called while events are waiting for other ranges whose progress is capped by `maxProgress`. */
  readonly onHeldBack: () => void;
  /** Called for every message from the source. */
  readonly onContact: () => void;
  /** Called when the log has all events up to this revision, with the parts just appended. */
  readonly onAppended: (revision: number, parts: readonly RevisionPart[]) => void;
  /** Called when the log is full. The watches are paused until there is space. */
  readonly onFull: () => void;
  /** Called repeatedly while the watches are paused. Call `resumeIfSpace` after freeing space. */
  readonly onWaitingForSpace: () => void;
  /** Called with parts of revisions that were already released without them. */
  readonly onLate: (parts: readonly RevisionPart[]) => void;
  /** Called on a fatal error, after which nothing more is appended to the log. */
  readonly onFailed: (error: SyncerError) => void;
}

/**
 * Watches all ranges and appends their events to the local log, as complete revisions in order.
 *
 * Each range has its own watch, identified by an index (its "lane"). A transaction may span ranges,
 * and a "part" is its events in one of them. So a revision is "released" to the log only when every
 * watch has reached it. A quiet watch shows that with a progress notification, which this class
 * requests.
 */
export class WatchFeed {
  readonly #options: WatchFeedOptions;
  readonly #merger: RevisionMerger;
  readonly #watches: readonly RangeWatch[];
  readonly #silenceDetectors: readonly SilenceDetector[];
  /** Watches with an unanswered progress request. */
  readonly #progressPending = new Set<number>();
  /** The highest revision for which progress was requested. */
  #targetRevision = 0;
  /** Revisions that were released, and are not in the log yet. */
  #toAppend: RevisionPart[] = [];
  #toAppendBytes = 0;
  #header: Header | undefined;
  #wakeAppendLoop: (() => void) | undefined;
  #mergeTimer: NodeJS.Timeout | undefined;
  /** The highest revision passed to `waitForLog`. */
  #awaitedRevision = 0;
  /** Pending calls of `waitForLog`. They are woken whenever the log grows, and on abort. */
  #logWaiters: (() => void)[] = [];
  #syncing: Promise<void> | undefined;
  /** True while all watches are paused because the log or the memory buffer is full. */
  #isPaused = false;
  #receivedBytes = 0;

  /** @param from the log's last revision; the watches start after it */
  constructor(options: WatchFeedOptions, from: number) {
    this.#options = options;
    this.#merger = new RevisionMerger(options.ranges.length, from);
    this.#watches = options.ranges.map((range, lane) => this.#watchOf(range, lane));
    this.#silenceDetectors = options.ranges.map(() => new SilenceDetector());
  }

  /** The revision up to which all events have been received. */
  get released(): number {
    return this.#merger.released;
  }

  /** The header of the last message: the member that sent it, and the source's revision. */
  get header(): Header | undefined {
    return this.#header;
  }

  /** True when the watches of all ranges are open. */
  get isOpen(): boolean {
    return this.#watches.every(({ isOpen }) => isOpen);
  }

  get receivedBytes(): number {
    return this.#receivedBytes;
  }

  /**
   * Runs until the signal is aborted, which the caller must do after `onGap`. Rejects on permanent
   * errors.
   */
  async run(): Promise<void> {
    const appending = this.#appendLoop().catch((error: unknown) => {
      if (!this.#options.signal.aborted) this.#options.onFailed(toSyncerError(error));
    });
    const progressTimer = setInterval(() => {
      this.#checkSilence();
      if (this.#isPaused) return this.#options.onWaitingForSpace();
      this.#progressPending.clear();
      this.requestProgress(this.#targetRevision);
      const { released, highest } = this.#merger;
      if (highest > Math.max(released, this.#options.maxProgress())) this.#options.onHeldBack();
    }, PROGRESS_RETRY_MS);
    try {
      await Promise.all(this.#watches.map(watch => watch.run()));
    } catch (error) {
      if (!this.#options.signal.aborted) throw error;
    } finally {
      clearInterval(progressTimer);
      clearTimeout(this.#mergeTimer);
    }
    await appending;
  }

  /** Requests a progress notification from the watches that have not reached this revision. */
  requestProgress(revision: number): void {
    this.#targetRevision = Math.max(this.#targetRevision, revision);
    if (!this.#options.answersProgress()) return;
    for (const lane of this.#merger.lanesBehind(Math.min(revision, this.#options.maxProgress()))) {
      if (this.#progressPending.has(lane)) continue;
      this.#progressPending.add(lane);
      this.#watches[lane]?.requestProgress();
    }
  }

  /**
   * Like `requestProgress`, for a promotion: reads that replace progress notifications skip their
   * rate limit.
   */
  requestProgressUrgently(revision: number): void {
    for (const detector of this.#silenceDetectors) detector.allowImmediateRead();
    this.requestProgress(revision);
  }

  /**
   * Resolves when the log has all events up to a revision. The log may exceed its limit until then,
   * because it cannot be trimmed before the caller's full read has ended.
   */
  async waitForLog(revision: number): Promise<void> {
    const { log, signal } = this.#options;
    this.#awaitedRevision = Math.max(this.#awaitedRevision, revision);
    this.resumeIfSpace();
    this.requestProgress(revision);
    while (log.last < revision) {
      signal.throwIfAborted();
      await new Promise<void>(resolve => this.#logWaiters.push(resolve));
    }
  }

  /** Resumes paused watches if the log and the memory buffer have space again. */
  resumeIfSpace(): void {
    if (!this.#isPaused || this.#isFull) return;
    this.#isPaused = false;
    this.#throttle();
  }

  #watchOf(range: KeyRange, lane: number): RangeWatch {
    return new RangeWatch(this.#options, {
      range,
      reached: () => this.#merger.reachedBy(lane),
      onRevisions: (parts, progress, header) => this.#receive(lane, parts, progress, header),
    });
  }

  /** Handles watches that are behind the source and receive nothing. */
  #checkSilence(): void {
    const { ranges, maxProgress, answersProgress } = this.#options;
    const target = Math.min(this.#targetRevision, maxProgress());
    // A watch of the whole keyspace gets an event for every revision, so it needs no progress
    // notifications.
    const isAnswered = answersProgress() || isWholeKeyspace(ranges);
    for (const [lane, watch] of this.#watches.entries()) {
      const reached = this.#merger.reachedBy(lane);
      const bytes = reached < target ? watch.receivedBytes : undefined;
      const action = this.#silenceDetectors[lane]?.next(bytes, isAnswered, performance.now());
      if (action === 'read') void this.#readRange(lane, reached, target);
      else if (action === 'reopen') {
        const via = answersProgress() ? '' : ' through `etcd grpc-proxy`';
        const text = `the primary is at revision ${target}, but the watch${via} has delivered nothing after revision ${reached}`;
        watch.reopen(new SyncerError('SOURCE_WATCH_SILENT', text));
      }
    }
  }

  /** Moves a watch to revision `to` if a read shows that its range has not changed since `from`. */
  async #readRange(lane: number, from: number, to: number): Promise<void> {
    const { ranges, isUnchanged, onError, signal } = this.#options;
    let isQuiet = false;
    try {
      isQuiet = await isUnchanged(ranges[lane] as KeyRange, [from, to]);
    } catch (error) {
      if (!signal.aborted) onError(toSyncerError(error));
    }
    // Discard the result if events arrived during the read. The read cannot see a key that was
    // created and deleted again, so skipping ahead could keep the put and drop the delete.
    const isCurrent = this.#merger.reachedBy(lane) === from && !signal.aborted;
    this.#silenceDetectors[lane]?.readFinished(isCurrent && !isQuiet, performance.now());
    if (!isCurrent || !isQuiet) return;
    this.#merger.skipTo(lane, to);
    this.#release();
  }

  /** @param notifiedRevision the revision of a progress notification; 0 for any other message */
  #receive(
    lane: number,
    parts: readonly RevisionPart[],
    notifiedRevision: number,
    header: Header,
  ): void {
    const { maxProgress, isProgressReliable, onContact } = this.#options;
    const merger = this.#merger;
    const progress = Math.min(notifiedRevision, maxProgress());
    const [isReliable, before] = [isProgressReliable(), merger.reachedBy(lane)];
    this.#header = header;
    onContact();
    merger.add(lane, parts, isReliable ? progress : 0);
    if (notifiedRevision === 0) merger.dropPendingProgress(lane);
    else if (!isReliable) merger.notePendingProgress(lane, progress, performance.now());
    // If the response brought no progress, the request is not repeated until the next interval.
    if (merger.reachedBy(lane) > before) {
      this.#progressPending.delete(lane);
      this.#silenceDetectors[lane]?.delivered();
    }
    this.#release();
    if (merger.released >= merger.highest) return;
    if (isReliable) this.requestProgress(merger.highest);
    else this.#releaseSoon();
  }

  /** Releases everything received so far, after giving the parts in other ranges time to arrive. */
  #releaseSoon(): void {
    const { highest } = this.#merger;
    this.#mergeTimer ??= setTimeout(() => {
      this.#mergeTimer = undefined;
      // The other parts cannot arrive while the watches are paused.
      if (!this.#isPaused) this.#release(highest);
      if (this.#merger.released < this.#merger.highest) this.#releaseSoon();
    }, MERGE_WAIT_MS);
  }

  /** @param forceUpTo see RevisionMerger.release */
  #release(forceUpTo = 0): void {
    const { complete, late } = this.#merger.release(forceUpTo);
    if (late.length > 0) this.#options.onLate(late);
    for (const part of complete) {
      this.#toAppend.push(part);
      this.#toAppendBytes += part.bytes.length;
      this.#receivedBytes += part.bytes.length;
    }
    this.#wakeAppendLoop?.();
    if (!this.#isPaused && this.#isFull) {
      this.#isPaused = true;
      if (this.#options.log.isFull) this.#options.onFull();
    }
    this.#throttle();
  }

  /**
   * Pauses all watches when out of space, and otherwise only those that are far ahead of the
   * slowest.
   */
  #throttle(): void {
    for (const [lane, watch] of this.#watches.entries()) {
      if (this.#isPaused || this.#merger.waitingBytesOf(lane) >= MAX_AHEAD_BYTES) {
        watch.pause();
        this.#merger.dropPendingProgress(lane);
      } else watch.resume();
    }
  }

  get #isFull(): boolean {
    const { log } = this.#options;
    const isAtLimit = log.isFull && log.last >= this.#awaitedRevision;
    return isAtLimit || this.#toAppendBytes + log.unwrittenBytes >= MAX_WAITING_BYTES;
  }

  /** Appends released revisions to the log until the signal is aborted. */
  async #appendLoop(): Promise<void> {
    const { log, signal, onAppended } = this.#options;
    signal.addEventListener('abort', () => {
      this.#wakeAppendLoop?.();
      this.#wakeLogWaiters();
    });
    while (!signal.aborted) {
      if (this.#toAppend.length === 0 && this.released <= log.last) {
        await new Promise<void>(resolve => {
          this.#wakeAppendLoop = resolve;
        });
        this.#wakeAppendLoop = undefined;
        continue;
      }
      const upTo = this.released;
      const parts = await this.#takeToAppend();
      log.append(parts, upTo);
      onAppended(upTo, parts);
      this.#wakeLogWaiters();
      this.#syncing ??= this.#sync();
      // Revisions that arrive in the meantime share the next log record.
      await yieldTurn();
    }
    await this.#syncing;
  }

  #wakeLogWaiters(): void {
    const waiting = this.#logWaiters;
    this.#logWaiters = [];
    for (const wake of waiting) wake();
  }

  /** Syncs until everything is on disk, including what is appended in the meantime. */
  async #sync(): Promise<void> {
    const { log, signal, onFailed } = this.#options;
    try {
      do {
        await pause(SYNC_MS, signal).catch(() => undefined);
        await log.sync();
        this.resumeIfSpace();
      } while (log.durable < log.last && !signal.aborted);
    } catch (error) {
      onFailed(toSyncerError(error));
    }
    this.#syncing = undefined;
  }

  /**
   * Takes all released revisions, and prepends to each the TTLs of the leases that it is the first
   * to use.
   */
  async #takeToAppend(): Promise<readonly RevisionPart[]> {
    const parts = this.#toAppend;
    this.#toAppend = [];
    this.#toAppendBytes = 0;
    const leaseIdsByPart = parts.map(({ bytes }) => leasesIn(bytes));
    const newTtls = new Map(
      await this.#options.leases.unrecorded(new Set(leaseIdsByPart.flatMap(ids => [...ids]))),
    );
    if (newTtls.size === 0) return parts;
    return parts.map((part, i) => {
      const newLeases = [...(leaseIdsByPart[i] ?? [])].flatMap(id => {
        const ttl = newTtls.get(id);
        newTtls.delete(id);
        return ttl === undefined ? [] : [[id, ttl] as const];
      });
      return { ...part, bytes: encodeRevisionEntry(part.bytes, newLeases) };
    });
  }
}

export function isWholeKeyspace([range]: readonly KeyRange[]): boolean {
  return range?.start === '' && range.end === undefined;
}
