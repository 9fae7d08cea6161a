import { SyncerError, toSyncerError } from '../base/errors/errors.ts';
import type { PathProbe } from '../base/net/black-hole.ts';
import { openDestinationClient } from '../config/destination-client.ts';
import { OldSourceMonitor } from '../old-source/monitor.ts';
import { findClusterId } from '../server/find-cluster-id.ts';
import type { Route } from '../server/http/routes.ts';
import type { Mode, ModeContext } from '../server/mode.ts';
import type { PromotionRequest } from '../server/promotion/types.ts';
import type { ClusterIds } from '../server/same-clusters.ts';
import type { ModeStatus } from '../server/status/build-status.ts';
import { NO_TRAFFIC, type Traffic } from '../server/status/history.ts';
import type { Phase } from '../server/status/phase.ts';
import { readDivergence } from '../storage/data-dir/divergence.ts';
import { emptyDataDir } from '../storage/data-dir/former-state.ts';
import { repairRoute } from './check/repair-route.ts';
import type { ScheduledCheck } from './check/scheduled-check.ts';
import { discardFormerDirection } from './failback/former-direction.ts';
import { oldSourceOfMirror } from './find-old-source.ts';
import { LeaseHold } from './guards/lease-hold.ts';
import { readCheckpointEarly } from './guards/read-checkpoint.ts';
import { refuseReversed } from './guards/refuse-reversed.ts';
import { answerRollCalls } from './guards/roll-call.ts';
import { Contender } from './ha/contender.ts';
import { heldAuthRoutes } from './ha/held-auth-routes.ts';
import { type StepDownAnswer, stepDownRoute } from './ha/step-down-requester.ts';
import type { Pipeline } from './pipeline/pipeline.ts';
import { Promoter } from './promote/promoter.ts';
import { Replication } from './replicate.ts';
import type { ActivePeriod, HaElection, SourceDriver } from './source/driver.ts';
import type { DriverOptions, Source } from './source/source.ts';
import { SourceFailures } from './source-failures.ts';
import { exportCounters, pipelineStatus, trafficOf } from './status.ts';

/*
 * Mirror mode writes the source's changes into any etcd cluster, through its client API. Read this
 * file, then replicate.ts and source/source.ts. Nothing in this folder imports a particular source.
 *
 * Under --ha, a passive instance follows the active one to keep its own data current. "Follower"
 * means such an instance here, never a raft follower.
 */

/** Minimum deadline for the requests that maintain the leadership. */
const MIN_DEADLINE_MS = 500;

/**
 * --mode=mirror. Decides when this process replicates: under --ha only while it is the active
 * instance, and from scratch after an operator has run `resync`. The work itself is done by a
 * Pipeline, which moves entries from an open source to the destination.
 */
export class MirrorMode implements Mode {
  readonly routes: readonly Route[];
  readonly #context: ModeContext;
  readonly #source: Source;
  readonly #driver: SourceDriver;
  readonly #promoter: Promoter;
  readonly #oldSource: OldSourceMonitor;
  /**
   * The phase to report. Two released names mislead: `standby` means a passive instance, and
   * `seating` means connecting to the source. While this is `seating`, the phase of the pipeline is
   * reported as soon as there is one.
   */
  #phase: Phase = 'starting';
  #pipeline: Pipeline | undefined;
  /** Undefined without --check-interval. */
  #checks: ScheduledCheck | undefined;
  /** Undefined without --ha. */
  #contender: Contender<unknown> | undefined;

