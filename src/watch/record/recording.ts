import { rm } from 'node:fs/promises';
import { SyncerError, toSyncerError } from '../../base/errors/errors.ts';
import type { Logger } from '../../base/logger.ts';
import type { ByteString } from '../../base/model/bytes.ts';
import { pause, repeat } from '../../base/util/pause.ts';
import type { Download } from '../../download/intact-snapshot.ts';
import { leaseIds } from '../../etcd/client/leases.ts';
import { downloadDatabase } from '../downloaded-database.ts';
import { LeaseCache } from '../lease-cache.ts';
import { SourceAuth } from '../source-auth.ts';
import { SourceHistory } from '../source-history.ts';
import { SourceQueries } from '../source-queries.ts';
import { WatchFeed } from '../watch-feed.ts';
import type { WatchedCluster } from '../watched-cluster.ts';
import { eventsLost, type Journal } from './journal.ts';

export const ALL_KEYS = [{ start: '' as ByteString, end: undefined }];

/** The history takes three seconds without a contact for an outage. */
const CONTACT_MS = 500;
/** Between polls of leases and compactions. With many leases, it is 1 ms for LEASES_PER_MS of them. */
const POLL_MS = 1_000;
const LEASES_PER_MS = 2;

const GAP_TEXTS = {
  compacted: 'the primary compacted events before they were received',
  'too large': "the primary's next events do not fit into one watch response",
} as const;

export interface RecordingResources extends WatchedCluster {
  readonly log: Journal;
  readonly logger: Logger;
  readonly saveDatabase: (signal: AbortSignal) => Promise<Download>;
  /** Called when the journal has all that the source had this long ago. */
  readonly onCaughtUp: (agoMs: number) => void;
  /** Called for failures that are retried. */
  readonly onError: (error: SyncerError) => void;
}

/** Fills a journal from one connection: with a base if it needs one, and then until a failure or a gap. */
export class Recording {
  readonly queries: SourceQueries;
  /** True once it has asked the source for a base. */
  hasDownloaded = false;
  readonly #resources: RecordingResources;
  readonly #abort = new AbortController();
  readonly #signal: AbortSignal;
  readonly #history: SourceHistory;
  readonly #leases: LeaseCache;
  #feed: WatchFeed | undefined;

  constructor(resources: RecordingResources, signal: AbortSignal) {
    const { client, logger, onError } = resources;
    this.#resources = resources;
    this.#signal = AbortSignal.any([signal, this.#abort.signal]);
    const context = { logger, errors: { record: onError } };
    this.queries = new SourceQueries({ ...resources, context }, this.#signal);
    const consumer = { onFailed: this.#fail, signal: this.#signal };
    this.#history = new SourceHistory(resources, this.queries, consumer);
    this.#leases = new LeaseCache({
      client,
      retry: (what, call) => this.queries.retry(what, call),
    });
  }

  get isWatching(): boolean {
    return this.#feed?.isOpen === true;
  }

