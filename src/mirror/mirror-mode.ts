import { SyncerError, toSyncerError } from '../base/errors/errors.ts';
import { openDestinationClient } from '../config/destination-client.ts';
import type { Route } from '../server/http/routes.ts';
import type { Mode, ModeContext } from '../server/mode.ts';
import type { PromotionRequest } from '../server/promotion/types.ts';
import { NO_TRAFFIC, type Traffic } from '../server/status/history.ts';
import type { Phase } from '../server/status/phase.ts';
import type { ModeStatus } from '../server/status/status-of.ts';
import { emptyDataDir } from '../storage/data-dir/former-state.ts';
import { readDivergence } from '../storage/data-dir/one-history.ts';
import { repairRoute } from './check/repair-route.ts';
import type { ScheduledCheck } from './check/scheduled-check.ts';
import { LeaseHold } from './guards/lease-hold.ts';
import { lookAtCheckpoint } from './guards/read-checkpoint.ts';
import { refuseReversed } from './guards/refuse-reversed.ts';
import { standBackRoute } from './ha/challenge.ts';
import { Contender } from './ha/contender.ts';
import type { Pipeline } from './pipeline/pipeline.ts';
import { Promoter } from './promote/promoter.ts';
import { Replication } from './replicate.ts';
import type { Election, SourceDriver, Term } from './source/driver.ts';
import { findClusterId } from './source/find-cluster-id.ts';
import type { DriverOptions, Source } from './source/source.ts';
import { SourceFailures } from './source-failures.ts';
import { exportCounters, pipelineStatus, trafficOf } from './status.ts';

/*
 * Mirror mode writes the source's changes into any etcd cluster, through its client API. Read this file, then replicate.ts
 * and source/source.ts. Nothing in this folder imports a particular source.
 */

/** Shortest deadline for the calls that keep leadership. */
const LEAST_DEADLINE_MS = 500;

/** --mode=mirror. Decides when this process replicates: under --ha only while it is active, and again after a resync. */
export class MirrorMode implements Mode {
  readonly routes: readonly Route[];
  readonly #context: ModeContext;
  readonly #source: Source;
  readonly #driver: SourceDriver;
  readonly #promoter: Promoter;
  /** `seating` lasts until there is a pipeline, whose phase counts from then on. */
  #phase: Phase = 'starting';
  #pipeline: Pipeline | undefined;
  /** undefined without --check-interval. */
  #checks: ScheduledCheck | undefined;
  /** undefined without --ha. */
  #instance: Contender<unknown> | undefined;

