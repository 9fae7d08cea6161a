import { ErrorLog } from '../base/errors/error-log.ts';
import { SyncerError, toSyncerError } from '../base/errors/errors.ts';
import type { Logger } from '../base/logger.ts';
import { Metrics } from '../base/metrics.ts';
import { utf8ToByteString } from '../base/model/bytes.ts';
import { isSeatless, kindOf } from '../cli/sources.ts';
import { openDestinationClient } from '../config/destination-client.ts';
import type { Config } from '../config/options.ts';
import { httpOptionsOf } from '../server/admin-client.ts';
import { healthRoutes } from '../server/http/health-routes.ts';
import { logLevelRoutes } from '../server/http/log-level-routes.ts';
import { pageRoutes } from '../server/http/page-routes.ts';
import { HttpServer } from '../server/http/server.ts';
import { promotionRoutes } from '../server/promotion/routes.ts';
import type { PromotionRequest } from '../server/promotion/types.ts';
import { CertificateWatch } from '../server/status/certificate-watch.ts';
import { exportMetrics } from '../server/status/export-metrics.ts';
import type { Phase } from '../server/status/phase.ts';
import { Recorder } from '../server/status/recorder.ts';
import type { Status } from '../server/status/status.ts';
import { VerdictWatch } from '../server/status/verdict.ts';
import { SeatLead } from '../sources/raft/ha/active-term.ts';
import type { LogFeed } from '../sources/raft/ha/log-feed.ts';
import { feedRoutes } from '../sources/raft/ha/log-feed.ts';
import { Standby } from '../sources/raft/ha/passive-follower.ts';
import { SeatLoop, type SeatParts } from '../sources/raft/learner-loop.ts';
import { RaftSource } from '../sources/raft/raft-source.ts';
import { meetLeader } from '../sources/raft/source-access.ts';
import { emptyDataDir } from '../storage/data-dir/former-state.ts';
import { readDivergence } from '../storage/data-dir/one-history.ts';
import { closeStorage, openStorage, type Storage } from '../storage/data-dir/storage.ts';
import type { State } from '../storage/state/state.ts';
import { repairRoute } from './check/repair-route.ts';
import { ScheduledCheck } from './check/scheduled-check.ts';
import { type FollowedSource, followSource, type SourceLead } from './follow-source.ts';
import { LeaseHold } from './guards/lease-hold.ts';
import { lookAtCheckpoint } from './guards/read-checkpoint.ts';
import { refuseReversed } from './guards/refuse-reversed.ts';
import { standBackRoute } from './ha/challenge.ts';
import { Contender, type ContenderOptions, type Lead } from './ha/contender.ts';
import { SourceStandby } from './ha/source-follower.ts';
import { Pipeline } from './pipeline/pipeline.ts';
import { CutOverQueue } from './promote/promotion-queue.ts';
import { findClusterId } from './source/find-cluster-id.ts';
import { KeptSource } from './source/kept-source.ts';
import type {
  KindOfSource,
  OpenSourceOptions,
  SeatlessKind,
  SourceContext,
} from './source/source.ts';
import { SourceFailures } from './source-failures.ts';
import { statusOf } from './status.ts';
import { checkpointKey } from './writer/checkpoint.ts';

/*
 * Room `syncer`: puts together the parts of `run`. Read this file, then source-kinds.ts and follow-source.ts. It decides
 * nothing that a room below could.
 */

/** Shortest deadline for the calls that keep leadership. */
const LEAST_DEADLINE_MS = 500;
/** The interval at which a source without a seat is asked for its position, or reports it by itself. */
const HEARD_EACH_MS = 5_000;

/** The replica options that are common to all kinds of sources. */
type SharedByReplicas = Omit<
  ContenderOptions<unknown>,
  'heardEachMs' | 'close' | 'meetSource' | 'standBy'
>;

/** With --ha: the period during which this replica writes. */
interface Term extends Pick<Lead<unknown>, 'leadership' | 'signal'> {
  readonly caughtUp?: () => void;
}

