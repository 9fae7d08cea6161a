import { isRetried } from '../../base/errors/error-codes.ts';
import type { ErrorLog } from '../../base/errors/error-log.ts';
import { SyncerError, toSyncerError } from '../../base/errors/errors.ts';
import type { Logger } from '../../base/logger.ts';
import type { ByteString } from '../../base/model/bytes.ts';
import type { KeyFilter } from '../../base/model/key-filter.ts';
import { pause } from '../../base/util/pause.ts';
import { readCheckpoint } from '../../checkpoint/checkpoint.ts';
import { seedingOf } from '../../checkpoint/stage.ts';
import type { Checkpoint } from '../../checkpoint/types.ts';
import type { PassiveStatus } from '../../status/ha-status.ts';
import type { EtcdClient } from '../../etcd/client/etcd-client.ts';
import { sharesRanges } from '../../ownership/ownership.ts';
import { MAX_REPLAY_BYTES, type State } from '../../storage/state/state.ts';
import type { ElectionFallback } from '../ha/election-fallback.ts';
import type { Follower } from '../ha/follower.ts';
import { replayEntry } from '../pipeline/replay-entry.ts';
import { SnapshotInstall } from '../pipeline/snapshot-install.ts';
import { type BufferedSource, idleConsumer } from '../source-api/buffered-source.ts';
import type { SourceStream } from '../source-api/stream.ts';
import type { RecentDeletes } from '../writer/recent-deletes.ts';
import { convertCheckpoint } from '../writer/validate-checkpoint.ts';

/** Interval for polling the destination's checkpoint. */
const POLL_MS = 500;
/**
 * A follower counts as warm (ready for a takeover) for this long after it was last caught up with
 * the destination.
 */
/** The active instance has recorded a divergence by then, which halts every instance. */
const DETECTION_MS = 20_000;
const WARM_MS = 3_000;
/**
 * A source that is silent for this long counts as disconnected. An idle source is polled every 5 s.
 */
const SOURCE_TIMEOUT_MS = 12_000;
/**
 * If the destination is behind and has not advanced for this long, the active instance may have
 * lost the source.
 */
const SUSPECT_MS = 5_000;

export interface SourceFollowerOptions {
  readonly source: BufferedSource;
  /** A destination client, used only for reads. */
  readonly client: EtcdClient;
  readonly checkpointKey: ByteString;
  readonly filter: KeyFilter;
  readonly recentDeletes: RecentDeletes;
  readonly fallback?: ElectionFallback | undefined;
  readonly logger: Logger;
  readonly errors: ErrorLog;
}

/**
 * Keeps a passive instance ready for a takeover under --ha, for a source that every instance can
 * read independently (watch and ZooKeeper).
 *
 * It receives entries straight from the source, and applies them to the state. The follower stops
 * at the destination's checkpoint, the last entry that the active instance has written, because a
 * takeover continues from there. On takeover, the instance keeps using the same source connection.
 */
export class SourceFollower implements Follower<BufferedSource> {
  readonly #options: SourceFollowerOptions;
  readonly #install: SnapshotInstall;
  readonly #abort = new AbortController();
  #stream: SourceStream | undefined;
  #checkpoint: Checkpoint | undefined;
  #caughtUpMs = Number.NEGATIVE_INFINITY;
  /**
   * The last time that the destination's checkpoint advanced, or covered every entry received from
   * the source.
   */
  #advancedMs = performance.now();
  #failure: SyncerError | undefined;
  #divergedMs: number | undefined;
  #running: Promise<void> = Promise.resolve();

