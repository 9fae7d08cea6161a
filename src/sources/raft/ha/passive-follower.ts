import { rm } from 'node:fs/promises';
import { setTimeout as sleep } from 'node:timers/promises';
import { SyncerError, toSyncerError } from '../../../base/errors/errors.ts';
import type { RunContext } from '../../../config/context.ts';
import type { Entry } from '../../../etcd/wire/types.ts';
import type { Follower } from '../../../mirror/ha/follower.ts';
import { HeldAuthFiles } from '../../../mirror/writer/auth/held-auth.ts';
import { openRemote, type RunningSyncer } from '../../../server/admin-client.ts';
import type { StandbyStatus } from '../../../server/status/ha-status.ts';
import type { LastHeard } from '../../../storage/data-dir/last-heard.ts';
import type { SettledEntries } from '../../../storage/data-dir/resolved-entries.ts';
import type { Storage } from '../../../storage/data-dir/storage.ts';
import { MAX_SILENT_BYTES, type State } from '../../../storage/state/state.ts';
import { applyInTurns } from '../entries/raft-entries.ts';
import { Settler } from '../entries/settler.ts';
import { SourceVersions } from '../source-versions.ts';
import { isFatal, openLog, receiveState, withoutFatalErrors } from './feed-client.ts';
import { broken, FeedDecoder, type FeedFrame, type FeedPositions } from './feed-frames.ts';

const READ_BYTES = 512 * 1024;
const SILENT_MS = 3_000;
const RETRY_MS = 250;
const MAX_RETRY_MS = 5_000;
/** A copy of the state costs the writer: the next attempt waits longer. */
const COPY_RETRY_MS = 5_000;
/** The pause before another attempt when somebody first has to free disk space or repair the writer. */
const MENDED_MS = 60_000;

/**
 * Follows the replica that writes: keeps its log, and the state up to what the destination has confirmed. Where
 * entries are gone it takes a copy of the writer's state. Nothing of it ever reaches source or destination.
 */
export class Standby implements Follower<Storage> {
  readonly #context: RunContext;
  readonly #storage: Storage;
  readonly #abort = new AbortController();
  readonly #heldAuth: HeldAuthFiles;
  readonly #settler: Settler;
  readonly #heard: LastHeard;
  readonly #level: LastHeard;
  #url: string | undefined;
  #stream = new AbortController();
  #wake: () => void = () => undefined;
  #running: Promise<void> = Promise.resolve();
  #failure: SyncerError | undefined;
  readonly #versions: SourceVersions;
  #lastVersions = '';
  #next = 0;
  /** Last entry of our log that the writer is known to have too: later ones may never have been committed. */
  #shared = 0;
  #isFull = false;
  #positions: FeedPositions | undefined;
  #doubtsWriter = false;
  #heardMs = Number.NEGATIVE_INFINITY;
  /** How long this writer is left alone, because a copy of its state has failed. */
  #restMs = 0;

