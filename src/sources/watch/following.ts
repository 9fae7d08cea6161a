import { SyncerError, toSyncerError } from '../../base/errors/errors.ts';
import type { KeyRange } from '../../base/model/ranges.ts';
import { Condition } from '../../base/util/condition.ts';
import { pause } from '../../base/util/pause.ts';
import type { PictureProgress, SourceConsumer } from '../../mirror/source/stream.ts';
import { Comparison } from './comparison.ts';
import { DatabaseCopy, isEverything } from './database-copy.ts';
import type { RevisionPart } from './messages.ts';
import type { Gap } from './range-watch.ts';
import type { WatchResources } from './resources.ts';
import type { MadePicture } from './snapshot.ts';
import type { SourceAccess } from './source-access.ts';
import type { Questions } from './source-queries.ts';
import { isRangeUnchanged } from './unchanged-range.ts';
import { WatchFeed } from './watch-feed.ts';

const GAP_TEXTS = {
  compacted: 'the source has compacted events that had not arrived yet',
  'too large': 'the next events of the source do not fit into one watch response',
  'events lost': 'events of the source are missing',
} as const;

/**
 * Keeps our log of the source's events complete. All keys are read for the first copy; whenever events are missing, the
 * watches begin anew and the keys that differ are fetched. See WatchFeed for how events come, DatabaseCopy and
 * makePicture for how keys come.
 */
export class Following {
  readonly #resources: WatchResources;
  readonly #access: SourceAccess;
  readonly #consumer: SourceConsumer;
  readonly #questions: Questions;
  /** Notified when a read of all keys begins, or turns out to be unnecessary, or has to wait for a later revision. */
  readonly #gapAssessed = new Condition();
  #feed: WatchFeed | undefined;
  /** Ends the watches that run. */
  #epoch = new AbortController();
  #committed = 0;
  /** The read of all keys that is under way. */
  #reading: Comparison | DatabaseCopy | undefined;
  /** True when part of a revision came too late while all keys were compared. */
  #isLate = false;
  /** The revision at which all keys were compared or read last. */
  #comparedAt = 0;
  /** The source's revision at the last `look` that found no events missing. */
  #lookedAt = 0;
  /** The revision after one at which the state is known to differ: until it has come, we are not caught up. */
  #needed = 0;
  /** The newest revision with events that this process has received. */
  #writtenAt = 0;
  #comparisons = 0;
  #fullPauses = 0;
  #receivedBytes = 0;
  /** A look ahead of its time, for events that wait for it. */
  #looking: Promise<void> | undefined;

  constructor(resources: WatchResources, access: SourceAccess, consumer: SourceConsumer) {
    this.#resources = resources;
    this.#access = access;
    this.#consumer = consumer;
    this.#questions = access.questions;
  }

  /** The revision up to which the log may be read. */
  get committed(): number {
    return this.#committed;
  }

