import type { ErrorLog } from '../../base/errors/error-log.ts';
import { SyncerError, toSyncerError } from '../../base/errors/errors.ts';
import type { ByteString } from '../../base/model/bytes.ts';
import type { Fence } from '../../etcd/client/write-gate.ts';
import type { KeptState } from '../../storage/data-dir/storage.ts';
import { ApplyLoop } from '../pipeline/apply-loop.ts';
import { buildDestination, type Destination } from '../pipeline/destination.ts';
import { SnapshotInstall } from '../pipeline/snapshot-install.ts';
import type { LeftOver, LeftOverOptions, OpenLeftOver } from '../source/source.ts';
import type { End, GivenUp } from '../source/stream.ts';
import type { Checkpoint } from '../writer/types.ts';
import type { CutOverPipeline } from './promotion-pipeline.ts';

interface OfflineOptions extends LeftOverOptions {
  readonly errors: ErrorLog;
  readonly fence?: (() => Fence) | undefined;
  /**
   * Returns true if the source responds. A dry run needs this, because it adds no learner through
   * which to ask.
   */
  readonly isSourceThere?: () => Promise<boolean>;
}

/**
 * Writes the entries that remain in the data directory to the destination, without a connection to
 * the source.
 */
export class OfflinePipeline implements CutOverPipeline {
  readonly destination: Destination;
  readonly sourceRate: number | undefined;
  readonly #options: OfflineOptions;
  readonly #leftOver: LeftOver;
  /** When the source's last message arrived, by performance.now(), if known. */
  readonly #heardMs: number | undefined;
  /**
   * When the local data last had everything that the source had committed, by performance.now(), if
   * known.
   */
  readonly #levelMs: number | undefined;
  readonly #abort = new AbortController();
  #apply: ApplyLoop | undefined;
  #starting: Promise<void> = Promise.resolve();
  #writing: Promise<void> = Promise.resolve();
  #applying: Promise<void> = Promise.resolve();
  readonly #failed = new AbortController();

  private constructor(
    options: OfflineOptions,
    leftOver: LeftOver,
    silentMs: number | undefined,
    sinceLevelMs: number | undefined,
    sourceRate: number | undefined,
  ) {
    const { config, clusterId, client, logger, errors, fence } = options;
    const { state } = leftOver.kept;
    this.#options = options;
    this.#leftOver = leftOver;
    this.#heardMs = silentMs === undefined ? undefined : performance.now() - silentMs;
    this.sourceRate = sourceRate;
    this.#levelMs = sinceLevelMs === undefined ? undefined : performance.now() - sinceLevelMs;
    this.destination = buildDestination(config, client, clusterId, logger, {
      onConfirmed: (position, checkpointIndex) => state.confirm(position.index, checkpointIndex),
      onRetry: error => errors.note(error),
      onTrouble: error => errors.note(error),
      fence,
    });
  }

  static async open(options: OfflineOptions, openLeftOver: OpenLeftOver): Promise<OfflinePipeline> {
    const { dataDir } = options.config;
    const silentMs = await dataDir.sourceHeard.sinceMs();
    const sinceLevelMs = await dataDir.sourceLevel.sinceMs();
    const rate = await dataDir.sourceLevel.rate();
    const leftOver = await openLeftOver(options);
    return new OfflinePipeline(options, leftOver, silentMs, sinceLevelMs, rate);
  }

  get storage(): KeptState {
    return this.#leftOver.kept;
  }

  /** Aborted with the error that stopped the writer or the apply loop. */
  get failed(): AbortSignal {
    return this.#failed.signal;
  }

  get silentMs(): number | undefined {
    return this.#heardMs === undefined ? undefined : performance.now() - this.#heardMs;
  }

  get sinceLevelMs(): number | undefined {
    return this.#levelMs === undefined ? undefined : performance.now() - this.#levelMs;
  }

  get isSnapshotComing(): boolean {
    return false;
  }

  get received(): number {
    return this.#leftOver.received;
  }

