import { SyncerError, toSyncerError } from '../../../base/errors/errors.ts';
import type { KeyRange } from '../../../base/model/ranges.ts';
import { Condition } from '../../../base/util/condition.ts';
import { pause } from '../../../base/util/pause.ts';
import type { RevisionPart } from '../../../watch/messages.ts';
import type { Gap } from '../../../watch/range-watch.ts';
import type { SourceQueries } from '../../../watch/source-queries.ts';
import { isWholeKeyspace, WatchFeed } from '../../../watch/watch-feed.ts';
import type { SnapshotReadProgress, SourceConsumer } from '../../source-api/stream.ts';
import type { SnapshotSummary } from './build-snapshot.ts';
import { DatabaseCopy } from './database-copy.ts';
import { isFirstCopyPending, KeyComparison } from './key-comparison.ts';
import type { WatchResources } from './resources.ts';
import type { SourceAccess } from './source-access.ts';
import { isRangeUnchanged } from './unchanged-range.ts';

/** The pause after a member's data was refused. */
const REFUSED_MS = 5_000;

const GAP_TEXTS = {
  compacted: 'the primary compacted events before they were received',
  'too large': "the primary's next events do not fit into one watch response",
  'events lost': 'events from the primary are missing',
} as const;

/**
 * Keeps the local log of the source's events complete. WatchFeed receives the events and appends
 * them to the log. The pipeline (mirror/pipeline) reads the log, applies it to the state, and
 * writes the changes to the destination. With this source, every log, state and checkpoint `index`
 * is an etcd revision.
 *
 * Two cases need a "full read" of all keys, by DatabaseCopy or KeyComparison: the "first copy" into
 * an empty data directory, and a "gap", when events were lost and the watches must restart. A full
 * read produces a snapshot that replaces the state. Until it is done, the pipeline may not read new
 * entries from the log.
 *
 * A snapshot can only replace an older state, so a gap can only be repaired at a revision newer
 * than the log's last. Two rules follow:
 * - If the source can lose events silently, progress notifications advance the log only up to a
 *   revision that `poll` has checked (`#maxProgress`). That leaves a newer revision for the repair.
 * - If the log has reached the revision of an idle source and keys differ, the repair must wait for
 *   the source's next write. `poll` and `barrier` then return that future revision
 *   (`#requiredRevision`), so replication does not count as caught up and a promotion waits.
 */
export class WatchFollower {
  readonly #resources: WatchResources;
  readonly #access: SourceAccess;
  readonly #consumer: SourceConsumer;
  readonly #queries: SourceQueries;
  /**
   * Notified when a full read starts, turns out to be unnecessary, or has to wait for a later
   * revision.
   */
  readonly #fullReadDecided = new Condition();
  #feed: WatchFeed | undefined;
  /** Aborted to stop the current set of watches. */
  #watchAbort = new AbortController();
  #readableRevision = 0;
  /** The full read in progress. */
  #fullRead: KeyComparison | DatabaseCopy | undefined;
  /**
   * True if, during a key comparison, a watch delivered events of a revision that was already
   * logged.
   */
  #hasLateEvents = false;
  /** The revision of the snapshot that the last full read produced. */
  #fullReadRevision = 0;
  /** The source's revision at the last `poll` that found no missing events. */
  #polledRevision = 0;
  /**
   * The revision that a pending repair waits for: the idle source's revision plus one. Set when
   * keys are found to differ. Replication is not caught up until the log reaches it.
   */
  #requiredRevision = 0;
  /** The newest revision with events that this process has received. */
  #lastEventRevision = 0;
  #comparisons = 0;
  #logFullPauses = 0;
  #receivedBytes = 0;
  /**
   * An extra `poll` in flight, started because events are waiting for `#maxProgress` to advance.
   */
  #earlyPoll: Promise<void> | undefined;

  constructor(resources: WatchResources, access: SourceAccess, consumer: SourceConsumer) {
    this.#resources = resources;
    this.#access = access;
    this.#consumer = consumer;
    this.#queries = access.queries;
  }

  /** The revision up to which the pipeline may read the log. It is not a raft commit index. */
  get committed(): number {
    return this.#readableRevision;
  }

