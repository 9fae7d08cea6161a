import { SyncerError, toSyncerError } from '../../base/errors/errors.ts';
import type { KeyRange } from '../../base/model/ranges.ts';
import { pause } from '../../base/util/pause.ts';
import { yieldTurn } from '../../base/util/yield-turn.ts';
import { isEverything } from './database-copy.ts';
import { leasesIn, stepData } from './entry-codec.ts';
import type { StepLog } from './entry-log.ts';
import { Lanes } from './lanes.ts';
import type { LeaseBook } from './lease-book.ts';
import type { Header, RevisionPart } from './messages.ts';
import { RangeWatch, type RangeWatchOptions } from './range-watch.ts';
import { Silence } from './silence.ts';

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
const TOGETHER_MS = 1_000;
/**
 * Interval of repeating a progress request, which a member drops silently while the watch is
 * behind.
 */
const ASK_AGAIN_MS = 250;

export interface WatchFeedOptions extends RangeWatchOptions {
  readonly ranges: readonly KeyRange[];
  readonly log: StepLog;
  readonly leases: LeaseBook;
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
  readonly isProgressTrue: () => boolean;
  /**
   * Returns the highest revision for which progress is accepted; later events may have been lost.
   */
  readonly mostProgress: () => number;
  /** Called while events are waiting for other ranges whose progress is capped by `maxProgress`. */
  readonly onHeldBack: () => void;
  /** Called for every message from the source. */
  readonly onHeard: () => void;
  /** Called when the log has all events up to this revision, with the parts just appended. */
  readonly onKept: (revision: number, parts: readonly RevisionPart[]) => void;
  /** Called when the log is full. The watches are paused until there is space. */
  readonly onFull: () => void;
  /** Called repeatedly while the watches are paused. Call `resumeIfSpace` after freeing space. */
  readonly onWaiting: () => void;
  /** Called with parts of revisions that were already released without them. */
  readonly onLate: (parts: readonly RevisionPart[]) => void;
  /** Called on a fatal error, after which nothing more is appended to the log. */
  readonly onFailed: (error: SyncerError) => void;
}

/** Watches all ranges and appends their events to the log, as complete revisions in order. */
export class WatchFeed {
  readonly #options: WatchFeedOptions;
  readonly #lanes: Lanes;
  readonly #watches: readonly RangeWatch[];
  readonly #silences: readonly Silence[];
  /** Watches with an unanswered progress request. */
  readonly #asked = new Set<number>();
  /** The highest revision for which progress was requested. */
  #wanted = 0;
  #waiting: RevisionPart[] = [];
  #waitingBytes = 0;
  #header: Header | undefined;
  #wake: (() => void) | undefined;
  #together: NodeJS.Timeout | undefined;
  /** Pending calls of `waitForLog`. They are woken whenever the log grows, and on abort. */
  #awaitsKept: (() => void)[] = [];
  #syncing: Promise<void> | undefined;
  #isPaused = false;
  #receivedBytes = 0;

  /** @param from the log's last revision; the watches start after it */
  constructor(options: WatchFeedOptions, from: number) {
    this.#options = options;
    this.#lanes = new Lanes(options.ranges.length, from);
    this.#watches = options.ranges.map((range, lane) => this.#watchOf(range, lane));
    this.#silences = options.ranges.map(() => new Silence());
  }