  constructor(context: RunContext, storage: Storage) {
    const { config, logger } = context;
    this.#context = context;
    this.#storage = storage;
    this.#heldAuth = new HeldAuthFiles(config.dataDir.heldAuth);
    this.#heard = config.dataDir.sourceHeard;
    this.#level = config.dataDir.sourceLevel;
    this.#settler = new Settler({ reference: undefined, settled: storage.settled, logger });
    this.#versions = new SourceVersions(context, {
      voters: () => this.#positions?.voters ?? 1,
      sourceIndex: async () => this.#positions?.commit,
      onRefused: () => undefined,
    });
  }

  start(): void {
    this.#running = this.#run();
  }

  /** Sets the writer to follow. While nobody leads, the last one is kept: it may have more to send. */
  follow(url: string): void {
    if (url === this.#url) return;
    this.#url = url;
    this.#stream.abort();
    this.#wake();
  }

  /** The error that has stopped this standby; undefined = it is running. */
  get failure(): SyncerError | undefined {
    return this.#failure;
  }

  /** The number of the source's history that the log and the state belong to. */
  get state(): State {
    return this.#storage.state;
  }

  get history(): number {
    return this.#storage.history;
  }

  /** Drops what was kept of a former history, now that the destination holds one history completely. */
  async compared(): Promise<void> {
    await this.#storage.former.drop();
  }

  /** True when the writer says that it does not hear the source, or has no log to offer: it may lack a seat. */
  get doubtsWriter(): boolean {
    return this.#doubtsWriter && !this.#abort.signal.aborted;
  }

  get isWarm(): boolean {
    return this.wasWarm(0);
  }

  /** True when the standby was warm `agoMs` milliseconds ago or at any time since. */
  wasWarm(agoMs: number): boolean {
    return this.#lag !== undefined && performance.now() - this.#heardMs < agoMs + SILENT_MS;
  }

  get status(): StandbyStatus {
    const { log, state } = this.#storage;
    return {
      warm: this.isWarm,
      durable: log.durableIndex,
      confirmed: state.confirmed.index,
      lag_entries: this.#lag ?? 0,
    };
  }

  async rest(): Promise<void> {
    await this.stop();
  }

  /** Stops following, and returns the storage with everything durable. */
  async stop(): Promise<Storage> {
    this.#abort.abort();
    this.#stream.abort();
    this.#wake();
    await this.#running;
    if (this.#failure === undefined) await this.#storage.log.sync();
    return this.#storage;
  }

  get #lag(): number | undefined {
    const commit = this.#positions?.commit;
    if (commit === undefined || this.#isFull) return undefined;
    return Math.max(0, commit - this.#shared);
  }

  async #run(): Promise<void> {
    let delayMs = RETRY_MS;
    while (!this.#abort.signal.aborted) {
      if (this.#url === undefined) {
        await new Promise<void>(resolve => {
          this.#wake = resolve;
        });
        continue;
      }
      this.#stream = new AbortController();
      const heardMs = this.#heardMs;
      try {
        await this.#followWriter(this.#url, this.#stream.signal);
      } catch (error) {
        if (this.#abort.signal.aborted) return;
        if (!this.#stream.signal.aborted) this.#noteFailure(toSyncerError(error));
        if (this.#failure !== undefined) return;
      }
      delayMs = this.#heardMs > heardMs ? RETRY_MS : Math.min(2 * delayMs, MAX_RETRY_MS);
      await this.#pause(Math.max(delayMs, this.#restMs));
      this.#restMs = 0;
    }
  }

  /** Sleeps, but ends early when there is another writer to follow or we stop. */
  async #pause(delayMs: number): Promise<void> {
    const { signal } = this.#stream;
    await sleep(delayMs, undefined, { signal }).catch(() => undefined);
  }

  #noteFailure(error: SyncerError): void {
    const { logger, errors } = this.#context;
    errors.note(error);
    this.#doubtsWriter = error.code === 'STANDBY_EARLY';
    logger.info({ code: error.code, reason: error.message }, 'does not follow the writer');
    if (isFatal(error.code)) this.#failure = error;
  }

  async #followWriter(url: string, signal: AbortSignal): Promise<void> {
    const { config, logger } = this.#context;
    const storage = this.#storage;
    using writer = await openRemote(config, logger, url);
    const { log, state } = storage;
    if (log.base.index > state.confirmed.index) await this.#copyState(writer, signal);
    try {
      await this.#followLog(writer, signal);
    } catch (error) {
      if (toSyncerError(error).code !== 'STANDBY_BEHIND') throw error;
      await this.#copyState(writer, signal);
      await this.#followLog(writer, signal);
    }
  }

  async #followLog(writer: RunningSyncer, signal: AbortSignal): Promise<void> {
    const { log, state } = this.#storage;
    // Entries after the commit index were never known to be committed: the writer sends them again.
    const commit = Math.min(log.hardState.commit, log.lastIndex);
    const from = Math.max(commit, state.confirmed.index, log.base.index);
    const position = { index: from, term: log.termAt(from) ?? 0 };
    const stream = await openLog(writer, position, SILENT_MS, signal);
    this.#context.logger.info({ index: from, url: writer.url }, 'following the writer');
    this.#next = from + 1;
    this.#shared = from;
    this.#isFull = false;
    const decoder = new FeedDecoder();
    for await (const chunk of stream) {
      const frames = decoder.push(chunk);
      if (frames.length > 0) this.#heardMs = performance.now();
      await this.#takeFrames(frames);
    }
  }

  /** Returns only when the frames are durable, so entries that we can't keep up with wait at the writer. */
  async #takeFrames(frames: readonly FeedFrame[]): Promise<void> {
    const { log } = this.#storage;
    let positions: FeedPositions | undefined;
    let hasEntries = false;
    for (const frame of frames) {
      if (frame.kind === 'entries') hasEntries = this.#append(frame.entries) || hasEntries;
      // Later frames leave out the fields that have not changed.
      else if (frame.kind === 'positions') positions = { ...positions, ...frame.positions };
      else if (frame.kind === 'part') throw broken('a part of a file among entries');
    }
    if (hasEntries) await log.sync();
    if (positions !== undefined) await this.#followPositions(positions);
  }

  #append(entries: readonly Entry[]): boolean {
    const { log } = this.#storage;
    for (const { index } of entries) {
      if (index !== this.#next) throw broken(`entry ${index} in place of ${this.#next}`);
      this.#next += 1;
    }
    // A tail that is not the writer's is replaced even in a full log: nothing else would ever free its room.
    const hasOwnTail = log.lastIndex > this.#shared;
    if (log.sizeBytes >= this.#context.config.logMaxSize && !hasOwnTail) this.#isFull = true;
    // Entries are dropped, but positions are still followed: they let the log be trimmed.
    if (this.#isFull) return false;
    log.append(entries);
    this.#shared = log.lastIndex;
    return true;
  }

  async #followPositions(positions: FeedPositions): Promise<void> {
    const { config } = this.#context;
    const storage = this.#storage;
    const { log, state } = storage;
    this.#positions = positions;
    this.#doubtsWriter = positions.isDeaf === true;
    if (!this.#doubtsWriter) this.#heard.note();
    // The writer was level with the source; we are too only if our log has all that the writer has committed.
    if (positions.levelSeconds !== undefined && positions.commit <= this.#shared) {
      this.#level.note(positions.levelSeconds * 1_000);
    }
    const commit = Math.min(positions.commit, this.#shared);
    const { hardState } = log;
    const term = Math.max(hardState.term, positions.term);
    log.setHardState({
      term,
      vote: term === hardState.term ? hardState.vote : 0n,
      commit: Math.max(hardState.commit, commit),
    });
    if (positions.held !== undefined) this.#heldAuth.replace(positions.held);
    if (positions.settled !== undefined) await this.#learnSettled(positions.settled);
    await this.#learnVersions(positions);
    await this.#apply(Math.min(positions.confirmed, commit));
    await state.confirm(state.resolved.index, positions.checkpoint);
    await log.trim(state.durable.index);
    if (this.#isFull && log.sizeBytes < config.logMaxSize) {
      throw new SyncerError('STANDBY_EARLY', 'our log was full, and is not any more');
    }
  }

  /** Stores the writer's settled readings durably before their entries are applied: we may have to apply them again. */
  async #learnSettled(entries: SettledEntries): Promise<void> {
    const { state, settled } = this.#storage;
    if (state.confirmed.index < entries.forgotten) {
      const text = `the writer has forgotten how it settled entries up to ${entries.forgotten}`;
      throw new SyncerError('STANDBY_BEHIND', text);
    }
    await settled.replace(entries);
  }

  async #apply(limit: number): Promise<void> {
    const { log, state } = this.#storage;
    while (state.resolved.index < limit && !this.#abort.signal.aborted) {
      for (const entry of await log.read(state.resolved.index + 1, limit, READ_BYTES)) {
        const profile = this.#versions.profileAt(entry.index, state.membership.clusterVersion);
        const settled = this.#settler.profileOf(entry, profile);
        const { changes } = await applyInTurns(entry, state, settled);
        state.advance({ index: entry.index, term: entry.term }, changes);
        if (state.overlayBytes > MAX_SILENT_BYTES) await state.confirmResolved();
      }
      await state.confirmResolved();
    }
  }

  /** Stores the members' versions: once the source is dead, nobody else can tell how its entries were applied. */
  async #learnVersions({ versions, voters, eras }: FeedPositions): Promise<void> {
    const learned = JSON.stringify([versions, voters, eras]);
    if (learned === this.#lastVersions) return;
    this.#lastVersions = learned;
    this.#versions.learned(versions, eras);
    await this.#versions.idle();
  }

  /** Replaces our state by the writer's, and begins the log behind it. */
  async #copyState(writer: RunningSyncer, signal: AbortSignal): Promise<void> {
    const { config, logger } = this.#context;
    const storage = this.#storage;
    const { log, state, snapshots } = storage;
    const dir = config.dataDir.stateReceived;
    await rm(dir, { recursive: true, force: true });
    try {
      await receiveState(writer, dir, signal);
      // Another release may write a format that we don't know.
      const index = await withoutFatalErrors(`the copy in ${dir}`, () => state.indexOfCopy(dir));
      if (index <= state.confirmed.index) {
        throw new SyncerError('STANDBY_EARLY', 'the state of the writer is no newer than ours');
      }
      await state.adoptCopy(dir, index);
    } catch (error) {
      const isCold = toSyncerError(error).code === 'STANDBY_COLD';
      this.#restMs = isCold ? MENDED_MS : COPY_RETRY_MS;
      throw error;
    } finally {
      await rm(dir, { recursive: true, force: true });
    }
    await log.reset(state.confirmed);
    await snapshots.removeUpTo(state.confirmed.index);
    logger.info({ index: state.confirmed.index }, 'took a copy of the state of the writer');
  }
}