  /** Throws the reason for its end, which is SOURCE_EVENTS_LOST if the next recording must take a base. */
  async run(): Promise<void> {
    const { client, watchState } = this.#resources;
    // Ends the calls in flight, which a lost source would leave to time out.
    this.#signal.addEventListener('abort', () => client.close());
    await this.#follow().catch(this.#fail);
    const reason = toSyncerError(this.#signal.reason);
    if (reason.code === 'SOURCE_EVENTS_LOST') watchState.fullReadReason = 'events lost';
    await watchState.save();
    throw reason;
  }

  /** Ends the recording, so that the next one takes a base. */
  giveUp(reason: string): void {
    this.#fail(eventsLost(reason));
  }

  readonly #fail = (error: unknown): void => this.#abort.abort(error);

  async #follow(): Promise<void> {
    if (this.#resources.watchState.fullReadReason !== undefined) await this.#takeBase();
    const feed = this.#openFeed();
    this.#feed = feed;
    const { log } = this.#resources;
    const auth = this.#openAuth();
    const loops = [
      feed.run(),
      repeat(() => log.trim(), CONTACT_MS, this.#signal),
      this.#whileWatching(
        () => this.#catchUp(feed),
        () => CONTACT_MS,
      ),
      this.#whileWatching(
        () => this.#pollCompaction().then(() => this.#pollLeases(feed)),
        () => Math.max(POLL_MS, log.leases.size / LEASES_PER_MS),
      ),
      this.#whileWatching(
        async () => log.setAuth((await auth.read()) ?? log.auth),
        () => auth.intervalMs,
      ),
    ];
    await Promise.all(loops.map(loop => loop.catch(this.#fail)));
  }

  async #takeBase(): Promise<void> {
    const { log, watchState, saveDatabase, logger } = this.#resources;
    const verify = () => this.queries.retry('reach the primary', () => this.#history.verify());
    await verify();
    const { revision } = await this.queries.header();
    this.hasDownloaded = true;
    logger.info('downloading a snapshot of the primary as a base for the history');
    const database = await downloadDatabase(() => saveDatabase(this.#signal), revision);
    await verify()
      .then(() => log.reset(database))
      .finally(() => rm(database.file, { force: true }));
    await watchState.markResynced(log.last, database.fingerprint);
  }

  #openFeed(): WatchFeed {
    const { client, log, watchState, logger, onError } = this.#resources;
    const { queries } = this;
    // One watch of all keys gets every revision whole, and the journal is never full.
    const ignore = (): void => undefined;
    return new WatchFeed(
      {
        client,
        ranges: ALL_KEYS,
        log,
        leases: this.#leases,
        logger,
        signal: this.#signal,
        answersProgress: () => !queries.isProxy,
        isUnchanged: async () => false,
        isProgressReliable: () => queries.watchBugs?.progressOvertakes === false,
        maxProgress: () => Number.POSITIVE_INFINITY,
        verify: () => this.#history.verify(),
        onContact: () => queries.recordContact(),
        onAppended: (_, parts) => watchState.recordAppended(parts),
        onGap: gap => this.giveUp(GAP_TEXTS[gap]),
        onLate: () => this.giveUp('the primary sent events out of order'),
        onError,
        onFailed: this.#fail,
        onHeldBack: ignore,
        onFull: ignore,
        onWaitingForSpace: ignore,
      },
      log.last,
    );
  }

  #openAuth(): SourceAuth {
    const { client, log, saveDatabase, onError } = this.#resources;
    const text = 'users and roles are no longer recorded: grant the source user the root role';
    return new SourceAuth({
      client,
      localAuth: () => log.auth,
      saveDatabase: () => saveDatabase(this.#signal),
      verify: () => this.#history.verify(),
      onHidden: () => onError(new SyncerError('SOURCE_PERMISSION', text)),
    });
  }

  /** Only an open watch has verified that the cluster which answers continues the journal. */
  async #whileWatching(poll: () => Promise<unknown>, intervalMs: () => number): Promise<void> {
    const signal = this.#signal;
    for (;;) {
      while (!this.isWatching) await pause(CONTACT_MS / 5, signal);
      await poll().catch((cause: unknown) => {
        const error = toSyncerError(cause);
        if (signal.aborted || error.code === 'STANDBY_SOURCE_DIVIDED') throw error;
        this.#resources.onError(error);
      });
      await pause(intervalMs(), signal);
    }
  }

  /** Resolves when the journal has all that the source had at the call. */
  async #catchUp(feed: WatchFeed): Promise<void> {
    const askedMs = performance.now();
    await feed.waitForLog(await this.#history.check());
    if (feed.isOpen) this.#resources.onCaughtUp(performance.now() - askedMs);
  }

  async #pollLeases(feed: WatchFeed): Promise<void> {
    const { client, log } = this.#resources;
    const revision = log.last;
    const listed = new Set(await leaseIds(client));
    // One member's list may lag, so the leader is asked about each difference.
    const answers = await this.#leases.refresh([...listed.symmetricDifference(log.leases)]);
    if (answers.length === 0) return;
    await this.#catchUp(feed);
    log.grant(answers.filter(([, ttl]) => ttl > 0));
    for (const [id, ttl] of answers) if (ttl <= 0) log.revoke(id, revision);
  }

  /** etcd does not report its compaction revision, but refuses to read before it. */
  async #pollCompaction(): Promise<void> {
    const { log, watchState } = this.#resources;
    const { last } = log;
    let [low, high] = [Math.max(1, log.compacted), last];
    if (low < high && (await this.queries.isCompacted(low))) {
      while (low + 1 < high) {
        const middle = Math.floor((low + high) / 2);
        if (await this.queries.isCompacted(middle)) low = middle;
        else high = middle;
      }
      if (this.queries.watchBugs?.losesEvents && high > watchState.completeUpTo)
        return this.giveUp('this etcd version may have lost events during a compaction');
      log.compact(high);
    }
    if (watchState.completeUpTo === last) return;
    watchState.completeUpTo = last;
    await watchState.save();
  }
}