  constructor(context: ModeContext, source: Source, options: DriverOptions = {}) {
    this.#context = context;
    this.#source = source;
    this.#driver = source.createDriver(context, options);
    this.#promoter = new Promoter(context, {
      source,
      pipeline: () => this.#pipeline,
      ha: () => this.#contender?.status,
    });
    this.#oldSource = new OldSourceMonitor(
      context.logger,
      oldSourceOfMirror(context, source.isAnswering, () => this.#contender?.status),
    );
    const haRoutes = [
      ...this.#driver.routes,
      ...heldAuthRoutes(context.config.dataDir),
      stepDownRoute(() => this.#stepDown()),
    ];
    this.routes = [repairRoute(() => this.#pipeline), ...(context.config.ha ? haRoutes : [])];
  }

  get isReady(): boolean {
    // A passive instance is ready if a takeover could continue from its data.
    if (this.#contender?.isWarm === true) return true;
    const phase = this.#context.promotions.current?.phase ?? this.#currentPhase;
    return phase === 'replicating' && this.#pipeline?.isBlocked === false;
  }

  get traffic(): Traffic {
    return this.#pipeline === undefined ? NO_TRAFFIC : trafficOf(this.#pipeline);
  }

  get haClusters(): ClusterIds | undefined {
    return this.#contender?.clusters;
  }

  async pathProbes(): Promise<readonly PathProbe[]> {
    return (await this.#source.pathProbes?.(this.#context)) ?? [];
  }

  status(): ModeStatus {
    const check = this.#checks?.last;
    // `standbys` is the released name for the number of passive instances.
    const standbys = this.#pipeline && this.#driver.followers;
    const ha = this.#contender?.status;
    return {
      phase: this.#currentPhase,
      ...(this.#pipeline && pipelineStatus(this.#pipeline)),
      ...(ha && { ha: standbys === undefined ? ha : { ...ha, standbys } }),
      ...(check && { check }),
      old_source: this.#oldSource.status,
      // Once a promotion has opened the destination to clients, writes at the source are not lag.
      ...(this.#promoter.isOpen && { lag: { entries: 0, bytes: 0, seconds: 0 } }),
    };
  }

  collectMetrics(): void {
    if (this.#pipeline !== undefined) exportCounters(this.#context.metrics, this.#pipeline);
  }

  startPromotion(request: PromotionRequest): void {
    this.#promoter.start(request);
  }

  /**
   * Called by the `promote` command before `run`. Promotes as soon as the source is open, or
   * without the source after a timeout.
   */
  promoteAtStart(request: PromotionRequest): void {
    this.#promoter.beginAtStart(request);
  }

  /**
   * Replicates until stopped. Starts over with an empty data directory after `resync`, with which
   * an operator accepts a source whose past has changed, as after a restore from a backup.
   */
  async run(): Promise<void> {
    const { config, errors, logger, signal } = this.#context;
    const promoter = this.#promoter;
    if (promoter.mayDiscardData) await discardFormerDirection(this.#context);
    if ((await this.#source.canResume?.(config)) === false) await this.#discardIncompatibleData();
    const sourceFailures = new SourceFailures(this.#context, {
      isPromotionWaiting: () => promoter.isAwaitingSource,
      onWaiting: () => {
        this.#phase = 'stopped';
        this.#pipeline = undefined;
        // The process has left the election, so it must not refuse a promotion on the grounds that
        // it is passive.
        this.#contender = undefined;
      },
    });
    await using _ = promoter.isPromoteCommand ? undefined : this.#oldSource.start();
    for (;;) {
      await using _rollCalls = answerRollCalls(this.#context);
      try {
        await (config.ha ? this.#runAsInstance() : this.#replicate(undefined));
        return;
      } catch (error) {
        const failure = toSyncerError(error);
        if (!promoter.mayDiscardData) throw error;
        if (await sourceFailures.handle(failure)) continue;
        if (failure.code !== 'HISTORY_SUPERSEDED' || signal.aborted) throw error;
        errors.report(failure);
        this.#pipeline = undefined;
        await emptyDataDir(config.dataDir);
        logger.warn('emptied the data directory to start over');
      }
    }
  }

  get #currentPhase(): Phase {
    return this.#phase === 'seating' ? (this.#pipeline?.phase ?? this.#phase) : this.#phase;
  }

  /**
   * Empties a data directory that was written for another kind of source, or other prefixes. The
   * `promote` command needs the data, so it fails instead.
   */
  async #discardIncompatibleData(): Promise<void> {
    const { config, logger } = this.#context;
    const text = `${config.dataDir} was written with another --source or --prefix, and does not match --source=${config.source} with these prefixes`;
    if (!this.#promoter.mayDiscardData) {
      throw new SyncerError('DATA_DIR', `${text}: use the same options as \`run\` did`);
    }
    await emptyDataDir(config.dataDir);
    logger.warn(`${text}: starting over with a full comparison of the destination`);
  }

  async #replicate(period: ActivePeriod<unknown> | undefined): Promise<void> {
    this.#phase = 'seating';
    const replication = new Replication(this.#context, {
      source: this.#source,
      driver: this.#driver,
      promoter: this.#promoter,
      period,
      stopping: this.#context.signal,
      onPipeline: pipeline => {
        this.#pipeline = pipeline;
      },
      onChecks: checks => {
        this.#checks = checks;
      },
    });
    await replication.run();
  }

  /** Runs as one of several instances, and replicates while it is the active one. */
  async #runAsInstance(): Promise<void> {
    const { config, errors, signal } = this.#context;
    const promoter = this.#promoter;
    try {
      const clusterId = await promoter.withConnectTimeout(signal, until =>
        findClusterId(this.#context, this.#source.identify, until),
      );
      await readCheckpointEarly(this.#context, clusterId);
      // Check for a replication loop first, because the election writes keys to the destination.
      if (!promoter.isAwaitingSource) await refuseReversed(this.#context);
      using client = await openDestinationClient(this.#context, {
        deadlineMs: Math.max(MIN_DEADLINE_MS, (config.haLeaseTtl * 1_000) / 3),
        onTlsError: error => errors.record(error),
      });
      await this.#campaign({ clusterId, client });
    } catch (error) {
      if (signal.aborted || (await config.dataDir.clusterId()) !== undefined) throw error;
      promoter.refuseWithoutData(error);
      await this.#runAsInstance();
    }
  }

  async #campaign(election: HaElection): Promise<void> {
    const { config, environment, logger, errors, signal } = this.#context;
    const { clusterId, client } = election;
    const promoter = this.#promoter;
    const passive = this.#driver.passive(election);
    const instance = new Contender({
      ...passive,
      config,
      clusterId,
      instanceId: await config.dataDir.instanceId(),
      client,
      logger,
      errors,
      signal,
      openFollower: async () => {
        this.#phase = 'standby';
        // If this instance would refuse to write, report that now rather than at takeover.
        const diverged = await readDivergence(config.dataDir);
        if (diverged !== undefined) errors.report(diverged);
        return await passive.openFollower();
      },
      // Whether to complete a promotion that another process left unfinished.
      finishesPromotion: () => promoter.finishesPromotion,
      isPromotionWaiting: () => promoter.isAwaitingSource,
      onPassive: () => promoter.onPassive(),
      // While the election is halted, no instance replicates. Renew the destination's leases, so
      // that their keys do not expire.
      whileHalted: async ({ state }, until) => {
        const options = { config, environment, logger, clusterId };
        await new LeaseHold(options, state.confirmedReader).keepUntil(until);
      },
    });
    this.#contender = instance;
    await instance.run(async period => {
      try {
        await this.#replicate({ ...period, clusterId, client, instance });
      } finally {
        this.#pipeline = undefined;
        promoter.onPassive();
      }
    });
  }

  /**
   * Handles a step-down request from a passive instance. It is declined during a promotion, which
   * must finish on the instance that started it.
   */
  #stepDown(): StepDownAnswer {
    const isPromoting = this.#context.promotions.current?.phase !== undefined;
    if (isPromoting || this.#contender === undefined) return { stands_back: false };
    const contact = this.#pipeline?.source.contact;
    return this.#contender.stepDown(contact?.silentMs, contact?.heartbeatMs);
  }
}
