import { isSourceAccessDenied } from '../base/errors/error-codes.ts';
import { toSyncerError } from '../base/errors/errors.ts';
import type { RunContext } from '../config/context.ts';
import { openDestinationClient } from '../config/destination-client.ts';
import type { EtcdClient } from '../etcd/client/etcd-client.ts';
import { findClusterId } from '../server/find-cluster-id.ts';
import { followUnlessDiverged } from '../storage/data-dir/divergence.ts';
import { ScheduledCheck } from './check/scheduled-check.ts';
import { markDiverged } from './guards/mark-diverged.ts';
import { readCheckpointEarly } from './guards/read-checkpoint.ts';
import { refuseReversed } from './guards/refuse-reversed.ts';
import { Pipeline } from './pipeline/pipeline.ts';
import type { Promoter } from './promote/promoter.ts';
import type { MirrorPromotion } from './promote/promotion.ts';
import type { ActivePeriod, OpenedSource, SourceDriver, SourceSession } from './source/driver.ts';
import type { Source } from './source/source.ts';
import { refusePromoted, validateHistory } from './writer/validate-checkpoint.ts';

export interface ReplicationOptions {
  readonly source: Source;
  readonly driver: SourceDriver;
  readonly promoter: Promoter;
  /** This instance's period as the active one. Undefined without --ha. */
  readonly period: ActivePeriod<unknown> | undefined;
  /** Aborted when the process is asked to stop. */
  readonly stopping: AbortSignal;
  readonly onPipeline: (pipeline: Pipeline) => void;
  readonly onChecks: (checks: ScheduledCheck | undefined) => void;
}

/**
 * The start-up path of mirror mode, for every kind of source: identify the source, validate the
 * destination's checkpoint, open the source, and replicate. If a promotion is waiting and the
 * source cannot be reached, it promotes from the data directory instead. It runs until the process
 * stops or, under --ha, is no longer the active instance.
 */
export class Replication {
  readonly #context: RunContext;
  readonly #options: ReplicationOptions;
  readonly #signal: AbortSignal;
  readonly #session: SourceSession;
  #hasWarnedOfPermission = false;
  /** The source of a finished promotion. Watching it needs nothing from the data directory. */
  #oldSourceId: bigint | undefined;

  constructor(context: RunContext, options: ReplicationOptions) {
    const { driver, period, stopping } = options;
    this.#context = context;
    this.#options = options;
    this.#signal = period === undefined ? stopping : AbortSignal.any([stopping, period.signal]);
    this.#session = driver.activate(this.#signal, period);
  }

  async run(): Promise<void> {
    try {
      while (await this.#attempt());
    } finally {
      await this.#session.release();
    }
  }

  /** Returns true if replication should start again. */
  async #attempt(): Promise<boolean> {
    const { promoter } = this.#options;
    const storedId = await this.#storedClusterId();
    if (storedId === undefined) promoter.refuseEmptyDataDir();
    try {
      await this.#follow(storedId ?? (await this.#identify()));
      return false;
    } catch (error) {
      if (this.#signal.aborted) {
        // This attempt is being stopped. A failure that the source could recover from must not
        // become the exit error, so `recover` reports it, and rejects with the signal's reason
        // instead.
        await this.#session.recover?.(toSyncerError(error));
        throw error;
      }
      if (promoter.shouldReconnect(error)) return true;
      // On a first run, the cluster ID may have been stored since the attempt started.
      const clusterId = storedId ?? (await this.#storedClusterId()) ?? this.#oldSourceId;
      if (clusterId === undefined) {
        promoter.refuseWithoutData(error);
        return true;
      }
      const promotion = promoter.beginOffline(error, clusterId);
      if (promotion !== undefined) return !(await this.#promoteOffline(promotion, clusterId));
      if (await this.#session.recover?.(toSyncerError(error))) return true;
      throw error;
    }
  }

  async #storedClusterId(): Promise<bigint | undefined> {
    return this.#options.period?.clusterId ?? (await this.#context.config.dataDir.clusterId());
  }

  async #identify(): Promise<bigint> {
    const { identify } = this.#options.source;
    return await this.#awaitSource(signal => findClusterId(this.#context, identify, signal));
  }

  /**
   * Runs every check that can refuse the start before it opens the source, because opening may add
   * a member to it.
   */
  async #follow(clusterId: bigint): Promise<void> {
    const { config } = this.#context;
    const { promoter, period } = this.#options;
    const checkpoint = await readCheckpointEarly(this.#context, clusterId);
    if (checkpoint !== undefined) {
      if (checkpoint.promoted?.areLeasesSettled) this.#oldSourceId = clusterId;
      refusePromoted(checkpoint);
      validateHistory(checkpoint, { history: (await config.dataDir.history.read()) ?? 0 });
    }
    const follow = async (): Promise<void> => {
      // Refuse to start if another etcd-syncer replicates in the opposite direction. A waiting
      // promotion is about to end this direction anyway, and under --ha the check ran when the
      // instance started.
      if (!promoter.isAwaitingSource && period === undefined) await this.#refuseReversed();
      await this.#session.follow({
        clusterId,
        checkpoint,
        isUrgent: promoter.isAwaitingSource,
        awaitSource: this.#awaitSource,
        refuseReversed: this.#refuseReversed,
        replicate: source => this.#replicate(source),
      });
    };
    await followUnlessDiverged(config.dataDir, follow, reason =>
      markDiverged(this.#context, { clusterId, reason }),
    );
  }

