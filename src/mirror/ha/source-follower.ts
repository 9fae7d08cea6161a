import { isRetried } from '../../base/errors/error-codes.ts';
import type { ErrorLog } from '../../base/errors/error-log.ts';
import { SyncerError, toSyncerError } from '../../base/errors/errors.ts';
import type { Logger } from '../../base/logger.ts';
import type { ByteString } from '../../base/model/bytes.ts';
import { pause } from '../../base/util/pause.ts';
import type { EtcdClient } from '../../etcd/client/etcd-client.ts';
import type { StandbyStatus } from '../../server/status/ha-status.ts';
import { MAX_SILENT_BYTES, type State } from '../../storage/state/state.ts';
import { applySilently } from '../pipeline/apply-silently.ts';
import { SnapshotInstall } from '../pipeline/snapshot-install.ts';
import type { KeptSource } from '../source/kept-source.ts';
import type { SourceStream } from '../source/stream.ts';
import { readCheckpoint } from '../writer/checkpoint.ts';
import type { Checkpoint } from '../writer/types.ts';
import { checkpointFor } from '../writer/validate-checkpoint.ts';
import type { Follower } from './follower.ts';

/** Between two looks at how far the destination is. */
const LOOK_MS = 500;
/** A standby that was level with the destination so long ago counts as level. */
const LEVEL_MS = 3_000;
/** A source that says nothing for so long is not heard: a quiet one is asked every 5 s. */
const HEARD_MS = 12_000;
/** When the destination lacks entries and has not moved for this long, the writer may have lost the source. */
const DOUBT_MS = 5_000;

export interface SourceStandbyOptions {
  readonly source: KeptSource;
  /** Client of the destination, which is only read. */
  readonly client: EtcdClient;
  readonly checkpointKey: ByteString;
  readonly logger: Logger;
  readonly errors: ErrorLog;
}

/**
 * Stands by for a writer whose source every replica can follow for itself. The source supplies the steps, and our state
 * applies them only up to the destination's checkpoint. If this replica leads next, it goes on with the source as it is
 * followed here.
 */
export class SourceStandby implements Follower<KeptSource> {
  readonly #options: SourceStandbyOptions;
  readonly #install: SnapshotInstall;
  readonly #abort = new AbortController();
  #stream: SourceStream | undefined;
  #checkpoint: Checkpoint | undefined;
  #levelMs = Number.NEGATIVE_INFINITY;
  /** The last time that the destination's checkpoint moved, or had all steps that the source has sent. */
  #movedMs = performance.now();
  #failure: SyncerError | undefined;
  #running: Promise<void> = Promise.resolve();

