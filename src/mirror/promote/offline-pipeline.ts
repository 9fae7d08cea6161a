import type { ErrorLog } from '../../base/errors/error-log.ts';
import { SyncerError, toSyncerError } from '../../base/errors/errors.ts';
import type { ByteString } from '../../base/model/bytes.ts';
import type { Checkpoint } from '../../checkpoint/types.ts';
import type { Fence } from '../../etcd/client/write-gate.ts';
import type { LocalState } from '../../storage/data-dir/storage.ts';
import { ApplyLoop } from '../pipeline/apply-loop.ts';
import { permitComparison } from '../pipeline/comparison-permit.ts';
import { buildDestination, type Destination } from '../pipeline/destination.ts';
import { SnapshotInstall } from '../pipeline/snapshot-install.ts';
import type {
  OfflineSource,
  OfflineSourceOptions,
  OpenOfflineSource,
} from '../source-api/source.ts';
import type { ReplicationEnd, RetireResult } from '../source-api/stream.ts';
import type { AccessOptions } from '../writer/auth/access-guard.ts';
import type { PromotionPipeline } from './promotion-pipeline.ts';

export interface OfflineOptions extends OfflineSourceOptions, Pick<AccessOptions, 'onWaiting'> {
  readonly errors: ErrorLog;
  /** With --ha: returns the proof that this instance is the active one. */
  readonly fence?: (() => Fence) | undefined;
  /**
   * Returns true if the source responds. A dry run needs this, because it adds no learner through
   * which to ask.
   */
  readonly isSourceReachable?: () => Promise<boolean>;
}

/**
 * Stands in for the running pipeline when a promotion cannot connect to the source. It writes the
 * entries that remain in the data directory to the destination, starting after the destination's
 * checkpoint.
 */
export class OfflinePipeline implements PromotionPipeline {
  readonly destination: Destination;
  readonly sourceRate: number | undefined;
  readonly #options: OfflineOptions;
  readonly #source: OfflineSource;
  /** When the source's last message arrived, by performance.now(), if known. */
  readonly #lastContactMs: number | undefined;
  /**
   * When the local data last had everything that the source had committed, by performance.now(), if
   * known.
   */
  readonly #caughtUpMs: number | undefined;
  readonly #abort = new AbortController();
  #apply: ApplyLoop | undefined;
  #starting: Promise<void> = Promise.resolve();
  #writing: Promise<void> = Promise.resolve();
  #applying: Promise<void> = Promise.resolve();
  readonly #failed = new AbortController();

  private constructor(
    options: OfflineOptions,
    source: OfflineSource,
    silentMs: number | undefined,
    msSinceCaughtUp: number | undefined,
    sourceRate: number | undefined,
  ) {
    const { config, clusterId, client, logger, errors, fence, onWaiting } = options;
    const { state } = source.local;
    this.#options = options;
    this.#source = source;
    this.#lastContactMs = silentMs === undefined ? undefined : performance.now() - silentMs;
    this.sourceRate = sourceRate;
    this.#caughtUpMs =
      msSinceCaughtUp === undefined ? undefined : performance.now() - msSinceCaughtUp;
    this.destination = buildDestination(config, client, clusterId, logger, {
      onConfirmed: (position, checkpointIndex) => state.confirm(position.index, checkpointIndex),
      onRetry: error => {
        errors.record(error);
        // Only another failback saves those writes, so the promotion would wait forever.
        if (error.code === 'FAILBACK_UNSAVED_WRITES') this.#failed.abort(error);
      },
      onError: error => errors.record(error),
      onWaiting,
      fence,
    });
  }

  static async open(
    options: OfflineOptions,
    openOffline: OpenOfflineSource,
  ): Promise<OfflinePipeline> {
    const { dataDir } = options.config;
    const silentMs = await dataDir.lastContact.sinceMs();
    const msSinceCaughtUp = await dataDir.lastCaughtUp.sinceMs();
    const rate = await dataDir.lastCaughtUp.rate();
    // A new log stores the source's ID only with its first write, which closing forces. The old
    // source is not watched without that ID, and --lease-grace may keep this pipeline open for long.
    if ((await dataDir.clusterId()) === undefined) await (await openOffline(options)).close();
    const source = await openOffline(options);
    return new OfflinePipeline(options, source, silentMs, msSinceCaughtUp, rate);
  }

  get storage(): LocalState {
    return this.#source.local;
  }

  /** Aborted with the error that stopped the writer or the apply loop. */
  get failed(): AbortSignal {
    return this.#failed.signal;
  }

  get silentMs(): number | undefined {
    return this.#lastContactMs === undefined ? undefined : performance.now() - this.#lastContactMs;
  }

  get msSinceCaughtUp(): number | undefined {
    return this.#caughtUpMs === undefined ? undefined : performance.now() - this.#caughtUpMs;
  }

  get isSnapshotComing(): boolean {
    return false;
  }

  get received(): number {
    return this.#source.received;
  }

  get isContradicted(): boolean {
    return this.#source.isContradicted === true;
  }

  get committed(): number {
    return this.#source.committed;
  }

  get sourceCommitted(): number {
    return this.#source.sourceCommitted;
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
    this.#source.onCheckpoint(checkpoint);
    const install = new SnapshotInstall({
      pending: snapshots,
      state,
      writer,
      permit: candidate => permitComparison(this.#options, candidate, this.#abort.signal),
      logger,
      signal: this.#abort.signal,
      onInstalled: () => undefined,
    });
    const apply = new ApplyLoop({
      install,
      // A destination at index 0 has received nothing yet. Never fill it from the local log: the
      // log may be incomplete, and the destination's keys that it lacks would be deleted.
      sourceIndex: () => (checkpoint.index > 0 ? this.committed : undefined),
      entries: this.#source.entries,
      state,
      writer,
      filter: destination.filter,
      onApplied: () => undefined,
    });
    this.#writing = this.#abortOnFailure(writer.run());
    // The operator has chosen the standby's data, and the local log continues that snapshot.
    if (await install.isOfAnotherHistory()) return;
    if (this.committed < checkpoint.index) {
      await this.#catchUpWithDestination(apply, checkpoint);
      return;
    }
    this.#apply = apply;
    apply.committed(this.committed);
    this.#applying = this.#abortOnFailure(apply.run(checkpoint));
  }

  /**
   * Handles a destination that is ahead of the local data. Either a killed process had not saved
   * everything that it sent, or another instance has written since. Nothing is sent, but the local
   * state is brought as far forward as the local log allows.
   */
  async #catchUpWithDestination(apply: ApplyLoop, checkpoint: Checkpoint): Promise<void> {
    this.#options.logger.warn(
      { checkpoint: checkpoint.index, committed: this.committed },
      'the standby is ahead of the local data: there is nothing to send',
    );
    if (this.storage.snapshots.find() === undefined) {
      await apply.replayTo(this.committed, checkpoint);
    }
  }

  async readIndex(): Promise<number | undefined> {
    return (await this.#options.isSourceReachable?.()) === true ? this.committed : undefined;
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

  async retire(end: ReplicationEnd, signal: AbortSignal): Promise<RetireResult> {
    return await this.#source.retire(end, signal);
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
    await this.#source.close();
  }

  async #abortOnFailure(work: Promise<void>): Promise<void> {
    try {
      await work;
    } catch (error) {
      if (!this.#abort.signal.aborted) this.#failed.abort(toSyncerError(error));
    }
  }
}
