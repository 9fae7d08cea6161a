import { mkdir, rm } from 'node:fs/promises';
import { errorText, SyncerError, toSyncerError } from '../../base/errors/errors.ts';
import { TlsSource } from '../../base/tls/tls.ts';
import { pause } from '../../base/util/pause.ts';
import { SerialQueue } from '../../base/util/serial-queue.ts';
import type { RunContext } from '../../config/context.ts';
import { peerFilesOf } from '../../config/load.ts';
import type { Config } from '../../config/options.ts';
import type { ModeContext } from '../../server/mode.ts';
import type {
  FailbackCheck,
  FailbackStatus,
  SavedData,
} from '../../server/status/switchover-status.ts';
import { formatId, PeerHttp } from '../../transport/peer-http.ts';
import type { Supervisor } from '../control/supervisor.ts';
import {
  describeCluster,
  describeNextStandby,
  type PendingFailback,
  type SwitchoverPlan,
  type SwitchoverRecord,
} from '../records/switchover-record.ts';
import type { InstanceSurvey } from '../switchover/plan.ts';
import { OldSource } from './old-source.ts';
import { type CheckedFailback, planFailback, refused } from './plan.ts';
import { saveOldSource } from './save.ts';

const POLL_MS = 100;
const LIFTS_FENCE =
  'an interrupted switchover has left virtual members in the old source. It gets a leader for a moment, and any writes in that moment are saved with the others';

/** The owner of the switchover record. */
export interface FailbackHost {
  readonly supervisor: Supervisor;
  readonly record: () => SwitchoverRecord;
  /** Returns the configuration for a record's direction. */
  readonly configFor: (record: SwitchoverRecord) => Config;
  readonly write: (record: SwitchoverRecord) => Promise<void>;
  /** See `SwitchoverSync.announce`. */
  readonly announce: (signal: AbortSignal) => Promise<void>;
  /** Throws if a switchover is in progress. A suspended rollback does not count. */
  readonly requireNoSwitchover: () => Promise<void>;
  readonly surveyInstances: () => Promise<InstanceSurvey>;
}

interface Attempt {
  pending: PendingFailback;
  readonly cancellation: AbortController;
  readonly startedAt: Date;
  stepStartedMs: number;
  waitingFor: () => string | undefined;
  outcome?: 'completed' | 'rolled-back';
  error?: SyncerError;
}

/**
 * Makes the old source the standby of the promoted cluster: adopts it, fences it, saves its data,
 * and starts replication in the next direction, which seeds it.
 *
 * Each step is recorded before it is taken. The record of `seeding` also reverses the direction, and
 * is the point of no return. Until then the old source's data is untouched: a failure restores it,
 * and a restart begins again with the adoption, because a login needs a leader.
 */
export class FailbackCoordinator {
  readonly #context: ModeContext;
  readonly #host: FailbackHost;
  readonly #halt = new AbortController();
  #attempt: Attempt | undefined;
  /** Never rejects. */
  #done = Promise.resolve();
  /** Serializes the changes of the record, because an abort can arrive during any of them. */
  readonly #writes = new SerialQueue();
  #isStarting = false;

  constructor(context: ModeContext, host: FailbackHost) {
    this.#context = context;
    this.#host = host;
  }

