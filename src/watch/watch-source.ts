import type { FormerState } from '../data/former-state.ts';
import { historyLost } from '../data/one-history.ts';
import type { Checkpoint } from '../destination/types.ts';
import type { EtcdClient } from '../etcd/etcd-client.ts';
import type { ByteString } from '../model/bytes.ts';
import type { Applied } from '../model/changes.ts';
import type { Position } from '../model/position.ts';
import { FROM_KEY, type KeyRange } from '../model/ranges.ts';
import type { ErrorLog } from '../ops/error-log.ts';
import { SyncerError, toSyncerError } from '../ops/errors.ts';
import type { Logger } from '../ops/logger.ts';
import { pause } from '../ops/pause.ts';
import type { PendingSnapshots } from '../snapshot/pending-snapshots.ts';
import { AskedStand } from '../source/asked-stand.ts';
import type {
  Backlog,
  End,
  GivenUp,
  PictureProgress,
  SourceContext,
  SourceSections,
  SourceStand,
  SourceStatus,
  SourceStream,
  Steps,
} from '../source/source.ts';
import type { State } from '../state/state.ts';
import { Comparison } from './comparison.ts';
import { DatabaseCopy, isEverything, type SaveDatabase } from './database-copy.ts';
import { LeaseBook } from './lease-book.ts';
import { givenUp } from './left-over.ts';
import type { RevisionPart } from './messages.ts';
import type { MadePicture } from './picture.ts';
import { Questions } from './questions.ts';
import { SourceAuth } from './source-auth.ts';
import { decide } from './step-data.ts';
import type { RevisionStep, StepLog } from './step-log.ts';
import { Unwatched } from './unwatched.ts';
import { WatchFeed } from './watch-feed.ts';
import type { Reason, Worth } from './worth.ts';

const READ_BYTES = 256 * 1024;
/** Longest wait of a cut-over for the source's revision, after replication has ended. */
const LAST_LOOK_MS = 5_000;
const POLL_MS = 50;

export interface OpenWatch {
  readonly client: EtcdClient;
  readonly clusterId: bigint;
  /** The watched ranges, ascending, none within another. */
  readonly ranges: readonly KeyRange[];
  readonly log: StepLog;
  readonly worth: Worth;
  readonly state: State;
  readonly snapshots: PendingSnapshots;
  readonly former: FormerState;
  readonly saveDatabase: SaveDatabase;
  /** True when there are several replicas: another may have written to the destination since we did. */
  readonly isShared: boolean;
  readonly errors: ErrorLog;
  readonly logger: Logger;
}

/**
 * An etcd cluster that is followed by watches of its client port: the kind of source to use when a learner's seat can't
 * be had.
 *
 * Events go to our log as soon as they come, and are read from there. All keys are read for the first copy; when events
 * are missing, only the keys that differ are fetched. See WatchFeed for how events come, DatabaseCopy and makePicture
 * for how keys come, `decide` for what a revision does.
 */
export class WatchSource implements SourceStream {
  readonly kind = 'watch';
  readonly clusterId: bigint;
  readonly steps: Steps<RevisionStep>;
  readonly backlog: Backlog;
  readonly #options: OpenWatch;
  readonly #context: SourceContext;
  readonly #questions: Questions;
  readonly #leases: LeaseBook;
  readonly #asked: AskedStand;
  readonly #unwatched: Unwatched;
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
  /** The source's revision at the last `#look` that found no events missing. */
  #lookedAt = 0;
  /** The revision after one at which the state is known to differ: until it has come, we are not caught up. */
  #needed = 0;
  /** The newest revision with events that this process has received. */
  #writtenAt = 0;
  #comparisons = 0;
  #receivedBytes = 0;
  /** A look ahead of its time, for events that wait for it. */
  #looking: Promise<void> | undefined;
  #running: Promise<void> = Promise.resolve();

