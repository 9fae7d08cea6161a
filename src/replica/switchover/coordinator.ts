import { errorText, SyncerError, toSyncerError } from '../../base/errors/errors.ts';
import { TlsSource } from '../../base/tls/tls.ts';
import { pause } from '../../base/util/pause.ts';
import type { RunContext } from '../../config/context.ts';
import { peerFilesOf } from '../../config/load.ts';
import type { Config } from '../../config/options.ts';
import type { ModeContext } from '../../server/mode.ts';
import type {
  SwitchoverAttempt,
  SwitchoverCheck,
  SwitchoverStatus,
} from '../../server/status/switchover-status.ts';
import type { AtomicFile } from '../../storage/data-dir/atomic-file.ts';
import { formatId, PeerHttp } from '../../transport/peer-http.ts';
import { Switchover, type SwitchoverOutcome, type SwitchoverProgress } from '../core/switchover.ts';
import { FailbackCoordinator } from '../failback/coordinator.ts';
import type { Supervisor } from '../supervisor.ts';
import { directedConfig, refuseSwitchoverUnderHa } from './direction.ts';
import { type CheckedPlan, planSwitchover } from './plan.ts';
import {
  describeCluster,
  NO_SWITCHOVER,
  type SwitchoverPlan,
  type SwitchoverRecord,
  switchoverFile,
} from './record.ts';
import { ClusterSteps } from './steps.ts';

/** How long a stopping process keeps completing or rolling back a switchover. */
const STOP_GRACE_MS = 10_000;
/** How long a failback waits for a rollback, which ends soon after the old source is back. */
const ROLLBACK_WAIT_MS = 15_000;

interface Attempt {
  readonly plan: SwitchoverPlan;
  readonly switchover: Switchover;
  readonly steps: ClusterSteps;
  readonly startedAt: Date;
  stepStartedMs: number;
  /** Never rejects. */
  done: Promise<void>;
  outcome?: SwitchoverOutcome;
  error?: SyncerError;
  seconds?: number;
}

/**
 * Owns the switchover record. Starts replication in the stored direction, resumes an interrupted
 * switchover, and runs one new switchover at a time. Read core/switchover.ts first, then steps.ts.
 */
export class SwitchoverCoordinator {
  readonly failback: FailbackCoordinator;
  readonly #context: ModeContext;
  readonly #supervisor: Supervisor;
  readonly #file: AtomicFile<SwitchoverRecord>;
  readonly #halt = new AbortController();
  /** What the switchovers have opened for the old source's peer ports. A session may still use it. */
  #opened: { close(): void }[] = [];
  #record = NO_SWITCHOVER;
  #attempt: Attempt | undefined;
  #isStarting = false;

  constructor(context: ModeContext, supervisor: Supervisor) {
    this.#context = context;
    this.#supervisor = supervisor;
    this.#file = switchoverFile(context.config.dataDir);
    this.failback = new FailbackCoordinator(context, {
      supervisor,
      record: () => this.#record,
      write: record => this.#write(record),
      requireNoSwitchover: () => this.#requireNoSwitchover(),
    });
  }

