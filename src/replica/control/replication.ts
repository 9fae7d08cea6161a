import { SyncerError, toSyncerError } from '../../base/errors/errors.ts';
import type { Position } from '../../base/model/position.ts';
import { TlsSource } from '../../base/tls/tls.ts';
import { Condition } from '../../base/util/condition.ts';
import { untilAborted } from '../../base/util/pause.ts';
import { standbyFilesOf } from '../../config/load.ts';
import { findClusterId } from '../../mirror/source/find-cluster-id.ts';
import type { ModeContext } from '../../server/mode.ts';
import type { PromotionRequest } from '../../server/promotion/types.ts';
import type { ModeStatus } from '../../server/status/build-status.ts';
import { NO_TRAFFIC, type Traffic } from '../../server/status/history.ts';
import type { Phase } from '../../server/status/phase.ts';
import { acquireLearner } from '../../sources/raft/acquire-learner.ts';
import { openLearnerStorage } from '../../sources/raft/driver.ts';
import type { LearnerMembership } from '../../sources/raft/learner-member.ts';
import { identifyRaftSource, openSource } from '../../sources/raft/source-access.ts';
import { followUnlessDiverged } from '../../storage/data-dir/divergence.ts';
import { closeStorage, runThenClose } from '../../storage/data-dir/storage.ts';
import type { StandbyCluster } from '../cluster/standby-cluster.ts';
import type { Feed } from '../ha/feed.ts';
import { Instance, type InstanceGroup } from '../ha/instance.ts';
import { checkListenUrls } from '../peer/listen-check.ts';
import { Promoter } from '../promote/promoter.ts';
import type { Promotable } from '../promote/promotion.ts';
import { requireNoEndMarker } from '../records/end-markers.ts';
import { type RecordSummary, readRecordSummary } from '../records/leader-record.ts';
import { ReplicaSession } from '../session/session.ts';
import type { Handover, ReplicaSessionOptions } from '../session/session-options.ts';
import { exportCounters, replicaStatus } from '../session/status.ts';
import { findStandby } from './find-standby.ts';
import { formerMembership, verifySourceHistory } from './former-membership.ts';

/**
 * How long to wait for the source before starting an offline session. Its members may just be
 * electing a leader.
 */
const OFFLINE_AFTER_MS = 3_000;
/**
 * Promotions are admitted after this long even if the session has not connected. Connecting waits
 * up to 5 s for an unresponsive member in each cluster.
 */
const CONNECT_TIMEOUT_MS = 15_000;

/** The clients, storage and standby membership that are opened before the first session. */
type Parts = Pick<ReplicaSessionOptions, 'source' | 'standbyTls' | 'storage' | 'cluster'>;
type SessionParts = Parts &
  Pick<ReplicaSessionOptions, 'learner' | 'isOffline' | 'signal' | 'handover' | 'ha'>;

/** The memberships that a switchover has planned, which replace discovery and joining. */
export interface Arrangement {
  readonly learner: LearnerMembership;
  readonly cluster: StandbyCluster;
  /** undefined for the old direction, which only has to finish its promotion, and runs offline. */
  readonly handover?: Handover;
  /** The source, if it is open already. The replication closes it. */
  readonly source?: Parts['source'] | undefined;
}

export interface ReplicationStart {
  readonly arrangement?: Arrangement;
  /**
   * After a switchover: the last source entry that the standby already has. An empty log starts
   * there, so that neither the learner nor the members need a snapshot.
   */
  readonly logStart?: Position | undefined;
}

/**
 * Replicates in one direction: joins the source as a learner, then runs one `ReplicaSession` for
 * each membership of the standby. An offline session runs without the source, from the local log
 * alone, so that a failover is possible while the source is down.
 *
 * `hasEndedReplication` means that a promotion has ended replication, not that a session has finished.
 * STANDBY_REMOVED means that etcd-syncer was removed from the standby, as a promotion does.
 */