  constructor(options: SourceStandbyOptions) {
    const { source, logger } = options;
    const { state, snapshots } = source.kept;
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
        seed: () => {
          throw new SyncerError('INTERNAL', 'a standby writes nothing');
        },
      },
      logger,
      signal: this.#abort.signal,
      onInstalled: () => undefined,
    });
  }

  start(): void {
    this.#running = this.#run();
  }

  /** Nothing is asked of the writer. */
  follow(): void {}

  get failure(): SyncerError | undefined {
    return this.#failure;
  }

  get state(): State {
    return this.#options.source.kept.state;
  }

  get history(): number {
    return this.#options.source.kept.history;
  }

  async compared(): Promise<void> {
    await this.#options.source.kept.former.drop();
  }

  get isWarm(): boolean {
    return this.wasWarm(0);
  }

  wasWarm(agoMs: number): boolean {
    return performance.now() - this.#levelMs < agoMs + LEVEL_MS;
  }

  /** The source is heard here. */
  get hearsSource(): boolean {
    const { silentMs, heartbeatMs = 0 } = this.#stream?.contact ?? {};
    const limitMs = Math.max(HEARD_MS, 2 * heartbeatMs);
    return silentMs !== undefined && silentMs < limitMs && !this.#options.source.hasFailed;
  }

  get doubtsWriter(): boolean {
    return performance.now() - this.#movedMs > DOUBT_MS && this.hearsSource;
  }

  get status(): StandbyStatus {
    const { state } = this.#options.source.kept;
    const { durableIndex = 0 } = this.#stream?.stats().backlog ?? {};
    const confirmed = state.confirmed.index;
    return {
      warm: this.isWarm,
      durable: Math.max(durableIndex, confirmed),
      confirmed,
      lag_entries: Math.max(0, (this.#checkpoint?.index ?? 0) - state.resolved.index),
    };
  }

  async rest(): Promise<void> {
    const source = await this.stop();
    await source.unfollow();
  }

  /** Stops standing by and returns the source, which is still being followed. */
  async stop(): Promise<KeptSource> {
    this.#abort.abort();
    await this.#running;
    return this.#options.source;
  }

  async #run(): Promise<void> {
    const { signal } = this.#abort;
    while (!signal.aborted && this.#failure === undefined) {
      try {
        await this.#look(signal);
      } catch (error) {
        if (!signal.aborted) await this.#lookFailed(toSyncerError(error));
      }
      await pause(LOOK_MS, signal).catch(() => undefined);
    }
  }

  async #look(signal: AbortSignal): Promise<void> {
    const { client, checkpointKey, source } = this.#options;
    const { checkpoint } = await readCheckpoint(client, checkpointKey);
    // Until the first writer has begun, the source followed here may not be the one that it gets.
    if (checkpoint === undefined || source.hasFailed) return;
    const before = this.#checkpoint?.index;
    this.#checkpoint = checkpointFor(checkpoint, source.kind) as Checkpoint;
    const { index } = this.#checkpoint;
    this.#stream ??= await this.#follow(signal);
    if (index !== before || this.#stream.committed <= index) this.#movedMs = performance.now();
    await this.#moveState(this.#stream, this.#checkpoint);
  }

  async #follow(signal: AbortSignal): Promise<SourceStream> {
    const { source } = this.#options;
    const stream = await source.follow(
      {
        // A signal that never aborts: the source must outlive the standby, to be taken over when this replica leads.
        signal: new AbortController().signal,
        isStandingBy: () => true,
        isCaughtUp: () => false,
        checkpoint: () => this.#checkpoint,
        held: () => [],
        onCommitted: () => undefined,
        onStand: () => undefined,
        onPicture: () => undefined,
        onFailed: error => this.#sourceFailed(error),
      },
      signal,
    );
    await stream.verify(this.#checkpoint as Checkpoint);
    return stream;
  }

  /** Brings our state to where the destination stands, as far as the source has told. */
  async #moveState(stream: SourceStream, checkpoint: Checkpoint): Promise<void> {
    const { kept } = this.#options.source;
    const { state, snapshots } = kept;
    const { index, seeding } = checkpoint;
    // A destination that is being compared has no defined position.
    if (seeding !== undefined) return;
    if (this.#install.isDue) {
      // The destination has not reached the snapshot yet, and steps before the snapshot may be missing here.
      if ((snapshots.find()?.position.index ?? 0) > index) return;
      await state.confirmResolved();
      await this.#install.run();
    }
    await this.#applyUpTo(Math.min(index, stream.committed), stream, checkpoint);
    const beside = stream.steps.beside?.();
    if (beside !== undefined) state.advance(state.resolved, beside.changes);
    if (beside !== undefined || state.confirmed.index < state.resolved.index) {
      await state.confirm(state.resolved.index, index);
      await stream.confirmed();
    }
    if (state.resolved.index >= index) this.#levelMs = performance.now();
  }

  async #applyUpTo(to: number, { steps }: SourceStream, checkpoint: Checkpoint): Promise<void> {
    const { state } = this.#options.source.kept;
    while (state.resolved.index < to && !this.#abort.signal.aborted) {
      for (const step of await steps.read(state.resolved.index + 1, to)) {
        await applySilently(step, checkpoint, { steps, state });
        if (state.overlayBytes > MAX_SILENT_BYTES) await state.confirmResolved();
      }
    }
  }

  /** Stops following after a permanent error. An unreachable destination is reported by the leader election instead. */
  async #lookFailed(error: SyncerError): Promise<void> {
    const { code, message } = error;
    this.#options.logger.debug({ code, reason: message }, 'could not follow the destination');
    if (isRetried(code)) return;
    this.#sourceFailed(error);
    await this.#options.source.unfollow();
  }

  #sourceFailed(error: SyncerError): void {
    const { errors, logger } = this.#options;
    errors.note(error);
    logger.warn({ code: error.code, reason: error.message }, 'does not follow the source any more');
    // The writer detects a diverged history too, and marks the destination; or we do when we lead.
    if (error.code !== 'SOURCE_HISTORY_DIVERGED') this.#failure = error;
  }
}