  /** The newest revision at which keys may have changed, as far as this process has seen. */
  get changedAt(): number {
    return Math.max(this.#lastEventRevision, this.#fullReadRevision);
  }

  /** Number of key comparisons, excluding the first copy. */
  get comparisons(): number {
    return this.#comparisons;
  }

  /** Number of times the watches were paused because the log was full. */
  get logFullPauses(): number {
    return this.#logFullPauses;
  }

  /** Progress of the current full read, if there is one. */
  get progress(): SnapshotReadProgress | undefined {
    return this.#fullRead?.progress;
  }

  get receivedBytes(): number {
    return this.#receivedBytes + (this.#feed?.receivedBytes ?? 0);
  }

  /** The member that sent the last watch message; 0 = none yet. */
  get memberId(): bigint {
    return this.#feed?.header?.memberId ?? 0n;
  }

  /**
   * True while all watches are open, or the source's database is being downloaded. After a gap, the
   * watches wait until the destination has the first copy. The source is not at fault then, so
   * this is true too, and `poll` shows whether it still responds.
   */
  get isOpen(): boolean {
    const { watchState, local } = this.#resources;
    if (watchState.fullReadReason !== undefined && isFirstCopyPending(local)) return true;
    return this.#feed?.isOpen === true || this.#fullRead instanceof DatabaseCopy;
  }

  /**
   * Follows the source until the consumer's signal is aborted. Rejects on permanent client errors
   * and on disk errors.
   */
  async run(): Promise<void> {
    const { signal } = this.#consumer;
    const { watchState, log } = this.#resources;
    if (watchState.fullReadReason === undefined) this.#makeReadable(log.last);
    while (!signal.aborted) {
      this.#watchAbort = new AbortController();
      const watchSignal = AbortSignal.any([signal, this.#watchAbort.signal]);
      try {
        await this.#watch(watchSignal);
      } catch (error) {
        if (isMemberRefused(error)) this.#leaveMember(error);
        else if (!watchSignal.aborted) throw error;
      } finally {
        this.#watchAbort.abort();
        this.#receivedBytes += this.#feed?.receivedBytes ?? 0;
        this.#feed = undefined;
      }
      if (isMemberRefused(watchSignal.reason))
        await pause(REFUSED_MS, signal).catch(() => undefined);
    }
    await this.#earlyPoll;
  }

  /**
   * Reads the source's revision and checks whether events may be missing. Some etcd versions
   * silently lose events that are compacted before they were sent. If the revision that the log had
   * at the previous poll is not compacted yet, every compacted event had already been received.
   */
  async poll(): Promise<number | undefined> {
    const { errors } = this.#resources.context;
    const { history } = this.#access;
    const { signal } = this.#consumer;
    try {
      const revision = await history.check();
      if (await this.#detectLostEvents()) return revision;
      this.#polledRevision = revision;
      this.#feed?.requestProgress(revision);
      return Math.max(revision, this.#requiredRevision);
    } catch (error) {
      if (isMemberRefused(error)) this.#leaveMember(error);
      else if (!signal.aborted) errors.record(toSyncerError(error));
      await pause(1_000, signal).catch(() => undefined);
      return undefined;
    }
  }

  /**
   * Returns the revision that the log must reach to contain everything up to the source's
   * `revision`. A promotion must not complete between a loss of events and the check that detects
   * it, nor before it is known whether keys differ, so this waits for both.
   */
  async barrier(revision: number, signal: AbortSignal): Promise<number> {
    const { watchState, log } = this.#resources;
    await this.#detectLostEvents();
    // True while a gap is known, but not yet whether keys differ. The log already has the revision
    // to be returned, so the caller would wrongly conclude that nothing is missing.
    const isUndecided = (): boolean =>
      watchState.fullReadReason !== undefined &&
      this.#fullRead === undefined &&
      Math.max(revision, this.#requiredRevision) <= log.last;
    await this.#fullReadDecided.until(() => !isUndecided(), { signal });
    // The source's latest writes may be to unwatched keys, which produce no events.
    this.#feed?.requestProgressUrgently(revision);
    return Math.max(revision, this.#requiredRevision);
  }

  /**
   * Handles an event that is missing before `revision`. Resolves once the gap is recorded on disk,
   * so that it survives a restart. Returns undefined if a key comparison already covers the
   * revision.
   */
  handleGapBefore(revision: number): Promise<void> | undefined {
    if (revision <= this.#fullReadRevision) return undefined;
    this.#handleGap('events lost');
    return this.#resources.watchState.save();
  }

  /**
   * Trims the log up to the state's durable position, and resumes watches that were waiting for
   * space.
   */
  async trim(): Promise<void> {
    const { local, log, watchState } = this.#resources;
    const { base } = log;
    await log.trim(local.state.durable.index);
    this.#feed?.resumeIfSpace();
    // After a restart, the fingerprint comes from the log, which may have just lost its last put.
    if (log.base !== base) await watchState.save();
  }

  /** Ends the watches at a member that the others contradict. The next ones start at another endpoint. */
  #leaveMember(refusal: SyncerError): void {
    const { client, context } = this.#resources;
    if (this.#watchAbort.signal.aborted) return;
    this.#watchAbort.abort(refusal);
    context.errors.report(refusal);
    for (const each of [client, client.bulk]) each.failOver(each.endpoint);
  }

  /** Runs one set of watches, together with a full read if one is needed. */
  async #watch(signal: AbortSignal): Promise<void> {
    const { watchState, ranges } = this.#resources;
    if (watchState.fullReadReason === 'first copy' && isWholeKeyspace(ranges))
      await this.#copyDatabase(signal);
    let comparison: KeyComparison | undefined;
    if (watchState.fullReadReason !== undefined) {
      await watchState.save();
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

  async #beginComparison(signal: AbortSignal): Promise<KeyComparison | undefined> {
    const { log, watchState } = this.#resources;
    const { state } = this.#resources.local;
    const { errors } = this.#resources.context;
    const options = {
      signal,
      gapAfter: Math.max(this.#readableRevision, state.confirmed.index),
      destinationRevision: () => this.#consumer.checkpoint()?.index ?? 0,
      onIdleMismatch: (revision: number) => {
        this.#requiredRevision = revision + 1;
        this.#fullReadDecided.notify();
        const text =
          'keys differ from those of the primary, which is idle: write any key at the primary to trigger the repair';
        errors.report(new SyncerError('SOURCE_EVENTS_LOST', text));
      },
    };
    const comparison = await KeyComparison.begin(this.#resources, this.#access, options);
    if (comparison === undefined) {
      this.#comparisons += 1;
      // `markResynced` takes effect immediately, even if its write to disk fails later.
      const saved = watchState.markResynced(log.last, undefined);
      this.#fullReadDecided.notify();
      await saved;
      this.#makeReadable(log.last);
    }
    return comparison;
  }

  #openFeed(signal: AbortSignal): WatchFeed {
    const { client, ranges, log, watchState } = this.#resources;
    const { errors, logger } = this.#resources.context;
    const { history, leases } = this.#access;
    const options = {
      client,
      ranges,
      log,
      leases,
      logger,
      signal,
      // `etcd grpc-proxy` does not answer watch progress requests.
      answersProgress: () => !this.#queries.isProxy,
      isUnchanged: (range: KeyRange, revisions: [number, number]) =>
        isRangeUnchanged(client.bulk, range, revisions),
      // In old etcd releases, a progress notification can arrive before the events it covers.
      isProgressReliable: () => this.#queries.watchBugs?.progressOvertakes === false,
      maxProgress: () => this.#maxProgress,
      // Events are waiting for `#maxProgress` to advance, so poll now.
      onHeldBack: () => {
        this.#earlyPoll ??= this.poll().then(() => {
          this.#earlyPoll = undefined;
        });
      },
      onContact: () => this.#queries.recordContact(),
      verify: () => history.verify(),
      onAppended: (revision: number, parts: readonly RevisionPart[]) => {
        watchState.recordAppended(parts);
        this.#lastEventRevision = parts.at(-1)?.revision ?? this.#lastEventRevision;
        if (watchState.fullReadReason === undefined) this.#makeReadable(revision);
      },
      onFull: () => {
        this.#logFullPauses += 1;
        errors.report(
          new SyncerError(
            'LOG_FULL',
            'the local log is full: watches are paused until the standby catches up',
          ),
        );
      },
      onWaitingForSpace: () => {
        this.trim().catch((error: unknown) => this.#consumer.onFailed(toSyncerError(error)));
      },
      onLate: () => this.#handleLateEvents(),
      onGap: (gap: Gap) => this.#handleGap(gap),
      onError: (error: SyncerError) => {
        errors.record(error);
      },
      onFailed: this.#consumer.onFailed,
    };
    return new WatchFeed(options, log.last);
  }

  /** Fetches the missing keys, while the watches deliver new events. */
  async #compare(comparison: KeyComparison, feed: WatchFeed): Promise<void> {
    this.#hasLateEvents = false;
    await this.#readAll(comparison, () => comparison.run(revision => feed.waitForLog(revision)));
    if (this.#hasLateEvents) this.#handleGap('events lost');
  }

  /** Runs a full read, and notifies the pipeline if it produces a snapshot. */
  async #readAll(
    fullRead: KeyComparison | DatabaseCopy,
    run: () => Promise<SnapshotSummary | undefined>,
  ): Promise<void> {
    const { log, watchState } = this.#resources;
    const { logger } = this.#resources.context;
    const reason = watchState.fullReadReason;
    this.#fullRead = fullRead;
    this.#fullReadDecided.notify();
    try {
      const snapshot = await run();
      if (snapshot === undefined) return;
      const { fingerprint, ...summary } = snapshot;
      logger.info({ ...summary, reason }, 'read all keys of the primary');
      this.#fullReadRevision = summary.revision;
      if (reason !== 'first copy') this.#comparisons += 1;
      await watchState.markResynced(summary.revision, fingerprint);
      this.#consumer.onSnapshotReady();
      this.#makeReadable(log.last);
    } finally {
      this.#fullRead = undefined;
    }
  }

  #makeReadable(revision: number): void {
    if (revision <= this.#readableRevision) return;
    this.#readableRevision = revision;
    this.#access.onArrival?.(revision);
    this.#consumer.onCommitted(revision);
  }

  /**
   * Handles events that arrived after their revision was appended to the log without them. Each
   * watched range delivers its own part of a revision (a RevisionPart).
   */
  #handleLateEvents(): void {
    // A comparison in progress may have read its keys before the late revision.
    if (this.#resources.watchState.fullReadReason === undefined) this.#handleGap('events lost');
    else this.#hasLateEvents = true;
  }

  /** Handles missing events by restarting the watches and comparing all keys. */
  #handleGap(reason: keyof typeof GAP_TEXTS): void {
    const { watchState } = this.#resources;
    if (this.#watchAbort.signal.aborted) return;
    // A comparison in progress must restart too: without the events, changes to the keys it has
    // already read are unknown.
    watchState.fullReadReason ??= reason;
    const text = `${GAP_TEXTS[reason]}: comparing all keys instead`;
    this.#resources.context.errors.report(new SyncerError('SOURCE_EVENTS_LOST', text, { reason }));
    this.#watchAbort.abort();
  }

  /**
   * Returns true when an etcd version that can lose events has compacted past the last revision
   * known to be complete.
   */
  async #detectLostEvents(): Promise<boolean> {
    const { log, watchState } = this.#resources;
    if (watchState.fullReadReason !== undefined || this.#queries.watchBugs?.losesEvents !== true)
      return false;
    const lastLogged = log.last;
    const isCompacted = await this.#queries.isCompacted(watchState.completeUpTo);
    // A concurrent check has already detected the loss.
    if (watchState.fullReadReason !== undefined) return true;
    if (isCompacted) {
      this.#handleGap('events lost');
      return true;
    }
    watchState.completeUpTo = lastLogged;
    await watchState.save();
    return false;
  }

  /**
   * The highest revision for which a progress notification is accepted. If the source can lose
   * events, the log must not reach the source's revision before `poll` has checked for a loss.
   * Otherwise an idle source would have no newer revision at which to take the repair's snapshot.
   */
  get #maxProgress(): number {
    return this.#queries.watchBugs?.losesEvents === false
      ? Number.POSITIVE_INFINITY
      : this.#polledRevision;
  }
}

function isMemberRefused(error: unknown): error is SyncerError {
  return error instanceof SyncerError && error.code === 'STANDBY_SOURCE_DIVIDED';
}
