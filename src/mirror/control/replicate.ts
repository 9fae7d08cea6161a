import { isSourceAccessDenied } from '../../base/errors/error-codes.ts';
import { toSyncerError } from '../../base/errors/errors.ts';
import { promotionOf } from '../../checkpoint/stage.ts';
import type { Checkpoint } from '../../checkpoint/types.ts';
import { destinationCluster } from '../../clusters/cluster.ts';
import type { EtcdClient } from '../../etcd/client/etcd-client.ts';
import type { IdentifySource } from '../../server/find-cluster-id.ts';
import type { ModeContext } from '../../server/mode.ts';
import { followUnlessDiverged } from '../../storage/data-dir/divergence.ts';
import { ScheduledCheck } from '../check/scheduled-check.ts';
import type { DestinationFailoverMonitor } from '../copier/destination-failover.ts';
import { findSourceId } from '../failback/former-source.ts';
import { markDiverged } from '../guards/mark-diverged.ts';
import { confirmPair, readCheckpointEarly } from '../guards/read-checkpoint.ts';
import { refuseReversed } from '../guards/refuse-reversed.ts';
import { refuseOtherService } from './other-service.ts';
import { type Hold, Pipeline } from '../pipeline/pipeline.ts';
import type { Promoter } from '../promote/promoter.ts';
import type { RehearsalTracker } from '../rehearsal/tracker.ts';
import type {
  ActivePeriod,
  AttemptOutcome,
  OpenedSource,
  SourceSession,
} from '../source-api/driver.ts';
import { refusePromoted, validateHistory } from '../writer/validate-checkpoint.ts';

export interface AttemptOptions {
  readonly identify: IdentifySource;
  readonly session: SourceSession;
  readonly promoter: Promoter;
  readonly rehearsal: RehearsalTracker;
  readonly failoverMonitor: DestinationFailoverMonitor;
  /** If given, the attempt only receives from this position on, until `release` is called. */
  readonly heldAt: Checkpoint | undefined;
  /** This instance's period as the active one. Undefined without --ha. */
  readonly period: ActivePeriod<unknown> | undefined;
  /** Undefined if the source has yet to be identified. */
  readonly clusterId: bigint | undefined;
  /** Aborted with the context's signal, or with the period's. */
  readonly signal: AbortSignal;
  /** Called with the source of an earlier promotion. Resuming it needs no local data. */
  readonly onPromotedBefore: (clusterId: bigint) => void;
  readonly onPipeline: (pipeline: Pipeline) => void;
  readonly onChecks: (checks: ScheduledCheck | undefined) => void;
  readonly onWriting: () => void;
}

/**
 * One attempt to replicate, for every kind of source: identify the source, validate the
 * destination's checkpoint, open the source, and run a pipeline. It may outlast a role, so that the
 * source stays open when a rehearsal ends.
 */
export class Attempt {
  /** Resolves after a stop request, a promotion or the start of a rehearsal. */
  readonly ended: Promise<void>;
  hasEnded = false;
  /** Undefined until the source has been identified. */
  sourceId: bigint | undefined;
  /** The held pipeline, once its source has started. */
  receiver: Pipeline | undefined;
  readonly #context: ModeContext;
  readonly #options: AttemptOptions;
  readonly #released = new AbortController();
  readonly #stopped = new AbortController();
  readonly #finished: Promise<void>;
  #hasWarnedOfPermission = false;

  constructor(context: ModeContext, options: AttemptOptions) {
    const orStopped = (signal: AbortSignal) => AbortSignal.any([signal, this.#stopped.signal]);
    this.#context = { ...context, signal: orStopped(context.signal) };
    this.#options = { ...options, signal: orStopped(options.signal) };
    this.ended = this.#run();
    this.#finished = Promise.allSettled([this.ended]).then(() => {
      this.hasEnded = true;
    });
  }

  /** True if it began during a rehearsal, whose backlog it may not have applied yet. */
  get wasHeld(): boolean {
    return this.#options.heldAt !== undefined;
  }

  /** Lets the pipeline acquire the checkpoint. */
  release(): void {
    this.#released.abort();
  }

  /** Ends an attempt whose result no longer matters. */
  async stop(): Promise<void> {
    this.#stopped.abort();
    await this.#finished;
  }