  /** A rollback does not block a promotion, because it waits for a source that may be dead. */
  get blocksPromotion(): boolean {
    const step = this.#active?.switchover.step;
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
    };
  }

  async start(): Promise<void> {
    const { promotions } = this.#context;
    this.#record = (await this.#file.read()) ?? NO_SWITCHOVER;
    refuseSwitchoverUnderHa(this.#context.config, this.#record);
    const { pending, failback } = this.#record;
    if (failback !== undefined) {
      // A promotion that is waiting for a session would otherwise get that of the new direction.
      promotions.current?.cancel();
      this.failback.resume(failback);
      return;
    }
    if (pending === undefined) {
      this.#supervisor.start(this.#config);
      // Without a record, nothing says which direction is in use.
      if (this.#record !== NO_SWITCHOVER) await this.#removeOldDirections();
      return;
    }
    // A promotion that is waiting for a session would otherwise get that of the new direction.
    if ('cut' in pending.progress) promotions.current?.cancel();
    this.#isStarting = true;
    await this.#run(pending.plan, pending.progress);
    this.#isStarting = false;
  }

  /** The source has no leader while a switchover is interrupted, so try to end it first. */
  async stop(): Promise<void> {
    await this.failback.stop();
    const active = this.#active;
    active?.switchover.abort(new SyncerError('SWITCHOVER_FAILED', 'etcd-syncer is stopping'));
    const grace = pause(STOP_GRACE_MS, this.#halt.signal).catch(() => undefined);
    await Promise.race([active?.done, grace]);
    this.#halt.abort();
    await active?.done;
    for (const opened of this.#opened) opened.close();
  }

  /** Plans a switchover without changing anything. */
  async check(): Promise<SwitchoverCheck> {
    this.#requireIdle();
    const { plan, blockers } = await this.#plan();
    return {
      source: describeCluster(plan.source),
      standby: describeCluster(plan.standby),
      blockers,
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
    if (this.#active === undefined) throw refused('no switchover is in progress');
    if (!this.#active.switchover.abort(reason))
      throw refused(
        'the switchover has passed its point of no return: let it finish, then switch back',
      );
  }

  /** Completes a switchover whose source died after it was fenced. Throws SWITCHOVER_REFUSED. */
  force(): void {
    if (this.#active?.switchover.step !== 'claiming')
      throw refused('no switchover is waiting for a fenced source');
    this.#active.steps.force();
  }

  get #active(): Attempt | undefined {
    return this.#attempt?.outcome === undefined ? this.#attempt : undefined;
  }

  get #config(): Config {
    const config = directedConfig(this.#context.config, this.#record);
    // Even if the standby was promoted meanwhile, a rollback has to release the old source.
    return this.#record.pending === undefined ? config : { ...config, afterPromote: true };
  }

  get #directedContext(): RunContext {
    const { environment, logger, errors, metrics } = this.#context;
    return { config: this.#config, environment, logger, errors, metrics };
  }

  #recordAfter(plan: SwitchoverPlan): SwitchoverRecord {
    return { count: this.#record.count + 1, last: plan };
  }

  #configAfter(plan: SwitchoverPlan): Config {
    return directedConfig(this.#context.config, this.#recordAfter(plan));
  }

  async #requireNoSwitchover(): Promise<void> {
    if (this.#active?.switchover.step === 'rolling-back')
      await Promise.race([this.#active.done, pause(ROLLBACK_WAIT_MS, this.#halt.signal)]);
    if (!this.#isStarting && this.#active === undefined) return;
    const waitingFor = this.#active?.steps.waitingFor() ?? 'its next step';
    const text = `a switchover has to end first, and is waiting for ${waitingFor}`;
    throw new SyncerError('SWITCHOVER_UNDER_WAY', text);
  }

  #requireIdle(): void {
    this.failback.requireIdle();
    if (this.#isStarting || this.#active !== undefined)
      throw new SyncerError('SWITCHOVER_UNDER_WAY', 'a switchover is already in progress');
  }

  async #plan(): Promise<CheckedPlan> {
    const { promotions, signal } = this.#context;
    const replication = this.#supervisor.current;
    const isPromoted = promotions.current?.phase !== undefined || replication?.session?.hasEnded;
    if (isPromoted) throw refused('the standby has been promoted, or is being promoted');
    const session = replication?.connectedSession;
    if (session === undefined)
      throw refused('etcd-syncer is not connected to both clusters: see `etcd-syncer status`');
    return await planSwitchover(
      this.#directedContext,
      session,
      plan => this.#configAfter(plan),
      signal,
    );
  }

  async #run(plan: SwitchoverPlan, interrupted: SwitchoverProgress | undefined): Promise<void> {
    const { logger } = this.#context;
    const tls = await TlsSource.open(peerFilesOf(this.#config), logger);
    const http = new PeerHttp(tls);
    const previous = this.#opened.splice(0);
    this.#opened.push(http, tls, ...previous);
    const steps = new ClusterSteps(this.#directedContext, {
      plan,
      nextConfig: this.#configAfter(plan),
      outgoing: this.#supervisor.current,
      supervisor: this.#supervisor,
      http,
      tls,
      record: async progress => {
        logger.info({ step: progress.step }, 'switchover');
        attempt.stepStartedMs = performance.now();
        await this.#write({ ...this.#record, pending: { plan, progress } });
      },
      finish: async outcome => {
        const { count, last } = this.#record;
        await this.#write(outcome === 'completed' ? this.#recordAfter(plan) : { count, last });
        // Keep only what the current session uses: this switchover's, or an earlier one's.
        const unused = outcome === 'completed' ? this.#opened.splice(2) : this.#opened.splice(0, 2);
        for (const opened of unused) opened.close();
        await this.#removeOldDirections();
      },
      signal: this.#halt.signal,
    });
    const switchover = new Switchover(steps, interrupted);
    const attempt: Attempt = {
      plan,
      switchover,
      steps,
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
      if (!this.#halt.signal.aborted) this.#supervisor.fail(error);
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

function describeAttempt({
  plan,
  switchover,
  steps,
  startedAt,
  stepStartedMs,
  outcome,
  error,
  seconds,
}: Attempt): SwitchoverAttempt {
  const waitingFor = outcome === undefined ? steps.waitingFor() : undefined;
  return {
    step: outcome ?? switchover.step,
    from: formatId(plan.source.clusterId),
    to: formatId(plan.standby.clusterId),
    started_at: startedAt.toISOString(),
    ...(outcome === undefined && { step_seconds: (performance.now() - stepStartedMs) / 1_000 }),
    ...(waitingFor !== undefined && { waiting_for: waitingFor }),
    ...(seconds !== undefined && { seconds }),
    ...(error && { error: { code: error.code, message: error.message } }),
  };
}

function refused(reason: string): SyncerError {
  return new SyncerError('SWITCHOVER_REFUSED', reason);
}
