import { rm } from 'node:fs/promises';
import { setTimeout as sleep } from 'node:timers/promises';
import { applyInTurns } from '../../../../apply/apply-in-turns.ts';
import { SyncerError, toSyncerError } from '../../../../base/errors/errors.ts';
import { backoffMs } from '../../../../base/util/backoff.ts';
import { ownsAllKeys } from '../../../../checkpoint/scope.ts';
import type { RunContext } from '../../../../config/context.ts';
import { keyFilterOf } from '../../../../config/key-filter.ts';
import type { PassiveStatus } from '../../../../status/ha-status.ts';
import type { Entry } from '../../../../etcd/wire/types.ts';
import {
  corruptFeed,
  FeedDecoder,
  type FeedFrame,
  type FeedPositions,
} from '../../../../learner/ha/feed-frames.ts';
import { isFatal, withoutFatalErrors } from '../../../../learner/ha/passive-errors.ts';
import { SourceVersions } from '../../../../learner/node/source-versions.ts';
import { openRemote, type RemoteSyncer } from '../../../../server/admin-client.ts';
import { type ClusterIds, requireSameClusters } from '../../../../server/same-clusters.ts';
import type { ResolvedEntries } from '../../../../storage/data-dir/chosen-readings.ts';
import type { Storage } from '../../../../storage/data-dir/storage.ts';
import type { TimestampFile } from '../../../../storage/data-dir/timestamp-file.ts';
import { MAX_REPLAY_BYTES, type State } from '../../../../storage/state/state.ts';
import type { Follower } from '../../../ha/follower.ts';
import { HeldAuthFiles } from '../../../writer/auth/held-auth.ts';
import { RecentDeletes } from '../../../writer/recent-deletes.ts';
import { policyUnder } from '../../../writer/seeding/on-nonempty.ts';
import { AmbiguityResolver } from '../entries/ambiguity-resolver.ts';
import { openLog, receiveState } from './feed-client.ts';

/*
 * Under --ha, only the active instance is a learner of the source. A passive instance is "warm"
 * while it keeps receiving the active one's log, so that it can take over without a snapshot.
 */

const READ_BYTES = 512 * 1024;
const SILENT_MS = 3_000;
const BACKOFF = { firstMs: 250, maxMs: 5_000 };
/** State copies are expensive for the active instance, so they are retried less often. */
const COPY_RETRY_MS = 5_000;
/**
 * Retry delay for failures that need an operator to free disk space or repair the active instance.
 */
const OPERATOR_RETRY_MS = 60_000;

/**
 * Mirrors the active instance's log, and applies entries to the local state as far as the
 * destination has confirmed them. If the entries it needs were trimmed, it downloads a copy of the
 * state. It never writes to the source or the destination.
 */
export class PassiveFollower implements Follower<Storage> {
  readonly #context: RunContext;
  readonly #storage: Storage;
  readonly #abort = new AbortController();
  readonly #heldAuth: HeldAuthFiles;
  readonly #recentDeletes: RecentDeletes;
  readonly #resolver: AmbiguityResolver;
  readonly #lastContact: TimestampFile;
  readonly #lastCaughtUp: TimestampFile;
  #url: string | undefined;
  #clusters: ClusterIds | undefined;
  #stream = new AbortController();
  #wake: () => void = () => undefined;
  #running: Promise<void> = Promise.resolve();
  #failure: SyncerError | undefined;
  readonly #versions: SourceVersions;
  #lastVersions = '';
  #next = 0;
  /**
   * Last local entry that the active instance is known to have too. Later entries may never have
   * been committed.
   */
  #matchIndex = 0;
  #isFull = false;
  #positions: FeedPositions | undefined;
  #suspectsActive = false;
  #lastFrameMs = Number.NEGATIVE_INFINITY;
  /** Extra delay before contacting the same active instance again after a failed state copy. */
  #extraDelayMs = 0;

