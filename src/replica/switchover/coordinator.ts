import { mkdir } from 'node:fs/promises';
import { dirname } from 'node:path';
import { errorText, SyncerError, toSyncerError } from '../../base/errors/errors.ts';
import type { Position } from '../../base/model/position.ts';
import { TlsSource } from '../../base/tls/tls.ts';
import { pause, repeat } from '../../base/util/pause.ts';
import { SerialQueue } from '../../base/util/serial-queue.ts';
import type { RunContext } from '../../config/context.ts';
import { peerFilesOf } from '../../config/load.ts';
import type { Config } from '../../config/options.ts';
import { switchoverAdvertiseUrls } from '../../config/own-urls.ts';
import type { ModeContext } from '../../server/mode.ts';
import type { SwitchoverCheck, SwitchoverStatus } from '../../server/status/switchover-status.ts';
import { AtomicFile, TEXT_FORMAT } from '../../storage/data-dir/atomic-file.ts';
import { formatId, PeerHttp } from '../../transport/peer-http.ts';
import type { Supervisor } from '../control/supervisor.ts';
import { Switchover, type SwitchoverProgress } from '../core/switchover.ts';
import { FailbackCoordinator } from '../failback/coordinator.ts';
import { ClusterObserver } from '../membership/cluster-observer.ts';
import { directedConfig, virtualFlagPrefix } from '../records/direction.ts';
import type { InstanceList } from '../records/instance-list.ts';
import { type InstanceState, isSuperseded } from '../records/precedence.ts';
import {
  cutOf,
  describeCluster,
  describeNextStandby,
  idOf,
  isSamePlan,
  NO_SWITCHOVER,
  type SwitchoverPlan,
  type SwitchoverRecord,
  switchoverFile,
} from '../records/switchover-record.ts';
import { type Attempt, describeAttempt } from './attempt.ts';
import { isStandbyPromoted } from './later-decisions.ts';
import { type CheckedPlan, type InstanceSurvey, planSwitchover, problemOf } from './plan.ts';
import { ClusterSteps } from './steps.ts';
import { SwitchoverSync, type SyncHost } from './sync.ts';

/** How long a stopping process keeps completing or rolling back a switchover. */
const STOP_GRACE_MS = 10_000;
/** How often an unfinished rollback checks whether the standby has been promoted. */
const REVIEW_MS = 100;
/** How long a start waits for the member lists. A new instance needs them to learn the direction. */
const OBSERVE_MS = 500;
const FIRST_OBSERVE_MS = 3_000;
const RUNS_ELSEWHERE =
  'another instance began the switchover: repeat the command there or, if that instance has failed, on the one that takes over';

/**
 * Owns the switchover record. Starts replication in the stored direction, resumes an interrupted
 * switchover, and runs one new switchover at a time. Read core/switchover.ts first, then steps.ts.
 * Under --ha, the record may also change because another instance has a newer one (sync.ts).
 */
export class SwitchoverCoordinator {
  readonly failback: FailbackCoordinator;
  /** undefined without --ha. */
  readonly sync: SwitchoverSync | undefined;
  readonly #context: ModeContext;
  readonly #supervisor: Supervisor;
  readonly #file: AtomicFile<SwitchoverRecord>;
  readonly #clusters: ClusterObserver;
  readonly #halt = new AbortController();
  /** Serializes the start with the changes that come from other instances. */
  readonly #changes = new SerialQueue();
  /** What the switchovers have opened for the old source's peer ports. A session may still use it. */
  #opened: { close(): void }[] = [];
  #record = NO_SWITCHOVER;
  #attempt: Attempt | undefined;
  #isStarting = false;
  /** False until the record has been read, and again once the process is stopping. */
  #acceptsRecords = false;
  #hasStarted = false;
  /** See `reviewRollback`. undefined if there is nothing to roll back, or before the first review. */
  #rollback: 'allowed' | 'suspended' | undefined;