  constructor(options: OpenWatch, context: SourceContext) {
    const { log, client } = options;
    this.#options = options;
    this.#context = context;
    this.clusterId = options.clusterId;
    const { signal } = context;
    const questions = new Questions({ ...options, readable: this.#readable, signal });
    this.#questions = questions;
    this.#leases = new LeaseBook({
      client,
      retry: (what, attempt) => questions.retry(what, attempt),
    });
    this.#asked = new AskedStand({
      ask: () => this.#look(),
      commit: () => this.#committed,
      onAnswer: context.onStand,
      signal,
    });
    this.#unwatched = new Unwatched({
      ...options,
      leases: this.#leases,
      auth: new SourceAuth({
        client,
        held: () => options.state.auth,
        saveDatabase: () => options.saveDatabase({ onProgress: () => undefined, signal }),
      }),
      askRevision: () => questions.revision(),
      isStandingBy: context.isStandingBy,
      onNews: context.onStand,
      onTrouble: error => options.errors.note(error),
      signal,
    });
    this.steps = {
      read: (from, to) => log.read(from, to, READ_BYTES),
      decide: step => this.#decide(step),
      beside: () => this.#unwatched.take(),
    };
    this.backlog = {
      get durableIndex() {
        return log.durable;
      },
      get sizeBytes() {
        return log.sizeBytes;
      },
      bytesAfter: revision => log.bytesAfter(revision),
    };
  }

  get received(): number {
    return this.#options.log.last;
  }

  get committed(): number {
    return this.#committed;
  }

  get stand(): SourceStand {
    return this.#asked;
  }

  get silentMs(): number | undefined {
    return this.#questions.silentMs;
  }

  get isPictureComing(): boolean {
    return this.#reading !== undefined;
  }

  get pictureProgress(): PictureProgress | undefined {
    return this.#reading?.progress;
  }

  get receivedBytes(): number {
    return this.#receivedBytes + (this.#feed?.receivedBytes ?? 0);
  }

  get status(): SourceStatus {
    const server = (this.#feed?.header?.memberId ?? 0n).toString(16);
    const silentSeconds = Math.round(this.silentMs ?? 0) / 1_000;
    const isOpen = this.#feed?.isOpen === true || this.#reading instanceof DatabaseCopy;
    return {
      cluster_id: this.clusterId.toString(16),
      // A watch is no member of the source.
      member_id: '0',
      leader: server,
      term: 0,
      silent_seconds: silentSeconds,
      peers: [
        {
          id: server,
          url: this.#options.client.endpoint,
          version: this.#questions.version,
          msgappStream: isOpen,
          messageStream: isOpen,
          servedMessageStream: isOpen,
          secondsSinceHeard: this.silentMs === undefined ? undefined : silentSeconds,
          lastError: undefined,
        },
      ],
    };
  }

  get sections(): SourceSections {
    const { seesLeases, seesAuth } = this.#unwatched;
    return { watch: { comparisons: this.#comparisons, all_leases: seesLeases, auth: seesAuth } };
  }

  readonly seat = undefined;
  readonly provenSeat = undefined;

  get totals(): SourceStream['totals'] {
    return [['etcd_syncer_source_comparisons_total', this.#comparisons]];
  }

  async start(signal: AbortSignal): Promise<void> {
    const { state, snapshots, log, worth } = this.#options;
    signal.throwIfAborted();
    const position = Math.max(state.confirmed.index, snapshots.find()?.position.index ?? 0);
    if (log.last < position || log.base > position) await log.reset(position);
    this.#leases.know([...state.leases()].map(([id, { ttl }]) => [id, ttl]));
    if (worth.broken === undefined) this.#commit(log.last);
    this.#running = this.#follow().catch((error: unknown) => {
      if (!this.#context.signal.aborted) this.#context.onFailed(toSyncerError(error));
    });
  }

  async stop(): Promise<void> {
    await this.#running;
    await this.#looking;
    await this.#options.worth.idle();
    await this.#options.log.close();
  }

  holds({ index }: Position): boolean {
    const { log, worth } = this.#options;
    // Missing events leave a hole in the log.
    return worth.broken === undefined && index >= log.base && index <= log.last;
  }

  async meet({ index }: Checkpoint): Promise<void> {
    // Users change without a revision: a first copy at the checkpoint's own may have others than the destination.
    if (index > 0 && this.#options.state.confirmed.index === 0) this.#unwatched.doubtAuth();
    // Not waited for: the source may be dead.
    void this.#expectRevision(index);
  }

  async confirmed(): Promise<void> {
    const { state, log } = this.#options;
    await log.trim(state.durable.index);
    this.#feed?.roomMade();
  }

  leftOut(): void {}

  async barrier(timeoutMs: number, signal: AbortSignal): Promise<number | undefined> {
    const { worth, log } = this.#options;
    return await this.#questions.within(timeoutMs, signal, async late => {
      const askedMs = performance.now();
      await this.#questions.learnVersion();
      await this.#unwatched.lookNow();
      const revision = await this.#questions.revision();
      // A cut-over must not end between a loss of events and the check that finds it, nor before it is known whether
      // keys differ.
      await this.#hasLost();
      const isInDoubt = (): boolean =>
        worth.broken !== undefined &&
        !this.isPictureComing &&
        Math.max(revision, this.#needed) <= log.last;
      while (isInDoubt()) await pause(POLL_MS, late);
      // The source's last writes may be of keys that we do not watch.
      this.#feed?.askForProgress(revision);
      if (this.#needed > revision) this.#asked.answered(this.#needed, askedMs);
      return Math.max(revision, this.#needed);
    });
  }

  /** The source's revision; undefined = it did not tell in time. */
  async #revision(signal: AbortSignal): Promise<number | undefined> {
    return await this.#questions.within(LAST_LOOK_MS, signal, () => this.#questions.revision());
  }

  async giveUp(end: End, signal: AbortSignal): Promise<GivenUp> {
    return givenUp(end, await this.#revision(signal));
  }

  async writesAfter(index: number): Promise<number | undefined> {
    // The log may be trimmed, and a comparison does not count writes: only that there were none is known.
    return Math.max(this.#writtenAt, this.#comparedAt) <= index ? 0 : undefined;
  }

  /** Follows the source until we stop. The watches begin anew whenever events are missing. */
  async #follow(): Promise<void> {
    const { signal } = this.#context;
    void this.#asked.run();
    const besides = this.#unwatched.run();
    while (!signal.aborted) {
      this.#epoch = new AbortController();
      const both = AbortSignal.any([signal, this.#epoch.signal]);
      try {
        await this.#watch(both);
      } catch (error) {
        if (!both.aborted) throw error;
      } finally {
        this.#receivedBytes += this.#feed?.receivedBytes ?? 0;
        this.#feed = undefined;
      }
    }
    await besides;
  }

  /** Runs the watches once, and reads all keys when that is needed. */
  async #watch(signal: AbortSignal): Promise<void> {
    const { worth, ranges } = this.#options;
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
    const parts = { leases: this.#leases, questions: this.#questions };
    const copy = new DatabaseCopy({ ...this.#options, ...parts });
    await this.#readAll(copy, () => copy.run(signal));
  }

  async #beginComparison(signal: AbortSignal): Promise<Comparison | undefined> {
    const { log, worth, errors } = this.#options;
    const options = {
      ...this.#options,
      readable: this.#readable,
      leases: this.#leases,
      questions: this.#questions,
      reached: () => this.#context.checkpoint()?.index ?? 0,
      onDifferent: (revision: number) => {
        this.#needed = revision + 1;
        const text =
          'keys differ from those of the source, which rests: write any key there to have them mended';
        errors.report(new SyncerError('SOURCE_EVENTS_LOST', text));
      },
    };
    const comparison = await Comparison.begin(options, signal);
    if (comparison === undefined) {
      this.#comparisons += 1;
      await worth.mended(log.last, undefined);
      this.#commit(log.last);
    }
    return comparison;
  }

  #openFeed(signal: AbortSignal): WatchFeed {
    const { client, log, worth, errors, logger } = this.#options;
    const options = {
      ...this.#options,
      leases: this.#leases,
      signal,
      isProgressTrue: () => this.#questions.faults?.progressOvertakes === false,
      mostProgress: () => this.#mostProgress,
      onHeldBack: () => {
        this.#looking ??= this.#look().then(() => {
          this.#looking = undefined;
        });
      },
      onHeard: () => this.#questions.heard(),
      prove: () => worth.prove(client, signal),
      onKept: (revision: number, parts: readonly RevisionPart[]) => {
        worth.told(parts);
        this.#writtenAt = parts.at(-1)?.revision ?? this.#writtenAt;
        if (worth.broken === undefined) this.#commit(revision);
      },
      onFull: () =>
        errors.report(
          new SyncerError('LOG_FULL', 'the local log is full: events stay at the source'),
        ),
      onWaiting: () => {
        this.confirmed().catch((error: unknown) => this.#context.onFailed(toSyncerError(error)));
      },
      onLate: () => this.#late(),
      onCompacted: (revision: number) => {
        logger.warn({ revision }, 'the source has compacted what it was to tell next');
        this.#lost('compacted');
      },
      onTrouble: (error: SyncerError) => {
        errors.note(error);
      },
      onFailed: this.#context.onFailed,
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
    const { log, worth, logger } = this.#options;
    const reason = worth.broken;
    this.#reading = reading;
    try {
      const picture = await run();
      if (picture === undefined) return;
      const { landmark, ...made } = picture;
      logger.info({ ...made, reason }, 'read all keys of the source');
      this.#comparedAt = made.revision;
      if (reason !== 'first copy') this.#comparisons += 1;
      await worth.mended(made.revision, landmark);
      this.#context.onPicture();
      this.#commit(log.last);
    } finally {
      this.#reading = undefined;
    }
  }

  /** A key that our user may read, whether it exists or not. */
  get #readable(): ByteString {
    return this.#options.ranges[0]?.start || FROM_KEY;
  }

  #commit(revision: number): void {
    if (revision <= this.#committed) return;
    this.#committed = revision;
    this.#context.onCommitted(revision);
  }

  /** Handles parts of a revision that came after the revision had gone to the log without them. */
  #late(): void {
    // A comparison under way may have read its keys before the late revision.
    if (this.#options.worth.broken === undefined) this.#lost('events lost');
    else this.#isLate = true;
  }

  /** Handles missing events: the watches begin anew, and all keys are compared. */
  #lost(reason: Reason): void {
    const { worth } = this.#options;
    if (this.#epoch.signal.aborted) return;
    // A comparison that is under way has to begin anew, too: no events tell how the keys it has read have changed.
    worth.broken ??= reason;
    const text = 'events of the source are missing: its keys are compared with what is here';
    this.#options.errors.report(new SyncerError('SOURCE_EVENTS_LOST', text, { reason }));
    this.#epoch.abort();
  }

  #decide({ index, events }: RevisionStep): Applied | Promise<Applied> {
    const { applied, isAfterGap, leasesInDoubt } = decide(index, events, this.#options.state);
    this.#unwatched.doubtLeases(leasesInDoubt);
    if (!isAfterGap || index <= this.#comparedAt) return applied;
    this.#lost('events lost');
    // A process that restarts after this step has to know that events are missing before it.
    return this.#options.worth.note().then(() => applied);
  }

  /**
   * Asks the source for its revision, and checks whether events can be missing. If the revision that our log had at the
   * last look is not compacted yet, all compacted events had come to us before. Some releases lose events that are
   * compacted before they were sent, and don't say so.
   */
  async #look(): Promise<number | undefined> {
    const { errors } = this.#options;
    const { signal } = this.#context;
    try {
      await this.#questions.learnVersion();
      // Events that come while the question is under way may be newer than its answer.
      const before = this.#committed;
      const revision = await this.#questions.revision();
      if (revision < before) throw wentBack(revision, before);
      if (await this.#hasLost()) return revision;
      this.#lookedAt = revision;
      this.#feed?.askForProgress(revision);
      return Math.max(revision, this.#needed);
    } catch (error) {
      const failure = toSyncerError(error);
      if (failure.code === 'SOURCE_HISTORY_DIVERGED') this.#context.onFailed(failure);
      else if (!signal.aborted) errors.note(failure);
      await pause(1_000, signal).catch(() => undefined);
      return undefined;
    }
  }

  /** Returns true when a release that may lose events has compacted past the revision known to be whole. */
  async #hasLost(): Promise<boolean> {
    const { log, worth } = this.#options;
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

  /** Fails us when the source is below this revision, which the destination has: the source was restored. */
  async #expectRevision(revision: number): Promise<void> {
    const { onFailed, signal } = this.#context;
    try {
      const ask = (): Promise<number | undefined> => this.#revision(signal);
      const lost = await historyLost(revision, ask, signal);
      if (lost !== undefined) onFailed(lost);
    } catch (error) {
      if (!signal.aborted) this.#options.errors.note(toSyncerError(error));
    }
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

/** The error for a source whose revision went down: it was restored, and has lost events that it had sent. */
function wentBack(revision: number, before: number): SyncerError {
  const text = `the source stands at revision ${revision}, and was at ${before} before`;
  return new SyncerError('SOURCE_HISTORY_DIVERGED', text);
}