  constructor(context: RunContext, storage: Storage) {
    const { config, logger } = context;
    this.#context = context;
    this.#storage = storage;
    this.#heldAuth = new HeldAuthFiles(config.dataDir.heldAuth);
    this.#recentDeletes = new RecentDeletes(config.dataDir, logger);
    this.#lastContact = config.dataDir.lastContact;
    this.#lastCaughtUp = config.dataDir.lastCaughtUp;
    this.#resolver = new AmbiguityResolver({
      reference: undefined,
      settled: storage.settled,
      logger,
    });
    this.#versions = new SourceVersions(context, {
      voters: () => this.#positions?.voters ?? 1,
      sourceIndex: async () => this.#positions?.commit,
      onUnsupported: () => undefined,
    });
  }

  start(): void {
    this.#running = this.#run();
  }

  /**
   * Sets the active instance to follow. While none is active, the last one is still followed, since
   * it may have more to send.
   */
  follow(url: string, clusters?: ClusterIds): void {
    this.#clusters = clusters;
    if (url === this.#url) return;
    this.#url = url;
    this.#stream.abort();
    this.#wake();
  }

  /** The error that stopped this follower; undefined while it is running. */
  get failure(): SyncerError | undefined {
    return this.#failure;
  }

  get state(): State {
    return this.#storage.state;
  }

  get history(): number {
    return this.#storage.history;
  }

  /**
   * Deletes the state that was kept from before the source was restored or rebuilt, now that the
   * destination has been fully resynchronized.
   */
  async dropFormerHistory(): Promise<void> {
    await this.#storage.former.drop();
  }

  /**
   * True if the active instance reports that it has lost the source (`isDeaf`), or the last attempt
   * to follow it failed with PASSIVE_WAITING. It may then have no learner.
   */
  get suspectsActive(): boolean {
    return this.#suspectsActive && !this.#abort.signal.aborted;
  }

  get isWarm(): boolean {
    return this.wasWarm(0);
  }

  /** Returns true if this instance was warm at any time in the last `agoMs` milliseconds. */
  wasWarm(agoMs: number): boolean {
    return this.#lag !== undefined && performance.now() - this.#lastFrameMs < agoMs + SILENT_MS;
  }

  get status(): PassiveStatus {
    const { log, state } = this.#storage;
    return {
      warm: this.isWarm,
      durable: log.durableIndex,
      confirmed: state.confirmed.index,
      lag_entries: this.#lag ?? 0,
    };
  }

  async unfollow(): Promise<void> {
    await this.stop();
  }

  /** Stops following and returns the storage, with everything durable. */
  async stop(): Promise<Storage> {
    this.#abort.abort();
    this.#stream.abort();
    this.#wake();
    await this.#running;
    await this.#recentDeletes.save();
    if (this.#failure === undefined) await this.#storage.log.sync();
    return this.#storage;
  }

  get #lag(): number | undefined {
    const commit = this.#positions?.commit;
    if (commit === undefined || this.#isFull) return undefined;
    return Math.max(0, commit - this.#matchIndex);
  }

  async #run(): Promise<void> {
    await this.#recentDeletes.load();
    let emptyStreams = 0;
    while (!this.#abort.signal.aborted) {
      if (this.#url === undefined) {
        await new Promise<void>(resolve => {
          this.#wake = resolve;
        });
        continue;
      }
      this.#stream = new AbortController();
      const lastFrameMs = this.#lastFrameMs;
      try {
        await this.#followActive(this.#url, this.#stream.signal);
      } catch (error) {
        if (this.#abort.signal.aborted) return;
        if (!this.#stream.signal.aborted) this.#handleFailure(toSyncerError(error));
        if (this.#failure !== undefined) return;
      }
      emptyStreams = this.#lastFrameMs > lastFrameMs ? 0 : emptyStreams + 1;
      await this.#pause(Math.max(backoffMs(emptyStreams + 1, BACKOFF), this.#extraDelayMs));
      this.#extraDelayMs = 0;
    }
  }

  /** Sleeps, waking early if the active instance changes or the follower stops. */
  async #pause(delayMs: number): Promise<void> {
    const { signal } = this.#stream;
    await sleep(delayMs, undefined, { signal }).catch(() => undefined);
  }

  #handleFailure(error: SyncerError): void {
    const { logger, errors } = this.#context;
    errors.record(error);
    this.#suspectsActive = error.code === 'PASSIVE_WAITING';
    logger.info(
      { code: error.code, reason: error.message },
      'could not follow the active instance',
    );
    if (isFatal(error.code)) this.#failure = error;
  }

  async #followActive(url: string, signal: AbortSignal): Promise<void> {
    const { config, logger } = this.#context;
    const storage = this.#storage;
    using active = await openRemote(config, logger, url);
    const clusters = this.#clusters;
    if (clusters !== undefined)
      await withoutFatalErrors("the active instance's status", () =>
        requireSameClusters(active, clusters, signal),
      );
    const { log, state } = storage;
    if (log.base.index > state.confirmed.index) await this.#copyState(active, signal);
    try {
      await this.#followLog(active, signal);
    } catch (error) {
      if (toSyncerError(error).code !== 'PASSIVE_BEHIND') throw error;
      await this.#copyState(active, signal);
      await this.#followLog(active, signal);
    }
  }

  async #followLog(active: RemoteSyncer, signal: AbortSignal): Promise<void> {
    const { log, state } = this.#storage;
    // Entries after the commit index may never have been committed, so request them again.
    const commit = Math.min(log.hardState.commit, log.lastIndex);
    const from = Math.max(commit, state.confirmed.index, log.base.index);
    const position = { index: from, term: log.termAt(from) ?? 0 };
    const stream = await openLog(active, position, SILENT_MS, signal);
    this.#context.logger.info({ index: from, url: active.url }, 'following the active instance');
    this.#next = from + 1;
    this.#matchIndex = from;
    this.#isFull = false;
    const decoder = new FeedDecoder();
    for await (const chunk of stream) {
      const frames = decoder.push(chunk);
      if (frames.length > 0) this.#lastFrameMs = performance.now();
      await this.#handleFrames(frames);
    }
  }

  /**
   * Resolves only once the frames are durable, which applies backpressure to the active instance.
   */
  async #handleFrames(frames: readonly FeedFrame[]): Promise<void> {
    const { log } = this.#storage;
    let positions: FeedPositions | undefined;
    let hasEntries = false;
    for (const frame of frames) {
      if (frame.kind === 'entries') hasEntries = this.#append(frame.entries) || hasEntries;
      // Later frames omit unchanged fields.
      else if (frame.kind === 'positions') positions = { ...positions, ...frame.positions };
      else if (frame.kind === 'part') throw corruptFeed('unexpected file part in the log stream');
    }
    if (hasEntries) await log.sync();
    if (positions !== undefined) await this.#applyPositions(positions);
  }

  #append(entries: readonly Entry[]): boolean {
    const { log } = this.#storage;
    for (const { index } of entries) {
      if (index !== this.#next)
        throw corruptFeed(`received entry ${index}, expected ${this.#next}`);
      this.#next += 1;
    }
    // Overwrite an unverified tail even if the log is full, because nothing else would ever free
    // its space.
    const hasUnverifiedTail = log.lastIndex > this.#matchIndex;
    if (log.sizeBytes >= this.#context.config.logMaxSize && !hasUnverifiedTail) this.#isFull = true;
    // Drop the entries but keep processing positions, which allow the log to be trimmed.
    if (this.#isFull) return false;
    log.append(entries);
    this.#matchIndex = log.lastIndex;
    return true;
  }

  async #applyPositions(positions: FeedPositions): Promise<void> {
    const { config } = this.#context;
    const storage = this.#storage;
    const { log, state } = storage;
    this.#positions = positions;
    this.#suspectsActive = positions.isDeaf === true;
    if (!this.#suspectsActive) this.#lastContact.record();
    // `levelSeconds` is the time since the active instance was last caught up with the source. It
    // applies to this instance only if it has every entry that the active one has committed.
    const levelSeconds = positions.commit <= this.#matchIndex ? positions.levelSeconds : undefined;
    const msSinceCaughtUp = levelSeconds === undefined ? undefined : levelSeconds * 1_000;
    if (msSinceCaughtUp !== undefined) this.#lastCaughtUp.record(msSinceCaughtUp, positions.rate);
    const commit = Math.min(positions.commit, this.#matchIndex);
    const { hardState } = log;
    const term = Math.max(hardState.term, positions.term);
    log.setHardState({
      term,
      vote: term === hardState.term ? hardState.vote : 0n,
      commit: Math.max(hardState.commit, commit),
    });
    if (!this.#suspectsActive) this.#context.history?.noteContact(msSinceCaughtUp);
    if (positions.held !== undefined) this.#heldAuth.replace(positions.held);
    if (positions.settled !== undefined) await this.#storeChosenReadings(positions.settled);
    await this.#storeVersions(positions);
    await this.#apply(Math.min(positions.confirmed, commit));
    await state.confirm(state.resolved.index, positions.checkpoint);
    await log.trim(state.durable.index);
    if (this.#isFull && log.sizeBytes < config.logMaxSize) {
      throw new SyncerError(
        'PASSIVE_WAITING',
        'the local log has space again; reconnecting to fetch the dropped entries',
      );
    }
  }

  /**
   * Stores how the active instance interpreted entries that members may have applied differently.
   * That must be durable before the entries are applied, since a restart may replay them.
   */
  async #storeChosenReadings(entries: ResolvedEntries): Promise<void> {
    const { state, settled } = this.#storage;
    if (state.confirmed.index < entries.forgotten) {
      const text = `only the active instance's state has the results of the entries up to ${entries.forgotten}`;
      throw new SyncerError('PASSIVE_BEHIND', text);
    }
    await settled.replace(entries);
  }

  async #apply(limit: number): Promise<void> {
    const { log, state } = this.#storage;
    const { config } = this.#context;
    const shared = ownsAllKeys({ policy: policyUnder(undefined, config) })
      ? undefined
      : keyFilterOf(config);
    while (state.resolved.index < limit && !this.#abort.signal.aborted) {
      for (const entry of await log.read(state.resolved.index + 1, limit, READ_BYTES)) {
        const profile = this.#versions.profileAt(entry.index, state.membership.clusterVersion);
        const settled = this.#resolver.profileOf(entry, profile);
        const { changes } = await applyInTurns(entry, state, settled);
        state.advance({ index: entry.index, term: entry.term }, changes);
        if (shared) this.#recentDeletes.notePassed(entry.index, changes, shared);
        if (state.overlayBytes > MAX_REPLAY_BYTES) await state.confirmResolved();
      }
      await state.confirmResolved();
    }
  }

  /**
   * Stores the members' versions. If the source dies, they are the only record of how it applied
   * its entries.
   */
  async #storeVersions({ versions, voters, eras }: FeedPositions): Promise<void> {
    const fingerprint = JSON.stringify([versions, voters, eras]);
    if (fingerprint === this.#lastVersions) return;
    this.#lastVersions = fingerprint;
    this.#versions.update(versions, eras);
    await this.#versions.idle();
  }

  /**
   * Replaces the local state with a copy of the active instance's, and restarts the log after it.
   */
  async #copyState(active: RemoteSyncer, signal: AbortSignal): Promise<void> {
    const { config, logger } = this.#context;
    const storage = this.#storage;
    const { log, state, snapshots } = storage;
    const dir = config.dataDir.stateReceived;
    await rm(dir, { recursive: true, force: true });
    try {
      await receiveState(active, dir, signal);
      // The active instance may run a release with a different state format.
      const index = await withoutFatalErrors(`the copy in ${dir}`, () => state.indexOfCopy(dir));
      if (index <= state.confirmed.index) {
        throw new SyncerError(
          'PASSIVE_WAITING',
          "the active instance's state is not newer than the local one",
        );
      }
      await state.adoptCopy(dir, index);
    } catch (error) {
      const isCold = toSyncerError(error).code === 'PASSIVE_COLD';
      this.#extraDelayMs = isCold ? OPERATOR_RETRY_MS : COPY_RETRY_MS;
      throw error;
    } finally {
      await rm(dir, { recursive: true, force: true });
    }
    await log.reset(state.confirmed);
    await snapshots.removeUpTo(state.confirmed.index);
    logger.info(
      { index: state.confirmed.index },
      "installed a copy of the active instance's state",
    );
  }
}