  constructor(context: ModeContext, supervisor: Supervisor, instances: InstanceList) {
    this.#context = context;
    this.#supervisor = supervisor;
    this.#file = switchoverFile(context.config.dataDir);
    this.#clusters = new ClusterObserver(context, () => this.#record);
    this.failback = new FailbackCoordinator(context, {
      supervisor,
      record: () => this.#record,
      configFor: record => this.#configFor(record),
      write: record => this.#write(record),
      announce: async signal => await this.sync?.announce(signal),
      requireNoSwitchover: () => this.#requireNoSwitchover(),
      surveyInstances: () => this.#surveyInstances(),
    });
    const host: SyncHost = {
      clusters: this.#clusters,
      state: () => this.#state,
      isFailingBack: () => this.#record.failback !== undefined,
      isReady: () => supervisor.running?.isReady === true,
      virtualUrls: () => switchoverAdvertiseUrls(this.#config),
      leaderRecord: async () => (this.#active ? await this.#nextLeaderRecord?.read() : undefined),
      onRecord: (record, leaderRecord) => this.#enqueue(() => this.#accept(record, leaderRecord)),
      onAbandoned: () => void this.#enqueue(() => this.#resume()),
    };
    this.sync = context.config.ha ? new SwitchoverSync(context, instances, host) : undefined;
  }

  /** The step of the unfinished switchover, whichever instance runs it. */
  get step(): SwitchoverProgress['step'] | undefined {
    if (this.#rollback === 'suspended') return 'rolling-back';
    return this.#active?.switchover.step ?? this.#record.pending?.progress.step;
  }

  /** A rollback does not block a promotion, because it waits for a source that may be dead. */
  get blocksPromotion(): boolean {
    const { step } = this;
    return this.#isStarting || (step !== undefined && step !== 'rolling-back');
  }

  get status(): SwitchoverStatus {
    const { count } = this.#record;
    const attempt = this.#attempt && describeAttempt(this.#attempt);
    const failback = this.failback.status;
    return {
      count,
      reversed: count % 2 === 1,
      ...(attempt && { attempt }),
      ...(failback && { failback }),
      ...(this.#rollback === 'suspended' && { rollback_suspended: true }),
    };
  }

  async start(): Promise<void> {
    this.#record = (await this.#file.read()) ?? NO_SWITCHOVER;
    await this.#clusters.start();
    this.#acceptsRecords = true;
    const { source, standby } = this.#clusters.known;
    await this.#observe(this.sync && !(source && standby) ? FIRST_OBSERVE_MS : OBSERVE_MS);
    await this.sync?.start();
    await this.reviewRollback();
    await this.#changes.run(async () => {
      this.#hasStarted = true;
      const { pending, failback } = this.#record;
      // A promotion that is waiting for a session would otherwise get that of the new direction.
      if ((failback ?? cutOf(this.#record)) !== undefined)
        this.#context.promotions.current?.cancel();
      if (failback !== undefined) this.failback.resume(failback);
      // Under --ha, another instance may be running the switchover.
      else if (pending === undefined || this.sync !== undefined || this.#rollback === 'suspended')
        await this.#startReplication();
      else await this.#resume();
    });
    void repeat(() => this.reviewRollback(), REVIEW_MS, this.#halt.signal);
  }

  /**
   * A rollback makes the source writable, so it is suspended from the moment a failover is requested.
   * It continues if that is refused. Otherwise it stays in the record until a failback. Never rejects.
   */
  async reviewRollback(): Promise<void> {
    const plan = this.#planToRollBack;
    if (plan === undefined) {
      this.#rollback = undefined;
      return;
    }
    try {
      const isPromoted =
        this.#isFailingOver || (await isStandbyPromoted(this.#directedContext, plan));
      await this.#enqueue(async () => {
        if (!isSamePlan(plan, this.#planToRollBack)) return;
        this.#rollback = isPromoted || this.#isFailingOver ? 'suspended' : 'allowed';
        if (this.#rollback === 'suspended')
          await this.#haltAttempt('the standby is being promoted');
        else if (this.sync === undefined) await this.#resume();
      });
    } catch (error) {
      this.#supervisor.fail(error);
    }
  }

  /** The source has no leader while a switchover is interrupted, so try to end it first. */
  async stop(): Promise<void> {
    this.#acceptsRecords = false;
    await this.#changes.idle();
    await this.failback.stop();
    const active = this.#active;
    active?.switchover.abort(new SyncerError('SWITCHOVER_FAILED', 'etcd-syncer is stopping'));
    const grace = pause(STOP_GRACE_MS, this.#halt.signal).catch(() => undefined);
    await Promise.race([active?.done, grace]);
    this.#halt.abort();
    await active?.done;
    await this.sync?.stop();
    await this.#clusters.stop();
    for (const opened of this.#opened) opened.close();
  }

  /** Plans a switchover without changing anything. */
  async check(): Promise<SwitchoverCheck> {
    this.#requireIdle();
    const { plan, blockers, warnings } = await this.#plan();
    return {
      source: describeNextStandby(plan),
      standby: describeCluster(plan.standby),
      forwards_writes: this.#context.config.forwardsAfterSwitchover,
      blockers,
      warnings,
    };
  }

  /**
   * Starts a switchover, and returns without waiting for it. Throws SWITCHOVER_REFUSED or
   * SWITCHOVER_UNDER_WAY.
   *
   * @param from the cluster that the caller takes for the source, so that a repeated request does
   *   not switch back
   */
  async begin(from: bigint): Promise<void> {
    this.#requireIdle();
    this.#isStarting = true;
    try {
      const { plan, blockers } = await this.#plan();
      if (plan.source.clusterId !== from)
        throw refused(
          `the source is cluster ${formatId(plan.source.clusterId)}, not ${formatId(from)}`,
        );
      if (blockers.length > 0) throw refused(blockers.join('; '));
      await this.#context.config.dataDir.removeDirectionsExcept(this.#record.count);
      this.#context.signal.throwIfAborted();
      await this.#run(plan, undefined);
    } finally {
      this.#isStarting = false;
    }
  }

  /** Rolls back the running switchover. Throws SWITCHOVER_REFUSED if that is impossible. */
  abort(): void {
    const reason = new SyncerError('SWITCHOVER_FAILED', 'the switchover was aborted');
    if (this.#active === undefined)
      throw refused(
        this.#record.pending === undefined ? 'no switchover is in progress' : RUNS_ELSEWHERE,
      );
    if (!this.#active.switchover.abort(reason))
      throw refused(
        'the switchover has passed its point of no return: let it finish, then switch back',
      );
  }

  /** Completes a switchover whose source died after it was fenced. Throws SWITCHOVER_REFUSED. */
  force(): void {
    if (this.#active === undefined && this.#record.pending !== undefined)
      throw refused(RUNS_ELSEWHERE);
    if (this.#active?.switchover.step !== 'claiming')
      throw refused('no switchover is waiting for a fenced source');
    this.#active.steps.force();
  }

  get #active(): Attempt | undefined {
    return this.#attempt?.outcome === undefined ? this.#attempt : undefined;
  }

  /** The switchover that this process is rolling back, or would if it resumed it. */
  get #planToRollBack(): SwitchoverPlan | undefined {
    const step = this.#active?.switchover.step ?? 'rolling-back';
    return step === 'rolling-back' && !cutOf(this.#record) ? this.#record.pending?.plan : undefined;
  }

  get #isFailingOver(): boolean {
    const { current } = this.#context.promotions;
    return current?.isFinished === false && current.request.acceptLoss && !current.request.dryRun;
  }

  get #state(): InstanceState {
    return { record: this.#record, isRunning: this.#active !== undefined };
  }

  /** The leader's record in the new direction; undefined before the point of no return. */
  get #nextLeaderRecord(): AtomicFile<string> | undefined {
    const { dataDir } = this.#context.config;
    const { standby } = dataDir.afterSwitchovers(this.#record.count + 1);
    return cutOf(this.#record) && new AtomicFile(standby, TEXT_FORMAT);
  }

  get #config(): Config {
    return this.#configFor(this.#record);
  }

  #configFor(record: SwitchoverRecord): Config {
    const { config } = this.#context;
    // If the standby was promoted meanwhile, the old source needs this process for a failback.
    const afterPromote = config.afterPromote || record.pending !== undefined;
    return directedConfig({ ...config, afterPromote }, record, () => this.#clusters.known);
  }

  get #directedContext(): RunContext {
    const { environment, logger, errors, metrics } = this.#context;
    return { config: this.#config, environment, logger, errors, metrics };
  }

  #recordAfter(plan: SwitchoverPlan): SwitchoverRecord {
    return { count: this.#record.count + 1, last: plan };
  }

  #configAfter(plan: SwitchoverPlan): Config {
    return this.#configFor(this.#recordAfter(plan));
  }

  async #requireNoSwitchover(): Promise<void> {
    await this.reviewRollback();
    if (this.#rollback === 'suspended') return;
    if (!this.#isStarting && this.#record.pending === undefined) return;
    const waitingFor = this.#active?.steps.waitingFor() ?? 'its next step';
    const text = `a switchover has to end first, and is waiting for ${waitingFor}`;
    throw new SyncerError('SWITCHOVER_UNDER_WAY', text);
  }

  #requireIdle(): void {
    this.failback.requireIdle();
    if (this.#rollback === 'suspended')
      throw refused('the standby has been promoted: run `etcd-syncer failback` first');
    if (this.#isStarting || this.#active !== undefined)
      throw new SyncerError('SWITCHOVER_UNDER_WAY', 'a switchover is already in progress');
    if (this.#record.pending !== undefined) throw refused(RUNS_ELSEWHERE);
  }

  async #surveyInstances(): Promise<InstanceSurvey> {
    const alone = { virtualUrls: [switchoverAdvertiseUrls(this.#config)], problems: [] };
    await this.#clusters.refresh(OBSERVE_MS);
    const survey = (await this.sync?.survey()) ?? alone;
    return { ...survey, flagPrefix: virtualFlagPrefix(this.#record) };
  }

  /** An unfinished switchover has its own member lists, and clients may be waiting for it. */
  async #observe(timeoutMs: number): Promise<void> {
    if (this.#record.pending === undefined) await this.#clusters.refresh(timeoutMs);
  }

  async #plan(): Promise<CheckedPlan> {
    const { promotions, signal } = this.#context;
    const instances = await this.#surveyInstances();
    const replication = this.#supervisor.current;
    const passive = await problemOf(() => replication?.requireNoOtherActive());
    if (passive !== undefined) throw refused(passive);
    if (this.#record.pending !== undefined) throw refused(RUNS_ELSEWHERE);
    const isPromoted =
      promotions.current?.phase !== undefined || replication?.session?.hasEndedReplication;
    if (isPromoted) throw refused('the standby has been promoted, or is being promoted');
    const session = replication?.connectedSession;
    if (session === undefined)
      throw refused('etcd-syncer is not connected to both clusters: see `etcd-syncer status`');
    return await planSwitchover(
      this.#directedContext,
      session,
      instances,
      plan => this.#configAfter(plan),
      signal,
    );
  }

  /** Starts replication in the recorded direction, unless a switchover is about to end it. */
  async #startReplication(logStart?: Position): Promise<void> {
    if (cutOf(this.#record) !== undefined) return;
    this.#supervisor.start(this.#config, { logStart });
    // Without a record, nothing says which direction is in use.
    if (this.#record !== NO_SWITCHOVER) await this.#removeOldDirections();
  }

  /** Never rejects. */
  async #enqueue(change: () => Promise<void>): Promise<void> {
    await this.#changes
      .run(async () => (this.#acceptsRecords ? await change() : undefined))
      .catch((error: unknown) => this.#supervisor.fail(error));
  }

  /** Completes or rolls back the recorded switchover, which another process began. */
  async #resume(): Promise<void> {
    const { pending } = this.#record;
    if (pending === undefined || this.#active !== undefined || !this.#hasStarted) return;
    if (cutOf(this.#record) !== undefined) await this.#supervisor.stopAll();
    else if (this.#rollback !== 'allowed') return;
    await this.#run(pending.plan, pending.progress);
  }

  /** Stops the running attempt wherever it is, and forgets it unless it has just finished. */
  async #haltAttempt(reason: string): Promise<void> {
    const active = this.#active;
    if (active === undefined) return;
    this.#context.logger.warn({ reason }, 'this process stops working on the switchover');
    active.halt.abort();
    active.switchover.abort(active.halt.signal.reason);
    await active.done;
    if (active.outcome === undefined) this.#attempt = undefined;
  }

  /** Stores another instance's records if they are newer, and follows a change of direction. */
  async #accept(record: SwitchoverRecord, leaderRecord: string | undefined): Promise<void> {
    if (this.#record.failback !== undefined) return;
    if (isSuperseded(this.#state, record)) await this.#replaceRecord(record);
    const file = this.#nextLeaderRecord;
    const isSame = isSamePlan(record.pending?.plan, this.#record.pending?.plan);
    if (leaderRecord === undefined || file === undefined || !isSame || this.#active) return;
    await mkdir(dirname(file.path), { recursive: true, mode: 0o700 });
    await file.writeIfChanged(leaderRecord);
  }

  async #replaceRecord(record: SwitchoverRecord): Promise<void> {
    const { logger, promotions } = this.#context;
    const [active, previous] = [this.#active, this.#record];
    await this.#haltAttempt('another instance has ended the switchover');
    if (active?.outcome !== undefined) return;
    await this.#write(record);
    const { count, pending } = record;
    logger.info(
      { count, step: pending?.progress.step },
      "took another instance's switchover record",
    );
    if (!this.#hasStarted) return;
    const isNewDirection = count !== previous.count;
    if (isNewDirection || active !== undefined || this.#supervisor.running === undefined) {
      if (isNewDirection) promotions.current?.cancel();
      await this.#supervisor.stopAll();
      if (isNewDirection) promotions.clear();
      const isCompleted =
        count === previous.count + 1 && isSamePlan(record.last, previous.pending?.plan);
      await this.#startReplication(isCompleted ? cutOf(previous)?.standby : undefined);
    } else if (cutOf(record) === undefined) await this.#removeOldDirections();
  }

  async #run(plan: SwitchoverPlan, interrupted: SwitchoverProgress | undefined): Promise<void> {
    const { logger } = this.#context;
    const tls = await TlsSource.open(peerFilesOf(this.#config), logger);
    const http = new PeerHttp(tls);
    const previous = this.#opened.splice(0);
    this.#opened.push(http, tls, ...previous);
    const halt = new AbortController();
    const signal = AbortSignal.any([this.#halt.signal, halt.signal]);
    const steps = new ClusterSteps(this.#directedContext, {
      plan,
      nextConfig: this.#configAfter(plan),
      outgoing: this.#supervisor.running,
      supervisor: this.#supervisor,
      isResumed: interrupted !== undefined,
      http,
      tls,
      record: async progress => {
        logger.info({ step: progress.step }, 'switchover');
        attempt.stepStartedMs = performance.now();
        await this.#write({ ...this.#record, pending: { plan, progress } });
        await this.sync?.share();
      },
      finish: async outcome => {
        const { count, last } = this.#record;
        const rolledBack = { count, last, rolledBack: idOf(plan) };
        await this.#write(outcome === 'completed' ? this.#recordAfter(plan) : rolledBack);
        await this.sync?.share();
        // Keep only what the current session uses: this switchover's, or an earlier one's.
        const unused = outcome === 'completed' ? this.#opened.splice(2) : this.#opened.splice(0, 2);
        for (const opened of unused) opened.close();
        await this.#removeOldDirections();
      },
      onLeaderRecord: async () => (attempt.outcome ? undefined : await this.sync?.share()),
      signal,
    });
    const switchover = new Switchover(steps, interrupted);
    const attempt: Attempt = {
      plan,
      switchover,
      steps,
      halt,
      startedAt: new Date(),
      stepStartedMs: performance.now(),
      done: Promise.resolve(),
    };
    this.#attempt = attempt;
    attempt.done = this.#complete(attempt);
  }

  async #complete(attempt: Attempt): Promise<void> {
    const { logger, errors } = this.#context;
    const { switchover, steps, startedAt } = attempt;
    try {
      attempt.outcome = await switchover.run();
    } catch (error) {
      const isOvertaken = attempt.halt.signal.aborted;
      if (!(isOvertaken || this.#halt.signal.aborted)) this.#supervisor.fail(error);
      if (!isOvertaken)
        logger.error(
          'the switchover is unfinished, and both clusters may be unavailable until etcd-syncer runs again',
        );
      await steps.close();
      return;
    }
    attempt.seconds = (Date.now() - startedAt.getTime()) / 1_000;
    if (attempt.outcome === 'completed') {
      logger.info({ source: formatId(attempt.plan.standby.clusterId) }, 'switchover complete');
      return;
    }
    const cause =
      switchover.failure === undefined
        ? 'it was interrupted'
        : toSyncerError(switchover.failure).message;
    attempt.error = new SyncerError(
      'SWITCHOVER_FAILED',
      `the switchover was rolled back: ${cause}`,
    );
    errors.report(attempt.error);
  }

  /** A failure only wastes disk space, so it must not stop replication. */
  async #removeOldDirections(): Promise<void> {
    const { config, logger } = this.#context;
    await config.dataDir.removeDirectionsExcept(this.#record.count).catch((error: unknown) => {
      logger.warn({ reason: errorText(error) }, 'could not delete the files of an old direction');
    });
  }

  async #write(record: SwitchoverRecord): Promise<void> {
    await this.#file.write(record);
    this.#record = record;
  }
}

function refused(reason: string): SyncerError {
  return new SyncerError('SWITCHOVER_REFUSED', reason);
}