/**
 * --mode=mirror: follows the source and writes to the destination through its API, until it is told to stop or meets an error
 * that a retry cannot fix. Owns what outlives a source that is followed: the data directory's lock, the HTTP port, metrics and
 * the last errors.
 */
export class MirrorMode {
  readonly #config: Config;
  readonly #environment: NodeJS.ProcessEnv;
  readonly #logger: Logger;
  readonly #metrics = new Metrics();
  readonly #errors: ErrorLog;
  readonly #http: HttpServer;
  readonly #recorder: Recorder;
  readonly #verdicts = new VerdictWatch();
  readonly #certificates: CertificateWatch;
  readonly #cutOvers: CutOverQueue;
  readonly #snapshotOut: string | undefined;
  readonly #abort = new AbortController();
  readonly #startedMs = performance.now();
  #phase: Phase = 'starting';
  #pipeline: Pipeline | undefined;
  /** The feed that standbys follow, while this replica writes. */
  #feed: LogFeed | undefined;
  /** With --ha: the state of this instance while it is passive. */
  #passiveState: State | undefined;
  /** undefined without --check-interval. */
  #checks: ScheduledCheck | undefined;
  /** undefined without --ha. */
  #replica: Pick<Contender<unknown>, 'status' | 'isWarm' | 'isDeaf' | 'standBack'> | undefined;