  /** The revision up to which all events have been received. */
  get released(): number {
    return this.#lanes.released;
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
    const keeping = this.#keep().catch((error: unknown) => {
      if (!this.#options.signal.aborted) this.#options.onFailed(toSyncerError(error));
    });
    const asking = setInterval(() => {
      this.#checkSilence();
      if (this.#isPaused) return this.#options.onWaiting();
      this.#asked.clear();
      this.askForProgress(this.#wanted);
      const { released, highest } = this.#lanes;
      if (highest > Math.max(released, this.#options.mostProgress())) this.#options.onHeldBack();
    }, ASK_AGAIN_MS);
    try {
      await Promise.all(this.#watches.map(watch => watch.run()));
    } catch (error) {
      if (!this.#options.signal.aborted) throw error;
    } finally {
      clearInterval(asking);
      clearTimeout(this.#together);
    }
    await keeping;
  }

  /** Requests a progress notification from the watches that have not reached this revision. */
  askForProgress(revision: number): void {
    this.#wanted = Math.max(this.#wanted, revision);
    if (!this.#options.answersProgress()) return;
    for (const lane of this.#lanes.behind(Math.min(revision, this.#options.mostProgress()))) {
      if (this.#asked.has(lane)) continue;
      this.#asked.add(lane);
      this.#watches[lane]?.askForProgress();
    }
  }

  /**
   * Like `requestProgress`, for a promotion: reads that replace progress notifications skip their
   * rate limit.
   */
  hurryTo(revision: number): void {
    for (const silence of this.#silences) silence.hurry();
    this.askForProgress(revision);
  }

  /** Resolves when the log has all events up to a revision. */
  async kept(revision: number): Promise<void> {
    const { log, signal } = this.#options;
    this.askForProgress(revision);
    while (log.last < revision) {
      signal.throwIfAborted();
      await new Promise<void>(resolve => this.#awaitsKept.push(resolve));
    }
  }

  /** Resumes paused watches if the log and the memory buffer have space again. */
  roomMade(): void {
    if (!this.#isPaused || this.#isFull) return;
    this.#isPaused = false;
    this.#throttle();
  }

  #watchOf(range: KeyRange, lane: number): RangeWatch {
    return new RangeWatch(this.#options, {
      range,
      shown: () => this.#lanes.shownBy(lane),
      onRevisions: (parts, progress, header) => this.#receive(lane, parts, progress, header),
    });
  }

  /** Handles watches that are behind the source and receive nothing. */
  #checkSilence(): void {
    const { ranges, mostProgress, answersProgress } = this.#options;
    const target = Math.min(this.#wanted, mostProgress());
    // A watch of the whole keyspace gets an event for every revision, so it needs no progress
    // notifications.
    const isAnswered = answersProgress() || isEverything(ranges);
    for (const [lane, watch] of this.#watches.entries()) {
      const shown = this.#lanes.shownBy(lane);
      const bytes = shown < target ? watch.receivedBytes : undefined;
      const action = this.#silences[lane]?.next(bytes, isAnswered, performance.now());
      if (action === 'read') void this.#readRange(lane, shown, target);
      else if (action === 'reopen') {
        const via = answersProgress() ? '' : ' through `etcd grpc-proxy`';
        const text = `the source is at revision ${target}, but the watch${via} has delivered nothing after revision ${shown}`;
        watch.reopen(new SyncerError('SOURCE_WATCH_SILENT', text));
      }
    }
  }

  /** Moves a watch to revision `to` if a read shows that its range has not changed since `from`. */
  async #readRange(lane: number, from: number, to: number): Promise<void> {
    const { ranges, isUnchanged, onTrouble, signal } = this.#options;
    let isQuiet = false;
    try {
      isQuiet = await isUnchanged(ranges[lane] as KeyRange, [from, to]);
    } catch (error) {
      if (!signal.aborted) onTrouble(toSyncerError(error));
    }
    // Events that arrived during the read may be the first half of a change that the read could not see.
    const isCurrent = this.#lanes.shownBy(lane) === from && !signal.aborted;
    this.#silences[lane]?.readFinished(isCurrent && !isQuiet, performance.now());
    if (!isCurrent || !isQuiet) return;
    this.#lanes.skipTo(lane, to);
    this.#release();
  }

  #receive(lane: number, parts: readonly RevisionPart[], told: number, header: Header): void {
    const { mostProgress, isProgressTrue, onHeard } = this.#options;
    const lanes = this.#lanes;
    const progress = Math.min(told, mostProgress());
    const [isTrue, before] = [isProgressTrue(), lanes.shownBy(lane)];
    this.#header = header;
    onHeard();
    lanes.add(lane, parts, isTrue ? progress : 0);
    if (told === 0) lanes.doubt(lane);
    else if (!isTrue) lanes.claim(lane, progress, performance.now());
    // If the response brought no progress, the request is not repeated until the next interval.
    if (lanes.shownBy(lane) > before) {
      this.#asked.delete(lane);
      this.#silences[lane]?.delivered();
    }
    this.#release();
    if (lanes.released >= lanes.highest) return;
    if (isTrue) this.askForProgress(lanes.highest);
    else this.#releaseSoon();
  }

  /** Releases everything received so far, after giving the parts in other ranges time to arrive. */
  #releaseSoon(): void {
    const { highest } = this.#lanes;
    this.#together ??= setTimeout(() => {
      this.#together = undefined;
      // The other parts cannot arrive while the watches are paused.
      if (!this.#isPaused) this.#release(highest);
      if (this.#lanes.released < this.#lanes.highest) this.#releaseSoon();
    }, TOGETHER_MS);
  }

  /** @param forceUpTo see RevisionMerger.release */
  #release(least = 0): void {
    const { whole, late } = this.#lanes.take(least);
    if (late.length > 0) this.#options.onLate(late);
    for (const part of whole) {
      this.#waiting.push(part);
      this.#waitingBytes += part.bytes.length;
      this.#receivedBytes += part.bytes.length;
    }
    this.#wake?.();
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
      if (this.#isPaused || this.#lanes.waitingBytesOf(lane) >= MAX_AHEAD_BYTES) {
        watch.pause();
        this.#lanes.doubt(lane);
      } else watch.resume();
    }
  }

  get #isFull(): boolean {
    const { log } = this.#options;
    return log.isFull || this.#waitingBytes + log.unwrittenBytes >= MAX_WAITING_BYTES;
  }

  /** Appends released revisions to the log until the signal is aborted. */
  async #keep(): Promise<void> {
    const { log, signal, onKept } = this.#options;
    signal.addEventListener('abort', () => {
      this.#wake?.();
      this.#tellKept();
    });
    while (!signal.aborted) {
      if (this.#waiting.length === 0 && this.released <= log.last) {
        await new Promise<void>(resolve => {
          this.#wake = resolve;
        });
        this.#wake = undefined;
        continue;
      }
      const upTo = this.released;
      const parts = await this.#take();
      log.append(parts, upTo);
      onKept(upTo, parts);
      this.#tellKept();
      this.#syncing ??= this.#sync();
      // Revisions that arrive in the meantime share the next log record.
      await yieldTurn();
    }
    await this.#syncing;
  }

  #tellKept(): void {
    const waiting = this.#awaitsKept;
    this.#awaitsKept = [];
    for (const wake of waiting) wake();
  }

  /** Syncs until everything is on disk, including what is appended in the meantime. */
  async #sync(): Promise<void> {
    const { log, signal, onFailed } = this.#options;
    try {
      do {
        await pause(SYNC_MS, signal).catch(() => undefined);
        await log.sync();
        this.roomMade();
      } while (log.durable < log.last && !signal.aborted);
    } catch (error) {
      onFailed(toSyncerError(error));
    }
    this.#syncing = undefined;
  }

  /**
   * Takes all waiting revisions, and prepends to each the TTLs of the leases that it is the first
   * to use.
   */
  async #take(): Promise<readonly RevisionPart[]> {
    const parts = this.#waiting;
    this.#waiting = [];
    this.#waitingBytes = 0;
    const named = parts.map(({ bytes }) => leasesIn(bytes));
    const met = new Map(await this.#options.leases.news(new Set(named.flatMap(ids => [...ids]))));
    if (met.size === 0) return parts;
    return parts.map((part, i) => {
      const news = [...(named[i] ?? [])].flatMap(id => {
        const ttl = met.get(id);
        met.delete(id);
        return ttl === undefined ? [] : [[id, ttl] as const];
      });
      return { ...part, bytes: stepData(part.bytes, news) };
    });
  }
}