  constructor(context: ModeContext, source: Source, options: DriverOptions = {}) {
    this.#context = context;
    this.#source = source;
    this.#driver = source.createDriver(context, options);
    this.#promoter = new Promoter(context, {
      source,
      pipeline: () => this.#pipeline,
      ha: () => this.#instance?.status,
    });
    const ofHa = [...this.#driver.routes, standBackRoute(() => this.#stepDown())];
    this.routes = [repairRoute(() => this.#pipeline), ...(context.config.ha ? ofHa : [])];
  }

  get isReady(): boolean {
    if (this.#instance?.isWarm === true) return true;
    const phase = this.#context.promotions.current?.phase ?? this.#currentPhase;
    return phase === 'replicating' && this.#pipeline?.isBlocked === false;
  }

  get traffic(): Traffic {
    return this.#pipeline === undefined ? NO_TRAFFIC : trafficOf(this.#pipeline);
  }

  status(): ModeStatus {
    const check = this.#checks?.last;
    const standbys = this.#pipeline && this.#driver.followers;
    const ha = this.#instance?.status;
    return {
      phase: this.#currentPhase,
      ...(this.#pipeline && pipelineStatus(this.#pipeline)),
      ...(ha && { ha: standbys === undefined ? ha : { ...ha, standbys } }),
      ...(check && { check }),
      // After a promotion, new writes at the source do not count as lag.
      ...(this.#promoter.isOpen && { lag: { entries: 0, bytes: 0, seconds: 0 } }),
    };
  }

  collectMetrics(): void {
    if (this.#pipeline !== undefined) exportCounters(this.#context.metrics, this.#pipeline);
  }

  startPromotion(request: PromotionRequest): void {
    this.#promoter.start(request);
  }

  /** For the `promote` command, before `run`: promotes as soon as the source is open, or after a timeout without it. */
  promoteAtStart(request: PromotionRequest): void {
    this.#promoter.beginAtStart(request);
  }

  /** Starts over with an empty data directory whenever a resync has declared a new history of the source. */
  async run(): Promise<void> {
    const { config, errors, logger, signal } = this.#context;
    const promoter = this.#promoter;
    if ((await this.#source.canResume?.(config)) === false) await this.#emptyUnfitData();
    const sourceFailures = new SourceFailures(this.#context, {
      isPromotionRequested: () => promoter.awaitsSeat,
      onWaiting: () => {
        this.#phase = 'stopped';
        this.#pipeline = undefined;
        // It takes no part in the election now, so it must not refuse a promotion as a passive instance.
        this.#instance = undefined;
      },
    });
    for (;;) {
      try {
        await (config.ha ? this.#runAsInstance() : this.#replicate(undefined));
        return;
      } catch (error) {
        const failure = toSyncerError(error);
        if (!promoter.mayBeginAnew) throw error;
        if (await sourceFailures.handle(failure)) continue;
        if (failure.code !== 'HISTORY_SUPERSEDED' || signal.aborted) throw error;
        errors.report(failure);
        this.#pipeline = undefined;
        await emptyDataDir(config.dataDir);
        logger.warn('emptied the data directory, to begin anew');
      }
    }
  }

  get #currentPhase(): Phase {
    return this.#phase === 'seating' ? (this.#pipeline?.phase ?? this.#phase) : this.#phase;
  }

  /** Empties a data directory of another kind of source, or of other keys. A promotion needs the data, and fails instead. */
  async #emptyUnfitData(): Promise<void> {
    const { config, logger } = this.#context;
    const text = `${config.dataDir} is of another --source or --prefix than --source=${config.source} with these prefixes`;
    if (!this.#promoter.mayBeginAnew) {
      throw new SyncerError('DATA_DIR', `${text}: give those that \`run\` had`);
    }
    await emptyDataDir(config.dataDir);
    logger.warn(`${text}: begins anew, and compares the destination`);
  }

  async #replicate(term: Term<unknown> | undefined): Promise<void> {
    this.#phase = 'seating';
    const replication = new Replication(this.#context, {
      source: this.#source,
      driver: this.#driver,
      promoter: this.#promoter,
      term,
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

  /** Runs as one of several instances, and replicates during its terms as the active one. */
  async #runAsInstance(): Promise<void> {
    const { config, errors, signal } = this.#context;
    const promoter = this.#promoter;
    try {
      const clusterId = await promoter.limitSeatSearch(signal, until =>
        findClusterId(this.#context, this.#source.identify, until),
      );
      await lookAtCheckpoint(this.#context, clusterId);
      // The election writes keys at the destination, so this comes first.
      if (!promoter.awaitsSeat) await refuseReversed(this.#context);
      using client = await openDestinationClient(this.#context, {
        deadlineMs: Math.max(LEAST_DEADLINE_MS, (config.haLeaseTtl * 1_000) / 3),
        onTlsTrouble: error => errors.note(error),
      });
      await this.#campaign({ clusterId, client });
    } catch (error) {
      const isEmpty = !signal.aborted && (await config.dataDir.clusterId()) === undefined;
      throw isEmpty ? promoter.explainEmptyDataDir(error) : error;
    }
  }

  async #campaign(election: Election): Promise<void> {
    const { config, environment, logger, errors, signal } = this.#context;
    const { clusterId, client } = election;
    const promoter = this.#promoter;
    const passive = this.#driver.passive(election);
    const instance = new Contender({
      ...passive,
      config,
      clusterId,
      replicaId: await config.dataDir.replicaId(),
      client,
      logger,
      errors,
      signal,
      standBy: async () => {
        this.#phase = 'standby';
        // An instance that would refuse to write says so now, and not when the active one is gone.
        const diverged = await readDivergence(config.dataDir);
        if (diverged !== undefined) errors.report(diverged);
        return await passive.standBy();
      },
      finishesPromotion: () => promoter.finishesPromotion,
      isPromoting: () => promoter.awaitsSeat,
      whileHalted: async ({ state }, until) => {
        const options = { config, environment, logger, clusterId };
        await new LeaseHold(options, state.confirmedReader).keepUntil(until);
      },
    });
    this.#instance = instance;
    await instance.run(async lead => {
      try {
        await this.#replicate({ ...lead, clusterId, client, instance });
      } finally {
        this.#pipeline = undefined;
        promoter.onDeposed();
      }
    });
  }

  /** Answers a passive instance that reaches the source and wants to take over. A promotion is finished where it began. */
  #stepDown(): boolean {
    if (this.#context.promotions.current?.phase !== undefined) return false;
    const contact = this.#pipeline?.source.contact;
    return this.#instance?.standBack(contact?.silentMs, contact?.heartbeatMs) === true;
  }
}