  constructor(options: SourceFollowerOptions) {
    const { source, logger } = options;
    const { state, snapshots } = source.local;
    const checkpoint = (): Checkpoint | undefined => this.#checkpoint;
    this.#options = options;
    this.#install = new SnapshotInstall({
      pending: snapshots,
      state,
      writer: {
        get checkpoint() {
          return checkpoint();
        },
        isBlank: false,
        doubt: undefined,
        setDoubt: () => undefined,
        seed: refuseToWrite,
      },
      isPassive: true,
      permit: refuseToWrite,
      logger,
      signal: this.#abort.signal,
      onInstalled: () => undefined,
    });
  }

  start(): void {
    this.#running = this.#run();
  }

  /** This follower does not need the active instance. */
  follow(): void {}

  get failure(): SyncerError | undefined {
    return this.#failure;
  }

  get state(): State {
    return this.#options.source.local.state;
  }

  get history(): number {
    return this.#options.source.local.history;
  }

  async dropFormerHistory(): Promise<void> {
    await this.#options.source.local.former.drop();
  }

  get isWarm(): boolean {
    return this.wasWarm(0);
  }

  wasWarm(agoMs: number): boolean {
    return performance.now() - this.#caughtUpMs < agoMs + WARM_MS;
  }

  /** True if this instance has recently received a message from the source. */
  get isSourceConnected(): boolean {
    const { silentMs, heartbeatMs = 0 } = this.#stream?.contact ?? {};
    const limitMs = Math.max(SOURCE_TIMEOUT_MS, 2 * heartbeatMs);
    return silentMs !== undefined && silentMs < limitMs && !this.#options.source.hasFailed;
  }

  /** True if only this instance finds the source diverged. The active one may have started from nothing since. */
  get isOfAnotherHistory(): boolean {
    return performance.now() - (this.#divergedMs ?? Number.POSITIVE_INFINITY) > DETECTION_MS;
  }

  get suspectsActive(): boolean {
    return performance.now() - this.#advancedMs > SUSPECT_MS && this.isSourceConnected;
  }

  get status(): PassiveStatus {
    const { state } = this.#options.source.local;
    const { durableIndex = 0 } = this.#stream?.stats().backlog ?? {};
    const confirmed = state.confirmed.index;
    return {
      warm: this.isWarm,
      durable: Math.max(durableIndex, confirmed),
      confirmed,
      lag_entries: Math.max(0, (this.#checkpoint?.index ?? 0) - state.resolved.index),
    };
  }

  async unfollow(): Promise<void> {
    const source = await this.stop();
    await source.unfollow();
  }

  /** Stops polling and returns the source, which stays connected. */
  async stop(): Promise<BufferedSource> {
    this.#abort.abort();
    await this.#running;
    return this.#options.source;
  }

  async #run(): Promise<void> {
    const { signal } = this.#abort;
    const { recentDeletes } = this.#options;
    await recentDeletes.load();
    while (!signal.aborted && this.#failure === undefined) {
      try {
        await this.#poll(signal);
      } catch (error) {
        if (!signal.aborted) await this.#onPollFailed(toSyncerError(error));
      }
      await pause(POLL_MS, signal).catch(() => undefined);
    }
    await recentDeletes.save();
  }

  async #poll(signal: AbortSignal): Promise<void> {
    const { client, checkpointKey, fallback, source } = this.#options;
    const read = async () => (await readCheckpoint(client, checkpointKey)).checkpoint;
    const checkpoint = await (fallback?.checkpointOr(read) ?? read());
    // Wait for the first active instance to write a checkpoint. Until then, it may end up with a
    // different source from the one seen here.
    if (checkpoint === undefined || source.hasFailed) return;
    const previousIndex = this.#checkpoint?.index;
    this.#checkpoint = convertCheckpoint(checkpoint, source.kind) as Checkpoint;
    const { index } = this.#checkpoint;
    this.#stream ??= await this.#follow(signal);
    if (index !== previousIndex || this.#stream.committed <= index)
      this.#advancedMs = performance.now();
    await this.#advanceState(this.#stream, this.#checkpoint);
  }

  async #follow(signal: AbortSignal): Promise<SourceStream> {
    const { source } = this.#options;
    const stream = await source.follow(
      {
        ...idleConsumer(),
        checkpoint: () => this.#checkpoint,
        onFailed: error => this.#onSourceFailed(error),
      },
      signal,
    );
    await stream.verify(this.#checkpoint as Checkpoint);
    return stream;
  }

  /**
   * Advances the local state to the destination's checkpoint, as far as entries have been received.
   */
  async #advanceState(stream: SourceStream, checkpoint: Checkpoint): Promise<void> {
    const { local } = this.#options.source;
    const { state, snapshots } = local;
    const { index } = checkpoint;
    // While the destination is being filled from a snapshot, it matches no single source position.
    if (seedingOf(checkpoint) !== undefined) return;
    if (this.#install.isDue) {
      // The destination has not reached the snapshot yet, and the entries before the snapshot may
      // be missing locally.
      if ((snapshots.find()?.position.index ?? 0) > index) return;
      await state.confirmResolved();
      await this.#install.run();
    }
    await this.#applyUpTo(Math.min(index, stream.committed), stream, checkpoint);
    // Changes that no entry carries, such as polled leases and users.
    const outOfBand = stream.entries.outOfBandChanges?.();
    if (outOfBand !== undefined) state.advance(state.resolved, outOfBand.changes);
    if (outOfBand !== undefined || state.confirmed.index < state.resolved.index) {
      await state.confirm(state.resolved.index, index);
      await stream.confirmed();
    }
    if (state.resolved.index >= index) this.#caughtUpMs = performance.now();
  }

  async #applyUpTo(to: number, { entries }: SourceStream, checkpoint: Checkpoint): Promise<void> {
    const { source, filter, recentDeletes } = this.#options;
    const { state } = source.local;
    while (state.resolved.index < to && !this.#abort.signal.aborted) {
      for (const entry of await entries.read(state.resolved.index + 1, to)) {
        const changes = await replayEntry(entry, checkpoint, { entries, state, filter });
        if (sharesRanges(filter, checkpoint))
          recentDeletes.notePassed(entry.index, changes, filter);
        if (state.overlayBytes > MAX_REPLAY_BYTES) await state.confirmResolved();
      }
    }
  }

  /**
   * Stops following after a permanent error. The leader election already reports an unreachable
   * destination.
   */
  async #onPollFailed(error: SyncerError): Promise<void> {
    const { code, message } = error;
    this.#options.logger.debug(
      { code, reason: message },
      "could not follow the standby's checkpoint",
    );
    if (isRetried(code)) return;
    this.#onSourceFailed(error);
    await this.#options.source.unfollow();
  }

  #onSourceFailed(error: SyncerError): void {
    const { errors, logger } = this.#options;
    errors.record(error);
    logger.warn({ code: error.code, reason: error.message }, 'stopped following the primary');
    // A diverged history is not fatal here. The active instance detects it too and records it at
    // the destination, or this instance does once it leads.
    if (error.code === 'SOURCE_HISTORY_DIVERGED') this.#divergedMs ??= performance.now();
    else this.#failure = error;
  }
}

function refuseToWrite(): never {
  throw new SyncerError('INTERNAL', 'a passive instance must not write');
}