export class Replication {
  readonly #arrangement: Arrangement | undefined;
  readonly #logStart: Position | undefined;
  readonly #group: InstanceGroup;
  readonly #sessionOpened = new Condition();
  readonly #context: ModeContext;
  readonly #promoter: Promoter;
  readonly #noteError = (error: SyncerError): void => void this.#context.errors.record(error);
  #phase: Phase = 'starting';
  #session: ReplicaSession | undefined;
  /** undefined while no session is connected. */
  #promotable: Promotable | undefined;
  /** undefined without --ha, and until the standby's membership is known. */
  #instance: Instance | undefined;

  constructor(context: ModeContext, group: InstanceGroup, start: ReplicationStart) {
    this.#context = context;
    this.#group = group;
    this.#arrangement = start.arrangement;
    this.#logStart = start.logStart;
    this.#promoter = new Promoter(context);
  }

  /** The latest session; undefined before the first. */
  get session(): ReplicaSession | undefined {
    return this.#session;
  }

  /** The session, once it has started its connections to the clusters. */
  get connectedSession(): ReplicaSession | undefined {
    return this.#promotable && this.#session;
  }

  /** Waits for the first session. */
  async opened(signal: AbortSignal): Promise<ReplicaSession> {
    while (this.#session === undefined) await this.#sessionOpened.next(signal);
    return this.#session;
  }

  /** See `Instance.feedOf`. */
  feedOf(sourceId: bigint): Feed | undefined {
    return this.#instance?.feedOf(sourceId);
  }

  /** Throws PROMOTE_STANDBY if another instance is active under --ha. */
  requireNoOtherActive(): void {
    this.#instance?.requireNoOtherActive();
  }

  get isReady(): boolean {
    const { phase, destination, ha } = this.status();
    if (ha?.standby?.warm === true) return true;
    const isReplicating = (this.#context.promotions.current?.phase ?? phase) === 'replicating';
    return isReplicating && destination?.blocked === false && this.#session?.isSourceLost === false;
  }

  get traffic(): Traffic {
    return this.#session?.monitor.traffic ?? NO_TRAFFIC;
  }

  status(): ModeStatus {
    const ha = this.#instance && { ha: this.#instance.status };
    if (this.#session !== undefined) return { ...replicaStatus(this.#session), ...ha };
    return { phase: this.#instance?.isActive === false ? 'standby' : this.#phase, ...ha };
  }

  collectMetrics(): void {
    if (this.#session !== undefined) exportCounters(this.#context.metrics, this.#session);
  }

  startPromotion(request: PromotionRequest): void {
    this.requireNoOtherActive();
    this.#promoter.start(request, this.#promotable);
  }

  async run(): Promise<void> {
    const { dataDir, ha } = this.#context.config;
    if (await this.#isAfterPromotion()) return await this.#idle();
    if (this.#arrangement === undefined) await requireNoEndMarker(dataDir);
    try {
      // If the source's history diverges, the standby needs no marker: nothing more is sent to it.
      await followUnlessDiverged(
        dataDir,
        () => this.#replicate(),
        async () => undefined,
      );
    } catch (error) {
      if (toSyncerError(error).code !== 'STANDBY_REMOVED') throw error;
      // Another instance's switchover may have promoted the standby. Its record stops this
      // replication, or has just done so.
      if (ha && this.#context.signal.aborted) return;
      const isSwitchingOver = ha && this.#group.switchoverStep() !== undefined;
      if (!isSwitchingOver && !(await this.#isAfterPromotion())) throw error;
      this.#instance = undefined;
      await this.#idle();
    }
  }

  /** True if --after-promote applies. `findStandby` marks a promotion that this process missed. */
  async #isAfterPromotion(): Promise<boolean> {
    const { afterPromote, dataDir } = this.#context.config;
    if (!afterPromote || this.#arrangement !== undefined) return false;
    return (await dataDir.standbyPromoted.read()) !== undefined;
  }

  /** Stays idle instead of exiting, or a supervisor would keep restarting the process. */
  async #idle(): Promise<void> {
    const { logger, signal } = this.#context;
    this.#phase = 'promoted';
    this.#promoter.onAlreadyPromoted();
    logger.warn(
      'the standby has already been promoted, so there is nothing to replicate; idling until stopped',
    );
    await untilAborted(signal);
  }

  async #replicate(): Promise<void> {
    const { signal } = this.#context;
    const logger = this.#context.logger;
    // The name that /status reports for joining the source as a learner.
    this.#phase = 'seating';
    using source = this.#arrangement?.source ?? (await openSource(this.#context, this.#noteError));
    const standbyTls = await TlsSource.open(
      standbyFilesOf(this.#context.config),
      logger,
      this.#noteError,
    );
    try {
      const arranged = this.#arrangement;
      const clusterId =
        arranged?.learner.clusterId ??
        (await findClusterId(this.#context, identifyRaftSource, signal));
      const { dataDir } = this.#context.config;
      // Part of the raft state that an earlier run stored as the standby's leader, if there was
      // one.
      const summary = await readRecordSummary(dataDir.standby);
      const cluster =
        arranged?.cluster ??
        (await this.#discoverStandby(standbyTls, clusterId, summary?.hasEndedReplication === true));
      const storage = await openLearnerStorage(this.#context, clusterId);
      const parts = { source, standbyTls, storage, cluster };
      const run = async (): Promise<void> => {
        const { log } = storage;
        if (this.#logStart !== undefined && log.lastIndex === 0) await log.reset(this.#logStart);
        const { ha } = this.#context.config;
        const outlivesSwitchover =
          arranged === undefined || arranged.handover?.sourceReady !== undefined;
        if (ha && outlivesSwitchover) await this.#runAsInstance(parts, clusterId);
        else if (arranged !== undefined) await this.#runArranged(parts, arranged);
        else await this.#joinAndRun(parts, summary);
      };
      await runThenClose(run, () => closeStorage(storage), logger);
    } finally {
      standbyTls.close();
    }
  }

  async #runArranged(parts: Parts, { learner, handover }: Arrangement): Promise<void> {
    const { signal } = this.#context;
    await this.#runSessions({ ...parts, learner, handover, isOffline: !handover, signal });
  }

  async #runAsInstance(parts: Parts, sourceId: bigint): Promise<void> {
    this.#instance = new Instance(this.#context, {
      ...parts,
      sourceId,
      group: this.#group,
      promoter: this.#promoter,
      discoverStandby: hasEndedReplication =>
        this.#discoverStandby(
          parts.standbyTls,
          sourceId,
          hasEndedReplication,
          parts.cluster.clusterId,
        ),
      session: () => this.#session,
      runSession: async sessionParts => {
        try {
          await this.#runSession({ ...parts, ...sessionParts });
        } finally {
          if (!this.#context.signal.aborted) this.#session = undefined;
        }
      },
    });
    if (!(await this.#instance.run(parts.cluster, this.#arrangement))) return;
    this.#instance = undefined;
    await this.#idle();
  }

  async #joinAndRun(parts: Parts, summary: RecordSummary | undefined): Promise<void> {
    const { signal } = this.#context;
    const identity = await this.#context.config.dataDir.identity.read();
    const former = identity && summary && formerMembership(identity, summary.members);
    if (former !== undefined && summary?.hasEndedReplication === true) {
      // The rest of the promotion does not need the source, which may be dead.
      await this.#runSessions({ ...parts, learner: former, isOffline: true, signal });
      return;
    }
    const learner = await this.#joinSource(parts, former);
    if (learner === undefined) return;
    const formerId = summary?.learner ?? identity?.memberId;
    await verifySourceHistory(this.#context, { source: parts.source, learner, formerId, signal });
    await this.#runSessions({ ...parts, learner, isOffline: false, signal });
  }

  /**
   * Joins the source as a learner, retrying indefinitely. While the source is unreachable, runs an
   * offline session so that the standby can still be promoted. If it is promoted, returns undefined
   * once the process is told to stop.
   * @param former the former learner; undefined if there was none, or this data directory has
   *   never led the standby
   */
  async #joinSource(
    parts: Parts,
    former: LearnerMembership | undefined,
  ): Promise<LearnerMembership | undefined> {
    const joining = new AbortController();
    const offlineAbort = new AbortController();
    const startedMs = performance.now();
    const isPromoted = (): boolean => this.#session?.hasEndedReplication === true;
    let offlineSession: Promise<void> | undefined;
    const stopOffline = async (): Promise<void> => {
      await this.#context.promotions.idle();
      if (isPromoted()) return;
      offlineAbort.abort();
      await offlineSession;
      this.#session = undefined;
    };
    const onRetry = (error: SyncerError): void => {
      this.#noteError(error);
      if (isPromoted()) joining.abort();
      const hasWaitedForSource = performance.now() - startedMs >= OFFLINE_AFTER_MS;
      if (offlineSession !== undefined || former === undefined || !hasWaitedForSource) return;
      const signal = AbortSignal.any([this.#context.signal, offlineAbort.signal]);
      const running = this.#runSessions({ ...parts, learner: former, isOffline: true, signal });
      offlineSession = running.catch((failure: unknown) => joining.abort(failure));
    };
    // A cluster usually allows only one learner, so join only if the learner can be used.
    const checkReady = async (): Promise<void> => {
      await stopOffline();
      if (isPromoted()) throw new SyncerError('STANDBY_REMOVED', 'the standby has been promoted');
      const { config, logger } = this.#context;
      await checkListenUrls(config.standbyListenPeerUrls, parts.standbyTls, logger);
    };
    try {
      const signal = AbortSignal.any([this.#context.signal, joining.signal]);
      const joinOptions = { signal, onRetry, checkReady };
      const learner = await acquireLearner(this.#context, parts.source, joinOptions);
      await stopOffline();
      if (!isPromoted()) return learner;
    } catch (error) {
      if (!isPromoted()) {
        await stopOffline();
        throw error;
      }
    }
    await offlineSession;
    return undefined;
  }

  /**
   * Runs a session until the signal is aborted or an error occurs, and starts a new one whenever
   * the standby's membership changes.
   */
  async #runSessions(parts: SessionParts): Promise<void> {
    const { signal } = parts;
    let next: StandbyCluster | undefined = parts.cluster;
    let { learner } = parts;
    while (next !== undefined && !signal.aborted) {
      const handover: Handover | undefined = next === parts.cluster ? parts.handover : undefined;
      next = await this.#runSession({ ...parts, learner, cluster: next, handover });
      learner = { ...learner, others: this.#session?.link.members ?? learner.others };
      const names = next?.real.map(({ peerUrls }) => peerUrls.join());
      if (names !== undefined)
        this.#context.logger.info(
          { names },
          "the standby's membership has changed; starting a new session",
        );
    }
  }

  /** Returns the standby's new membership, if a change ended the session. */
  async #runSession(parts: SessionParts): Promise<StandbyCluster | undefined> {
    const { signal } = parts;
    const session = await ReplicaSession.open(this.#context, parts);
    this.#session = session;
    this.#sessionOpened.notify();
    // A promotion that started before the session connected would mistake a live source for a
    // dead one.
    const allowPromotions = (): void => {
      if (signal.aborted || this.#promotable !== undefined) return;
      this.#promotable = session.promotable;
      // A switchover finishes its own promotion.
      if (this.#arrangement === undefined || this.#arrangement.handover !== undefined)
        this.#promoter.onSession(session.promotable);
    };
    const timer = setTimeout(allowPromotions, session.hasEndedReplication ? 0 : CONNECT_TIMEOUT_MS);
    try {
      await session.run(allowPromotions);
    } finally {
      clearTimeout(timer);
      this.#promotable = undefined;
      // A deposed instance cannot complete its promotion, and must not wait for it to time out.
      if (parts.ha !== undefined && !this.#promoter.isWaiting)
        this.#context.promotions.current?.cancel();
      await this.#context.promotions.idle();
    }
    return session.nextCluster;
  }

  #discoverStandby(
    tls: TlsSource,
    sourceId: bigint,
    hasEndedReplication: boolean,
    seenId?: bigint,
  ): Promise<StandbyCluster> {
    const { signal } = this.#context;
    return findStandby(this.#context, { tls, sourceId, hasEndedReplication, seenId, signal });
  }
}