  /** The newest revision at which keys may have changed, as far as this process has seen. */
  get changedAt(): number {
    return Math.max(this.#writtenAt, this.#comparedAt);
  }

  /** How often all keys were compared, without the first copy. */
  get comparisons(): number {
    return this.#comparisons;
  }

  /** How often the watches were paused because the log was full. */
  get fullPauses(): number {
    return this.#fullPauses;
  }

  /** Progress of the read of all keys; undefined = none is under way. */
  get progress(): PictureProgress | undefined {
    return this.#reading?.progress;
  }

  get receivedBytes(): number {
    return this.#receivedBytes + (this.#feed?.receivedBytes ?? 0);
  }

  /** The member that has sent the last message of a watch; 0 = none has. */
  get memberId(): bigint {
    return this.#feed?.header?.memberId ?? 0n;
  }

  /** True while the source can send to us: all watches are open, or its database comes. */
  get isOpen(): boolean {
    return this.#feed?.isOpen === true || this.#reading instanceof DatabaseCopy;
  }

  /** Follows the source until we stop. Errors: permanent ones of the client, those of the log and the disk. */
  async run(): Promise<void> {
    const { signal } = this.#consumer;
    const { worth, log } = this.#resources;
    if (worth.broken === undefined) this.#commit(log.last);
    while (!signal.aborted) {
      this.#epoch = new AbortController();
      const both = AbortSignal.any([signal, this.#epoch.signal]);
      try {
        await this.#watch(both);
      } catch (error) {
        if (!both.aborted) throw error;
      } finally {
        this.#epoch.abort();
        this.#receivedBytes += this.#feed?.receivedBytes ?? 0;
        this.#feed = undefined;
      }
    }
    await this.#looking;
  }

  /**
   * Asks the source for its revision, and checks whether events can be missing. If the revision that our log had at the
   * last look is not compacted yet, all compacted events had come to us before. Some releases lose events that are
   * compacted before they were sent, and don't say so.
   */
  async look(): Promise<number | undefined> {
    const { errors } = this.#resources.context;
    const { history } = this.#access;
    const { signal } = this.#consumer;
    try {
      const revision = await history.check();
      if (await this.#hasLost()) return revision;
      this.#lookedAt = revision;
      this.#feed?.askForProgress(revision);
      return Math.max(revision, this.#needed);
    } catch (error) {
      if (!signal.aborted) errors.note(toSyncerError(error));
      await pause(1_000, signal).catch(() => undefined);
      return undefined;
    }
  }

  /**
   * Returns the revision that the log has to reach to hold all of the source's `revision`. A cut-over must not end between a
   * loss of events and the check that finds it, nor before it is known whether keys differ: this waits for both. Errors:
   * those of the client, the signal's reason.
   */
  async barrier(revision: number, signal: AbortSignal): Promise<number> {
    const { worth, log } = this.#resources;
    await this.#hasLost();
    const isInDoubt = (): boolean =>
      worth.broken !== undefined &&
      this.#reading === undefined &&
      Math.max(revision, this.#needed) <= log.last;
    await this.#gapAssessed.until(() => !isInDoubt(), { signal });
    // The source's last writes may be of keys that we do not watch.
    this.#feed?.hurryTo(revision);
    return Math.max(revision, this.#needed);
  }

  /**
   * Handles a revision before which an event is missing. Resolves when a process that restarts would know it; undefined =
   * a comparison has covered that revision. Errors: DATA_DIR.
   */
  gapBefore(revision: number): Promise<void> | undefined {
    if (revision <= this.#comparedAt) return undefined;
    this.#lost('events lost');
    return this.#resources.worth.note();
  }

  /** Frees the part of the log that the state has on disk, and reads on if the watches waited for that. Errors: those of the log. */
  async trim(): Promise<void> {
    const { kept, log } = this.#resources;
    await log.trim(kept.state.durable.index);
    this.#feed?.roomMade();
  }

  /** Runs the watches once, and reads all keys when that is needed. */
  async #watch(signal: AbortSignal): Promise<void> {
    const { worth, ranges } = this.#resources;
    if (worth.broken === 'first copy' && isEverything(ranges)) await this.#copyDatabase(signal);
    let comparison: Comparison | undefined;
    if (worth.broken !== undefined) {
      await worth.note();
      comparison = await this.#beginComparison(signal);
    }
    const feed = this.#openFeed(signal);
    this.#feed = feed;
    const watching = feed.run();
    if (comparison === undefined) return await watching;
    await Promise.all([watching, this.#compare(comparison, feed)]);
  }

  async #copyDatabase(signal: AbortSignal): Promise<void> {
    const copy = new DatabaseCopy(this.#resources, this.#access);
    await this.#readAll(copy, () => copy.run(signal));
  }

  async #beginComparison(signal: AbortSignal): Promise<Comparison | undefined> {
    const { log, worth } = this.#resources;
    const { state } = this.#resources.kept;
    const { errors } = this.#resources.context;
    const options = {
      signal,
      gapAfter: Math.max(this.#committed, state.confirmed.index),
      reached: () => this.#consumer.checkpoint()?.index ?? 0,
      onDifferent: (revision: number) => {
        this.#needed = revision + 1;
        this.#gapAssessed.notify();
        const text =
          'keys differ from those of the source, which rests: write any key there to have them mended';
        errors.report(new SyncerError('SOURCE_EVENTS_LOST', text));
      },
    };
    const comparison = await Comparison.begin(this.#resources, this.#access, options);
    if (comparison === undefined) {
      this.#comparisons += 1;
      // `mended` takes effect at once, even if its write to disk then fails.
      const saved = worth.mended(log.last, undefined);
      this.#gapAssessed.notify();
      await saved;
      this.#commit(log.last);
    }
    return comparison;
  }

  #openFeed(signal: AbortSignal): WatchFeed {
    const { client, ranges, log, worth } = this.#resources;
    const { errors, logger } = this.#resources.context;
    const { history, leases } = this.#access;
    const options = {
      client,
      ranges,
      log,
      leases,
      logger,
      signal,
      answersProgress: () => !this.#questions.isProxy,
      isUnchanged: (range: KeyRange, revisions: [number, number]) =>
        isRangeUnchanged(client.many, range, revisions),
      isProgressTrue: () => this.#questions.faults?.progressOvertakes === false,
      mostProgress: () => this.#mostProgress,
      onHeldBack: () => {
        this.#looking ??= this.look().then(() => {
          this.#looking = undefined;
        });
      },
      onHeard: () => this.#questions.heard(),
      verify: () => history.verify(),
      onKept: (revision: number, parts: readonly RevisionPart[]) => {
        worth.told(parts);
        this.#writtenAt = parts.at(-1)?.revision ?? this.#writtenAt;
        if (worth.broken === undefined) this.#commit(revision);
      },
      onFull: () => {
        this.#fullPauses += 1;
        errors.report(
          new SyncerError('LOG_FULL', 'the local log is full: events stay at the source'),
        );
      },
      onWaiting: () => {
        this.trim().catch((error: unknown) => this.#consumer.onFailed(toSyncerError(error)));
      },
      onLate: () => this.#late(),
      onGap: (gap: Gap) => this.#lost(gap),
      onTrouble: (error: SyncerError) => {
        errors.note(error);
      },
      onFailed: this.#consumer.onFailed,
    };
    return new WatchFeed(options, log.last);
  }

  /** Fetches the missing keys, while the watches deliver new events. */
  async #compare(comparison: Comparison, feed: WatchFeed): Promise<void> {
    this.#isLate = false;
    await this.#readAll(comparison, () => comparison.run(revision => feed.kept(revision)));
    if (this.#isLate) this.#lost('events lost');
  }

  /** Runs a read of all keys, and tells the pipeline of the picture if the read makes one. */
  async #readAll(
    reading: Comparison | DatabaseCopy,
    run: () => Promise<MadePicture | undefined>,
  ): Promise<void> {
    const { log, worth } = this.#resources;
    const { logger } = this.#resources.context;
    const reason = worth.broken;
    this.#reading = reading;
    this.#gapAssessed.notify();
    try {
      const picture = await run();
      if (picture === undefined) return;
      const { landmark, ...made } = picture;
      logger.info({ ...made, reason }, 'read all keys of the source');
      this.#comparedAt = made.revision;
      if (reason !== 'first copy') this.#comparisons += 1;
      await worth.mended(made.revision, landmark);
      this.#consumer.onPicture();
      this.#commit(log.last);
    } finally {
      this.#reading = undefined;
    }
  }

  #commit(revision: number): void {
    if (revision <= this.#committed) return;
    this.#committed = revision;
    this.#consumer.onCommitted(revision);
  }

  /** Handles parts of a revision that came after the revision had gone to the log without them. */
  #late(): void {
    // A comparison under way may have read its keys before the late revision.
    if (this.#resources.worth.broken === undefined) this.#lost('events lost');
    else this.#isLate = true;
  }

  /** Handles missing events: the watches begin anew, and all keys are compared. */
  #lost(reason: keyof typeof GAP_TEXTS): void {
    const { worth } = this.#resources;
    if (this.#epoch.signal.aborted) return;
    // A comparison that is under way has to begin anew, too: no events tell how the keys it has read have changed.
    worth.broken ??= reason;
    const text = `${GAP_TEXTS[reason]}: comparing all keys instead`;
    this.#resources.context.errors.report(new SyncerError('SOURCE_EVENTS_LOST', text, { reason }));
    this.#epoch.abort();
  }

  /** Returns true when a release that may lose events has compacted past the revision known to be whole. */
  async #hasLost(): Promise<boolean> {
    const { log, worth } = this.#resources;
    if (worth.broken !== undefined || this.#questions.faults?.losesEvents !== true) return false;
    const released = log.last;
    const isCompacted = await this.#questions.isCompacted(worth.whole);
    // Another check has found the loss meanwhile.
    if (worth.broken !== undefined) return true;
    if (isCompacted) {
      this.#lost('events lost');
      return true;
    }
    worth.whole = released;
    await worth.note();
    return false;
  }

  /**
   * The highest progress that counts. Where events may be lost, our log must not reach the source's revision unchecked:
   * a comparison needs a revision newer than the log's last.
   */
  get #mostProgress(): number {
    return this.#questions.faults?.losesEvents === false
      ? Number.POSITIVE_INFINITY
      : this.#lookedAt;
  }
}