  /** Every check that can refuse the start precedes the source, because opening it may add a member. */
  async #run(): Promise<void> {
    const { config } = this.#context;
    const { identify, session, promoter, period, heldAt } = this.#options;
    const clusterId =
      this.#options.clusterId ??
      (await this.#awaitSource(signal => findSourceId(this.#context, identify, signal)));
    this.sourceId = clusterId;
    const checkpoint = heldAt ?? (await this.#readCheckpoint(clusterId));
    const follow = async (): Promise<void> => {
      // A waiting promotion is about to end this direction anyway, and under --ha the check ran
      // before the election.
      if (promoter.waiting === 'none' && period === undefined) await this.#refuseReversed();
      await session.follow({
        clusterId,
        checkpoint,
        isUrgent: promoter.waiting !== 'none',
        awaitSource: this.#awaitSource,
        refuseReversed: this.#refuseReversed,
        replicate: source => this.#replicate(source, clusterId),
      });
    };
    await followUnlessDiverged(config.dataDir, follow, reason =>
      markDiverged(this.#context, { clusterId, reason }),
    );
  }

  async #readCheckpoint(clusterId: bigint): Promise<Checkpoint | undefined> {
    const checkpoint = await readCheckpointEarly(this.#context, clusterId, async client => {
      await this.#options.failoverMonitor.follow(client, clusterId);
      await refuseOtherService(this.#context, client, clusterId);
    });
    if (checkpoint === undefined) return undefined;
    if (promotionOf(checkpoint) !== undefined) this.#options.onPromotedBefore(clusterId);
    refusePromoted(checkpoint);
    const history = (await this.#context.config.dataDir.history.read()) ?? 0;
    validateHistory(checkpoint, { history });
    return checkpoint;
  }

  async #replicate(source: OpenedSource, sourceId: bigint): Promise<AttemptOutcome> {
    const { errors } = this.#context;
    const { promoter, period } = this.#options;
    using client = await destinationCluster(this.#context).connect({
      gate: period?.leadership,
      onTlsError: error => errors.record(error),
    });
    await this.#awaitSource(signal => this.#runPipeline(source, sourceId, client, signal));
    if (promoter.isOpen) return 'promoted';
    // Only a stop request and the start of a rehearsal end a pipeline otherwise.
    return this.#context.signal.aborted ? 'stopped' : 'rehearsing';
  }

  async #runPipeline(
    source: OpenedSource,
    sourceId: bigint,
    client: EtcdClient,
    signal: AbortSignal,
  ): Promise<void> {
    const { signal: stopping } = this.#context;
    const { session, promoter, period, onPipeline, onChecks, onWriting } = this.#options;
    const { heldAt, rehearsal } = this.#options;
    const hold: Hold | undefined = heldAt && {
      checkpoint: heldAt,
      released: this.#released.signal,
      onReceiving: () => {
        this.receiver = pipeline;
        promoter.onReceiving(pipeline);
      },
    };
    const pipeline: Pipeline = new Pipeline(this.#context, {
      source,
      client,
      fence: period && (() => period.leadership.fence),
      refuseReversed: this.#refuseReversed,
      followDestination: async () => {
        const facts = await this.#options.failoverMonitor.beforeAcquire(client, sourceId);
        await refuseOtherService(this.#context, client, sourceId);
        return facts;
      },
      hold,
      onCaughtUp: () => session.caughtUp?.(),
      onRefused: error => promoter.refuse(error),
      onWriting: () => {
        void confirmPair(this.#context, sourceId, client.clusterId);
        void rehearsal.readLast(client, sourceId, pipeline.endSignal);
        onWriting();
        promoter.onWriting(pipeline);
      },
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

  readonly #awaitSource = <T>(work: (signal: AbortSignal) => Promise<T>): Promise<T> =>
    this.#options.promoter.withConnectTimeout(this.#options.signal, work);

  readonly #refuseReversed = async (): Promise<void> => {
    const { config, logger } = this.#context;
    const { current } = this.#options.rehearsal;
    const inconclusive = await refuseReversed(this.#context, current?.standbyId);
    if (inconclusive === undefined || !isSourceAccessDenied(inconclusive.code)) return;
    // A learner receives all keys, whatever its user may read, so it can still detect a loop later.
    // The warning does not apply to other sources.
    if (this.#hasWarnedOfPermission || this.#context.config.source !== 'raft') return;
    this.#hasWarnedOfPermission = true;
    const text = `the source user may not read ${JSON.stringify(config.checkpointPrefix)}: replication in the opposite direction can only be detected after catching up`;
    logger.warn({ code: inconclusive.code }, text);
  };
}