  async #replicate(source: OpenedSource): Promise<'stopped' | 'promoted'> {
    const { errors } = this.#context;
    const { promoter, period } = this.#options;
    using client = await openDestinationClient(this.#context, {
      gate: period?.leadership,
      preopensTxnStream: true,
      onTlsError: error => errors.record(error),
    });
    await this.#awaitSource(signal => this.#runPipeline(source, client, signal));
    return promoter.isOpen ? 'promoted' : 'stopped';
  }

  async #runPipeline(source: OpenedSource, client: EtcdClient, signal: AbortSignal): Promise<void> {
    const { promoter, period, stopping, onPipeline, onChecks } = this.#options;
    const pipeline: Pipeline = new Pipeline(this.#context, {
      source,
      client,
      fence: period && (() => period.leadership.fence),
      refuseReversed: this.#refuseReversed,
      onCaughtUp: () => this.#session.caughtUp?.(),
      onWriting: () => promoter.onWriting(pipeline),
    });
    onPipeline(pipeline);
    const stop = (): void => pipeline.stop();
    const abandon = (): void => pipeline.abandon(toSyncerError(period?.signal.reason));
    if (stopping.aborted) stop();
    stopping.addEventListener('abort', stop);
    period?.signal.addEventListener('abort', abandon);
    const checks = await ScheduledCheck.start(this.#context, {
      isReplicating: () => pipeline.phase === 'replicating',
      confirmedIndex: () => pipeline.confirmed,
      lagSeconds: () => pipeline.lag.lagMs(performance.now()) / 1_000,
    });
    onChecks(checks);
    try {
      await pipeline.run(signal);
      // Clients may write to the destination from now on, and their writes must not be reported as
      // differences.
      await checks?.stop();
      if (promoter.isOpen) await promoter.settle(source.storage.state, client, stopping);
    } finally {
      stopping.removeEventListener('abort', stop);
      period?.signal.removeEventListener('abort', abandon);
      await promoter.idle();
      await checks?.stop();
    }
  }

  /**
   * Promotes from the data directory alone. Returns false if the promotion was refused, or was a
   * dry run.
   */
  async #promoteOffline(promotion: MirrorPromotion, clusterId: bigint): Promise<boolean> {
    const { promoter, period } = this.#options;
    const gate = period?.leadership;
    await this.#session.release();
    const client = await openDestinationClient(this.#context, { gate });
    try {
      const target = {
        clusterId,
        client,
        fence: gate && (() => gate.fence),
        signal: this.#signal,
      };
      if (!(await promoter.runOffline(promotion, target))) return false;
    } finally {
      client.close();
    }
    await promoter.waitForStop(this.#signal);
    return true;
  }

  readonly #awaitSource = <T>(work: (signal: AbortSignal) => Promise<T>): Promise<T> =>
    this.#options.promoter.withConnectTimeout(this.#signal, work);

  readonly #refuseReversed = async (): Promise<void> => {
    const { config, logger } = this.#context;
    const inconclusive = await refuseReversed(this.#context);
    if (inconclusive === undefined || !isSourceAccessDenied(inconclusive.code)) return;
    // A learner receives all keys, whatever its user may read, so it can still detect a loop later.
    // The warning does not apply to other sources.
    if (this.#hasWarnedOfPermission || this.#context.config.source !== 'raft') return;
    this.#hasWarnedOfPermission = true;
    const text = `the source user may not read ${JSON.stringify(config.checkpointPrefix)}: replication in the opposite direction can only be detected after catching up`;
    logger.warn({ code: inconclusive.code }, text);
  };
}