  get committed(): number {
    return this.#leftOver.committed;
  }

  get sourceCommitted(): number {
    return this.#leftOver.sourceCommitted;
  }

  /** True before `start` too, since there is nothing to wait for. */
  get isReady(): boolean {
    return this.#apply?.isReady ?? true;
  }

  /** No more entries arrive, so the pipeline is drained once it is idle. */
  get isDrained(): boolean {
    return (this.#apply?.isIdle ?? true) && this.destination.writer.isIdle;
  }

  get writes(): number {
    return this.#apply?.writes ?? 0;
  }

  writtenKeys(count: number): readonly ByteString[] {
    return this.#apply?.writtenKeys(count) ?? [];
  }

  /** Opens the destination writer and starts sending the local data. */
  async start(): Promise<void> {
    this.#starting = this.#start();
    await this.#starting;
  }

  async #start(): Promise<void> {
    const { storage, destination } = this;
    const { clusterId, config, logger } = this.#options;
    const { state, snapshots } = storage;
    const { writer } = destination;
    const checkpoint = await writer.open({
      clusterId,
      source: config.source,
      isGone: true,
      confirmed: state.confirmed,
      checkpointIndex: state.checkpointIndex,
      history: storage.history,
    });
    this.#leftOver.met(checkpoint);
    const install = new SnapshotInstall({
      pending: snapshots,
      state,
      writer,
      logger,
      signal: this.#abort.signal,
      onInstalled: () => undefined,
    });
    const apply = new ApplyLoop({
      install,
      // Never seed a destination that has no position from the local log. The log may be
      // incomplete, and keys would be deleted.
      sourceIndex: () => (checkpoint.index > 0 ? this.committed : undefined),
      steps: this.#leftOver.steps,
      state,
      writer,
      filter: destination.filter,
      onApplied: () => undefined,
    });
    this.#writing = this.#watch(writer.run());
    if (this.committed < checkpoint.index) {
      await this.#followDestination(apply, checkpoint);
      return;
    }
    this.#apply = apply;
    apply.committed(this.committed);
    this.#applying = this.#watch(apply.run(checkpoint));
  }

  /**
   * Handles a destination that is ahead of the local data. Either a killed process had not saved
   * everything that it sent, or another instance has written since.
   */
  async #followDestination(apply: ApplyLoop, checkpoint: Checkpoint): Promise<void> {
    this.#options.logger.warn(
      { checkpoint: checkpoint.index, committed: this.committed },
      'the destination is ahead of the local data: there is nothing to send',
    );
    if (this.storage.snapshots.find() === undefined) {
      await apply.moveState(this.committed, checkpoint);
    }
  }

  async readIndex(): Promise<number | undefined> {
    return (await this.#options.isSourceThere?.()) === true ? this.committed : undefined;
  }

  async freeze(): Promise<void> {
    this.#apply?.stop();
    await this.#applying;
    this.failed.throwIfAborted();
    if (!(await this.destination.writer.drain(Number.POSITIVE_INFINITY))) {
      throw new SyncerError('INTERNAL', 'the writer stopped before all entries were confirmed');
    }
  }

  promoted(): void {
    // There is no learner whose removal would have to be ignored.
  }

  async giveUp(end: End, signal: AbortSignal): Promise<GivenUp> {
    return await this.#leftOver.giveUp(end, signal);
  }

  async writesAfter(): Promise<undefined> {
    // Unknown, because nothing is received from the source.
  }

  async close(): Promise<void> {
    this.#abort.abort();
    this.destination.writer.stop();
    // A caller that cancelled the promotion may not have awaited `start`, which the abort has just
    // ended.
    await this.#starting.catch(() => undefined);
    this.#apply?.stop();
    await this.#applying;
    await this.#writing;
    await this.#leftOver.close();
  }

  async #watch(work: Promise<void>): Promise<void> {
    try {
      await work;
    } catch (error) {
      if (!this.#abort.signal.aborted) this.#failed.abort(toSyncerError(error));
    }
  }
}