  get status(): FailbackStatus | undefined {
    if (this.#attempt === undefined) return undefined;
    const { pending, startedAt, stepStartedMs, outcome, error } = this.#attempt;
    const waitingFor = this.#active?.waitingFor();
    return {
      step: outcome ?? pending.step,
      from: formatId(pending.plan.source.clusterId),
      to: formatId(pending.plan.standby.clusterId),
      started_at: startedAt.toISOString(),
      ...(outcome === undefined && { step_seconds: (performance.now() - stepStartedMs) / 1_000 }),
      ...(waitingFor !== undefined && { waiting_for: waitingFor }),
      ...(outcome === 'rolled-back' && this.#wasFenced(pending.plan) && { fenced: true }),
      ...(pending.saved && { saved: pending.saved }),
      ...(error && { error: { code: error.code, message: error.message } }),
    };
  }

  /** Throws FAILBACK_UNDER_WAY during a failback. */
  requireIdle(): void {
    if (this.#isStarting || this.#active !== undefined)
      throw new SyncerError('FAILBACK_UNDER_WAY', 'a failback is in progress');
  }

  /** Plans a failback without changing anything. */
  async check(commonRevision: number | undefined): Promise<FailbackCheck> {
    this.requireIdle();
    const { plan, blockers, ...found } = await this.#plan(commonRevision);
    return {
      old_source: describeNextStandby(plan),
      promoted: describeCluster(plan.standby),
      ...(found.commonRevision !== undefined && { common_revision: found.commonRevision }),
      ...(found.revision !== undefined && { revision: found.revision }),
      ...(found.promotedRevision !== undefined && { promoted_revision: found.promotedRevision }),
      blockers,
      warnings: [...found.warnings, ...(this.#wasFenced(plan) ? [LIFTS_FENCE] : [])],
    };
  }

  /**
   * Starts a failback, and returns once it is recorded.
   *
   * @param overwrite the cluster that the caller has agreed to overwrite
   */
  async begin(overwrite: bigint, givenRevision: number | undefined): Promise<void> {
    this.requireIdle();
    this.#isStarting = true;
    try {
      const { plan, blockers, commonRevision } = await this.#plan(givenRevision);
      const { clusterId } = plan.source;
      if (clusterId !== overwrite)
        throw refused(
          `the old source is cluster ${formatId(clusterId)}, not ${formatId(overwrite)}`,
        );
      if (blockers.length > 0 || commonRevision === undefined) throw refused(blockers.join('; '));
      this.#context.signal.throwIfAborted();
      const pending = { plan, commonRevision, startedMs: Date.now(), step: 'adopting' } as const;
      await this.#host.write({ ...this.#host.record(), failback: pending });
      this.resume(pending);
    } finally {
      this.#isStarting = false;
    }
  }

  /** Carries out a recorded failback, and starts the replication that belongs to its step. */
  resume(pending: PendingFailback): void {
    const attempt: Attempt = {
      pending,
      cancellation: new AbortController(),
      startedAt: new Date(pending.startedMs),
      stepStartedMs: performance.now(),
      waitingFor: () => undefined,
    };
    this.#attempt = attempt;
    this.#done = this.#run(attempt).catch((error: unknown) => {
      if (!this.#halt.signal.aborted) this.#host.supervisor.fail(error);
      this.#context.logger.warn('the failback is unfinished, and resumes at the next start');
    });
  }

  /**
   * Starts releasing the old source, and resolves once a restart would continue with that. Throws
   * FAILBACK_REFUSED if it is too late, and DATA_DIR if the rollback has started but is not recorded.
   */
  async abort(): Promise<void> {
    const attempt = this.#active;
    if (attempt === undefined) throw refused('no failback is in progress');
    if (attempt.pending.step === 'seeding')
      throw refused(
        'the old source has been saved, and is being overwritten: let the failback finish',
      );
    attempt.error ??= rolledBack('it was aborted');
    attempt.cancellation.abort(attempt.error);
    await this.#enter(attempt, 'rolling-back');
  }

  async stop(): Promise<void> {
    this.#halt.abort();
    await this.#done;
    await this.#writes.idle();
  }

  get #active(): Attempt | undefined {
    return this.#attempt?.outcome === undefined ? this.#attempt : undefined;
  }

  get #config(): Config {
    return this.#host.configFor(this.#host.record());
  }

  #configAfter(plan: SwitchoverPlan): Config {
    return this.#host.configFor({
      count: this.#host.record().count + 1,
      last: plan,
    });
  }

  /** True if the plan reuses the virtual members of a switchover that a failover has overtaken. */
  #wasFenced({ source }: SwitchoverPlan): boolean {
    const earlier = this.#host.record().pending?.plan.source.virtual ?? [];
    return source.virtual.some(({ id }) => earlier.some(member => member.id === id));
  }

  #contextWith(config: Config): RunContext {
    const { environment, logger, errors, metrics } = this.#context;
    return { config, environment, logger, errors, metrics };
  }

  async #plan(commonRevision: number | undefined): Promise<CheckedFailback> {
    const instances = await this.#host.surveyInstances();
    await this.#host.requireNoSwitchover();
    const promotion = this.#context.promotions.current;
    if (promotion?.phase !== undefined && !promotion.isFinished)
      throw refused('the promotion has not finished: wait for `etcd-syncer promote` to exit');
    const context = this.#contextWith(this.#config);
    return await planFailback(context, {
      instances,
      configAfter: plan => this.#configAfter(plan),
      givenRevision: commonRevision,
      interrupted: this.#host.record().pending?.plan,
      learnerPort: () => this.#host.supervisor.current?.session?.link.transport.server,
      signal: this.#context.signal,
    });
  }

  async #run(attempt: Attempt): Promise<void> {
    const { logger, errors, promotions } = this.#context;
    const { supervisor } = this.#host;
    if (attempt.pending.step !== 'seeding') {
      // The promoted session may still act as the old source's learner. Its successor only idles.
      await supervisor.stopAll();
      promotions.clear();
      supervisor.start({ ...this.#config, afterPromote: true });
      await this.#saveOrRelease(attempt);
    }
    const isSaved = attempt.pending.step === 'seeding';
    if (isSaved) await this.#seed(attempt);
    await this.#writes.run(() => this.#host.write({ ...this.#host.record(), failback: undefined }));
    if (isSaved) {
      attempt.waitingFor = () => 'the other instances to follow in the new direction';
      await this.#host.announce(this.#halt.signal);
    }
    attempt.outcome = isSaved ? 'completed' : 'rolled-back';
    if (isSaved) {
      logger.info(attempt.pending.saved, "failback complete; restart the old source's clients");
      return;
    }
    attempt.error ??= rolledBack('it was interrupted');
    errors.report(attempt.error);
  }

  async #saveOrRelease(attempt: Attempt): Promise<void> {
    const { config, logger } = this.#context;
    const { plan, startedMs } = attempt.pending;
    const halt = this.#halt.signal;
    const folder = config.dataDir.failbackFolder(new Date(startedMs));
    const tls = await TlsSource.open(peerFilesOf(this.#config), logger);
    const http = new PeerHttp(tls);
    try {
      using source = new OldSource(this.#contextWith(this.#config), plan, http, tls);
      attempt.waitingFor = () => source.waitingFor();
      const saved = await this.#save(attempt, source, folder).catch((error: unknown) => {
        halt.throwIfAborted();
        attempt.error ??= rolledBack(toSyncerError(error).message);
        return undefined;
      });
      if (saved !== undefined && !attempt.cancellation.signal.aborted) {
        await this.#reverse(attempt, saved);
        return;
      }
      // Deleting the folder first frees the disk, in case it was full.
      await rm(folder, { recursive: true, force: true });
      await this.#enter(attempt, 'rolling-back');
      if (!this.#wasFenced(plan)) await source.release(halt);
    } finally {
      http.close();
      tls.close();
    }
  }

  /** Takes the steps that can be undone. Returns undefined if an earlier process began to undo them. */
  async #save(attempt: Attempt, source: OldSource, folder: string): Promise<SavedData | undefined> {
    const { plan, commonRevision, step } = attempt.pending;
    if (step === 'rolling-back') return undefined;
    const signal = AbortSignal.any([this.#halt.signal, attempt.cancellation.signal]);
    await this.#enter(attempt, 'adopting');
    await source.adopt(signal);
    await this.#enter(attempt, 'fencing');
    const from = await source.fence(signal);
    await this.#enter(attempt, 'saving');
    const next = this.#contextWith(this.#configAfter(plan));
    const saved = await saveOldSource(next, {
      from,
      folder,
      commonRevision,
      cluster: plan.standby,
      ports: source.clientPorts,
      signal,
    });
    const { dataDir } = next.config;
    await rm(dataDir.path, { recursive: true, force: true });
    await mkdir(dataDir.path, { mode: 0o700 });
    await dataDir.standbySaved.write(saved.revision);
    signal.throwIfAborted();
    return saved;
  }

  async #reverse(attempt: Attempt, saved: SavedData): Promise<void> {
    // Set before the write, so that no abort is accepted meanwhile.
    attempt.pending = { ...attempt.pending, step: 'seeding', saved };
    attempt.stepStartedMs = performance.now();
    const { pending } = attempt;
    const count = this.#host.record().count + 1;
    await this.#writes.run(() =>
      this.#host.write({ count, last: pending.plan, failback: pending }),
    );
    this.#context.logger.info({ step: pending.step }, 'failback');
  }

  async #seed(attempt: Attempt): Promise<void> {
    const { config, logger } = this.#context;
    const { supervisor, record } = this.#host;
    attempt.waitingFor = () => "a majority of the old source's members to install a snapshot";
    await supervisor.stopAll();
    await config.dataDir.removeDirectionsExcept(record().count).catch((error: unknown) => {
      logger.warn({ reason: errorText(error) }, "could not delete the previous direction's files");
    });
    supervisor.start(this.#config);
    // seeding/snapshot-supply.ts deletes the file.
    const { standbySaved } = this.#config.dataDir;
    while ((await standbySaved.read()) !== undefined) await pause(POLL_MS, this.#halt.signal);
  }

  /** Records a step. After an abort, throws for every step but `rolling-back`. */
  async #enter(attempt: Attempt, step: PendingFailback['step']): Promise<void> {
    await this.#writes.run(async () => {
      if (step !== 'rolling-back') attempt.cancellation.signal.throwIfAborted();
      // A repeated abort must not restore the record that the finished rollback has cleared.
      if (attempt.pending.step === 'rolling-back') return;
      const pending = { ...attempt.pending, step };
      await this.#host.write({ ...this.#host.record(), failback: pending });
      attempt.pending = pending;
      attempt.stepStartedMs = performance.now();
      this.#context.logger.info({ step }, 'failback');
    });
  }
}

function rolledBack(cause: string): SyncerError {
  return new SyncerError('FAILBACK_FAILED', `the failback was rolled back: ${cause}`);
}