  /** @param snapshotOut where a snapshot that the leader sends is kept as a backup; undefined = nowhere */
  constructor(
    config: Config,
    environment: NodeJS.ProcessEnv,
    logger: Logger,
    snapshotOut?: string,
  ) {
    this.#snapshotOut = snapshotOut;
    this.#config = config;
    this.#environment = environment;
    this.#logger = logger;
    this.#errors = new ErrorLog(logger, this.#metrics);
    exportMetrics(
      this.#metrics,
      () => this.status(),
      () => this.#pipeline,
    );
    this.#recorder = new Recorder(
      () => this.status(),
      () => this.#pipeline,
      logger,
    );
    this.#certificates = new CertificateWatch({
      config,
      members: () => this.status().source.peers.map(({ url }) => url),
      metrics: this.#metrics,
      logger,
    });
    this.#cutOvers = new CutOverQueue({
      config,
      environment,
      logger,
      errors: this.#errors,
      openLeftOver: kindOf(config).openLeftOver,
      isAnswering: kindOf(config).isAnswering,
      pipeline: () => this.#pipeline,
      ha: () => this.#replica?.status,
    });
    this.#http = new HttpServer(httpOptionsOf(config), logger, error => this.#errors.note(error));
    this.#http.add(...promotionRoutes(this.#cutOvers));
    this.#http.add(
      this.#recorder.route,
      ...logLevelRoutes(logger),
      ...pageRoutes(),
      ...healthRoutes(this.#metrics, {
        status: () => this.status(),
        ready: () =>
          this.#replica?.isWarm === true ||
          (this.phase === 'replicating' && this.#pipeline?.isBlocked === false),
        reason: () => this.status().verdict?.text ?? this.phase,
      }),
      repairRoute(() => this.#pipeline),
    );
    if (config.ha) {
      this.#http.add(...feedRoutes(() => this.#feed));
      this.#http.add(standBackRoute(() => this.#standBack()));
    }
  }

  get phase(): Phase {
    if (this.#cutOvers.phase !== undefined) return this.#cutOvers.phase;
    return this.#phase === 'seating' ? (this.#pipeline?.phase ?? this.#phase) : this.#phase;
  }

  /** Runs until `stop` or a failure. Rejects with the SyncerError that ended it. */
  async run(): Promise<void> {
    try {
      await this.#http.listen();
      this.#recorder.start();
      this.#certificates.start();
      await this.#withDataDir(() => this.#inEachHistory());
    } catch (error) {
      if (this.#abort.signal.aborted && error === this.#abort.signal.reason) return;
      throw this.#errors.note(toSyncerError(error));
    } finally {
      this.#phase = 'stopped';
      this.#recorder.stop();
      this.#certificates.stop();
      await this.#http.close();
      this.#metrics.close();
    }
  }

  /** Ends after what is under way is confirmed, or some seconds later. */
  stop(): void {
    this.#pipeline?.stop();
    this.#abort.abort();
  }

  /** Has the destination promoted, as soon as there is a seat, or after a while without one. Before `run`. */
  promoteAtStart(request: PromotionRequest): void {
    this.#cutOvers.beginAtStart(request);
  }

  status(): Status {
    const uptimeSeconds = Math.floor((performance.now() - this.#startedMs) / 1000);
    const pipeline = this.#pipeline;
    const { throughput } = this.#recorder;
    const check = this.#checks?.last;
    const standbys = this.#feed === undefined ? {} : { standbys: this.#feed.standbys };
    const ha = this.#replica === undefined ? {} : { ha: { ...this.#replica.status, ...standbys } };
    const promotion = this.#cutOvers.status;
    const status = {
      ...statusOf(this.phase, uptimeSeconds, this.#errors.recent, pipeline, throughput),
      ...ha,
      ...(check === undefined ? {} : { check }),
      ...(promotion === undefined ? {} : { promotion }),
      // After a promotion, new writes at the source do not count as lag.
      ...(this.#cutOvers.isOpen ? { lag: { entries: 0, bytes: 0, seconds: 0 } } : {}),
    };
    return { verdict: this.#verdicts.verdictOf(status, Date.now()), ...status };
  }

  /**
   * Handles a standby that reaches the source and wants to write. Refuses during a promotion, which the replica that
   * began it has to finish.
   */
  #standBack(): boolean {
    if (this.#cutOvers.phase !== undefined) return false;
    const source = this.#pipeline?.source;
    return this.#replica?.standBack(source?.silentMs, source?.heartbeatMs) === true;
  }

  async #withDataDir(work: () => Promise<void>): Promise<void> {
    const lock = await this.#config.dataDir.lock();
    try {
      await work();
    } finally {
      await lock.release();
    }
  }

  /** Replicates, and starts over with an empty data directory whenever a resync has declared a new history of the source. */
  async #inEachHistory(): Promise<void> {
    const { ha, dataDir } = this.#config;
    const kind = kindOf(this.#config);
    if ((await kind.canGoOn?.(this.#config)) === false) await this.#emptyUnfitData();
    const sourceFailures = new SourceFailures({
      ...this.#openOptions,
      signal: this.#abort.signal,
      isPromotionRequested: () => this.#cutOvers.awaitsSeat,
      onWaiting: () => {
        this.#phase = 'stopped';
        this.#pipeline = undefined;
        // It takes no part in the election now, so it must not refuse a promotion as a passive instance.
        this.#replica = undefined;
      },
    });
    for (;;) {
      try {
        if (ha) await this.#asReplicaWithData(kind);
        else if (isSeatless(kind)) await this.#followSource(kind);
        else await this.#replicateBySeats(undefined);
        return;
      } catch (error) {
        const failure = toSyncerError(error);
        if (this.#cutOvers.mayBeginAnew && (await sourceFailures.handle(failure))) continue;
        const isFormer = failure.code === 'HISTORY_SUPERSEDED' && !this.#abort.signal.aborted;
        if (!isFormer || !this.#cutOvers.mayBeginAnew) throw error;
        this.#errors.report(failure);
        this.#pipeline = undefined;
        this.#feed = undefined;
        await emptyDataDir(dataDir);
        this.#logger.warn('emptied the data directory, to begin anew');
      }
    }
  }

  /**
   * Empties a data directory of another kind of source, or of other keys. Errors: DATA_DIR for a promotion, which needs
   * the data.
   */
  async #emptyUnfitData(): Promise<void> {
    const { dataDir, source } = this.#config;
    const text = `${dataDir} is of another --source or --prefix than --source=${source} with these prefixes`;
    if (!this.#cutOvers.mayBeginAnew) {
      throw new SyncerError('DATA_DIR', `${text}: give those that \`run\` had`);
    }
    await emptyDataDir(dataDir);
    this.#logger.warn(`${text}: begins anew, and compares the destination`);
  }

  /** Runs #asReplica, and explains the failure of a promotion that finds an empty data directory. */
  async #asReplicaWithData(kind: KindOfSource): Promise<void> {
    try {
      await this.#asReplica(kind);
    } catch (error) {
      if (this.#abort.signal.aborted) throw error;
      const clusterId = await this.#config.dataDir.clusterId();
      throw clusterId === undefined ? this.#cutOvers.explainEmptyDataDir(error) : error;
    }
  }

  /** Runs as one of several replicas, and writes while it leads. */
  async #asReplica(kind: KindOfSource): Promise<void> {
    const config = this.#config;
    const clusterId = await this.#cutOvers.limitSeatSearch(this.#abort.signal, signal =>
      findClusterId(kind.meet, config, this.#environment, this.#logger, {
        signal,
        onRetry: error => this.#errors.note(error),
      }),
    );
    await lookAtCheckpoint(config, this.#environment, this.#logger, clusterId);
    // Before the replicas' keys are written at the destination.
    if (!this.#cutOvers.awaitsSeat) {
      await refuseReversed(config, this.#environment, this.#logger);
    }
    const deadlineMs = Math.max(LEAST_DEADLINE_MS, (config.haLeaseTtl * 1_000) / 3);
    const client = await openDestinationClient(config, this.#environment, this.#logger, {
      deadlineMs,
      onTlsTrouble: error => this.#errors.note(error),
    });
    const shared = {
      config,
      clusterId,
      replicaId: await config.dataDir.replicaId(),
      client,
      logger: this.#logger,
      errors: this.#errors,
      signal: this.#abort.signal,
      finishesPromotion: () => this.#cutOvers.finishesPromotion,
      isPromoting: () => this.#cutOvers.awaitsSeat,
      whileHalted: async (signal: AbortSignal) => {
        const state = this.#passiveState?.confirmedReader;
        if (state)
          await new LeaseHold({ ...this.#openOptions, clusterId }, state).keepUntil(signal);
      },
    };
    try {
      await (isSeatless(kind) ? this.#shareSource(kind, shared) : this.#shareSeat(shared));
    } finally {
      client.close();
    }
  }

  /** Each replica follows the source for itself. */
  async #shareSource(kind: SeatlessKind, shared: SharedByReplicas): Promise<void> {
    const { config, clusterId, client, logger, errors } = shared;
    const key = checkpointKey(utf8ToByteString(config.checkpointPrefix), clusterId);
    let standby: SourceStandby | undefined;
    const replica = new Contender<KeptSource>({
      ...shared,
      heardEachMs: HEARD_EACH_MS,
      close: source => source.close(),
      meetSource: async () => {
        if (standby?.hearsSource !== true) {
          throw new SyncerError('SOURCE_UNREACHABLE', 'the source says nothing here');
        }
      },
      standBy: async () => {
        await this.#beginToStandBy();
        const source = await KeptSource.open(this.#openOptions, kind, clusterId);
        this.#passiveState = source.kept.state;
        standby = new SourceStandby({ source, client, checkpointKey: key, logger, errors });
        return standby;
      },
    });
    this.#replica = replica;
    await replica.run(async lead => {
      try {
        await this.#followSource(kind, { ...lead, clusterId });
      } finally {
        this.#endTerm();
      }
    });
  }

  /** The replica that writes has the seat, and the others follow that replica. */
  async #shareSeat(shared: SharedByReplicas): Promise<void> {
    const { config, clusterId, logger, errors } = shared;
    const replica = new Contender<Storage>({
      ...shared,
      heardEachMs: config.sourceElectionTimeout * 1_000,
      close: closeStorage,
      meetSource: () => meetLeader(config, this.#environment, logger),
      standBy: async () => {
        await this.#beginToStandBy();
        const storage = await this.#openStorage(clusterId);
        this.#passiveState = storage.state;
        return new Standby({ config, storage, logger, errors });
      },
    });
    this.#replica = replica;
    await replica.run(async lead => {
      const seatLead = new SeatLead({ ...shared, ...lead, replica });
      try {
        await this.#replicateBySeats(seatLead);
      } finally {
        await seatLead.close();
        this.#endTerm();
      }
    });
  }

  /** A replica that would refuse to write says so now, and not when the writer is gone. */
  async #beginToStandBy(): Promise<void> {
    this.#phase = 'standby';
    const diverged = await readDivergence(this.#config.dataDir);
    if (diverged !== undefined) this.#errors.report(diverged);
  }

  #endTerm(): void {
    this.#pipeline = undefined;
    this.#feed = undefined;
    this.#cutOvers.onDeposed();
  }

  get #openOptions(): OpenSourceOptions {
    return {
      config: this.#config,
      environment: this.#environment,
      logger: this.#logger,
      errors: this.#errors,
      metrics: this.#metrics,
    };
  }

  /** @param lead undefined without --ha */
  async #followSource(kind: SeatlessKind, lead?: SourceLead): Promise<void> {
    this.#phase = 'seating';
    await followSource({
      ...this.#openOptions,
      kind,
      lead,
      promotions: this.#cutOvers,
      signal: this.#abort.signal,
      replicate: (source, signal) => this.#replicate(source, lead, signal),
    });
  }

  async #replicateBySeats(lead: SeatLead | undefined): Promise<void> {
    this.#phase = 'seating';
    const seats = new SeatLoop({
      config: this.#config,
      environment: this.#environment,
      logger: this.#logger,
      errors: this.#errors,
      promotions: this.#cutOvers,
      lead,
      signal: this.#abort.signal,
      openStorage: clusterId => this.#openStorage(clusterId),
      replicate: (seat, signal) => this.#replicateOnSeat(seat, lead, signal),
    });
    await seats.run();
  }

  #openStorage(clusterId: bigint): Promise<Storage> {
    const { dataDir, logMaxSize } = this.#config;
    return openStorage(dataDir, clusterId, logMaxSize, seconds =>
      this.#metrics.observe('etcd_syncer_log_fsync_seconds', seconds),
    );
  }

  async #replicateOnSeat(
    parts: SeatParts,
    lead: SeatLead | undefined,
    signal: AbortSignal,
  ): Promise<void> {
    const openSource = (context: SourceContext): RaftSource => {
      const isDeaf = (silentMs: number | undefined) => this.#replica?.isDeaf(silentMs) === true;
      const seat = { ...this.#openOptions, ...parts, snapshotOut: this.#snapshotOut, isDeaf };
      const source = new RaftSource(seat, context);
      this.#feed = source.feed;
      return source;
    };
    await this.#replicate({ ...parts, openSource }, lead, signal);
    if (!this.#cutOvers.isOpen) await lead?.handOver(parts.seat, parts.storage);
  }

  /** Replicates from a source, and compares both sides from time to time. */
  async #replicate(
    source: FollowedSource,
    lead: Term | undefined,
    signal: AbortSignal,
  ): Promise<void> {
    const pipeline: Pipeline = new Pipeline({
      ...source,
      config: this.#config,
      logger: this.#logger,
      metrics: this.#metrics,
      errors: this.#errors,
      fence: lead === undefined ? undefined : () => lead.leadership.fence,
      onCaughtUp: () => lead?.caughtUp?.(),
      onWriting: () => this.#cutOvers.onWriting(pipeline),
    });
    this.#pipeline = pipeline;
    const abandon = (): void => pipeline.abandon(toSyncerError(lead?.signal.reason));
    lead?.signal.addEventListener('abort', abandon);
    const checks = await ScheduledCheck.start({
      config: this.#config,
      environment: this.#environment,
      isReplicating: () => pipeline.phase === 'replicating',
      confirmedIndex: () => pipeline.confirmed,
      lagSeconds: () => this.status().lag.seconds,
      metrics: this.#metrics,
      errors: this.#errors,
      logger: this.#logger,
    });
    this.#checks = checks;
    try {
      await pipeline.run(signal);
      // Clients may write to the destination from now on, which must not count as differences.
      await checks?.stop();
      const { storage, client } = source;
      if (this.#cutOvers.isOpen)
        await this.#cutOvers.settle(storage.state, client, this.#abort.signal);
    } finally {
      lead?.signal.removeEventListener('abort', abandon);
      await this.#cutOvers.idle();
      await checks?.stop();
    }
  }
}
