import { rm } from 'node:fs/promises';
import { resolve } from 'node:path';
import { errorText, SyncerError, toSyncerError } from '../../base/errors/errors.ts';
import { makeDirectory } from '../../base/util/files.ts';
import { orAborted } from '../../base/util/or-aborted.ts';
import { pause } from '../../base/util/pause.ts';
import { retry } from '../../base/util/retry.ts';
import type { Context } from '../../config/context.ts';
import type { FailbackStatus } from '../../status/switchover-status.ts';
import { LOGIN_RETRY_MS } from '../../etcd/client/auth-token.ts';
import type { ReportedOperation } from '../../server/operations/attempt.ts';
import type { Operation } from '../../server/operations/step-runner.ts';
import { readSummary, SUMMARY } from '../../storage/saves/summary.ts';
import type { Source } from '../source-api/source.ts';
import { ClusterReader } from './cluster-reader.ts';
import { type PlannedFailback, permitOverwrite, planFailback, saveOldData } from './failback.ts';
import { type Progress, progressOf } from './progress.ts';
import { type FailbackRecord, type FailbackStep, failbackFile } from './record.ts';

const POLL_MS = 250;
/** After a power failure, the service may be up before the clusters. */
const RESUME_MS = 60_000;
/** An operator who has left a failback unpermitted for longer may have decided against it. */
const RESUMABLE_MS = 3_600_000;

export const ABORTED: SyncerError = new SyncerError('FAILBACK_FAILED', 'the failback was aborted');

export interface StepsOptions {
  readonly record: FailbackRecord;
  /** Absent if the failback is resumed, or has been permitted already. The steps close its clients. */
  readonly planned?: PlannedFailback;
  readonly save?: Pick<FailbackStatus, 'saved' | 'save_error'>;
}

/**
 * Saves the old source, and permits the reverse direction to overwrite it. Whichever instance is
 * active does the rest, so the last two steps only wait for what its checkpoint shows.
 */
export class FailbackSteps implements ReportedOperation<FailbackStep> {
  readonly name = 'failback';
  readonly reversibleSteps: Operation<FailbackStep>['reversibleSteps'] = [
    { name: 'saving', run: signal => this.#save(signal) },
  ];
  /** Any host can withdraw the permission at the old source, which then refuses these steps. */
  readonly finalSteps: Operation<FailbackStep>['finalSteps'] = [
    { name: 'permitting', run: () => this.#permit() },
    { name: 'reversing', run: () => this.#waitWhile('permitted') },
    { name: 'seeding', run: () => this.#waitWhile('permitted', 'seeding') },
  ];
  readonly afterCrash = 'start-again';
  readonly refusal = ABORTED;

  readonly plan: ReportedOperation<FailbackStep>['plan'];
  readonly startedAt: Date;
  readonly waitingFor = (): string | undefined => this.#unread;
  /** What this attempt or an earlier one has saved. */
  save: Pick<FailbackStatus, 'saved' | 'save_error'>;
  readonly firstRecord = Promise.withResolvers<void>();
  readonly #context: Context;
  readonly #source: Source;
  readonly #halt: AbortSignal;
  readonly #reader: ClusterReader;
  readonly #isTooOld: boolean;
  #record: FailbackRecord;
  #planned: PlannedFailback | undefined;
  /** Says why the old source's checkpoint could not be read, if it could not. */
  #unread: string | undefined;

  constructor(context: Context, source: Source, options: StepsOptions, halt: AbortSignal) {
    const { record, planned, save = {} } = options;
    this.#context = context;
    this.#source = source;
    this.#halt = halt;
    this.#reader = new ClusterReader(context);
    this.#isTooOld = Date.now() - (record.save_ms ?? record.started_ms) > RESUMABLE_MS;
    this.#record = record;
    this.#planned = planned;
    this.save = save;
    this.plan = {
      source: { clusterId: record.old_id },
      standby: { clusterId: record.promoted_id },
    };
    this.startedAt = new Date(record.started_ms);
  }

  get current(): FailbackRecord {
    return this.#record;
  }

  async record(step: FailbackStep | 'rolling-back'): Promise<void> {
    const { config, logger } = this.#context;
    const file = failbackFile(config.dataDir);
    if (step === 'rolling-back') return await file.remove();
    if (step === 'saving') await this.#discardPartialSave();
    this.#record = { ...this.#record, step, ...(step === 'saving' && { save_ms: Date.now() }) };
    try {
      await makeDirectory(config.dataDir.path);
      await file.write(this.#record);
    } catch (error) {
      // Once the overwrite is permitted, it happens without this record.
      if (step === 'saving' || step === 'permitting') throw error;
      logger.warn({ reason: errorText(error) }, "could not record the failback's step");
    }
    this.firstRecord.resolve();
    if (this.#record.by_service) logger.info({ step }, 'failback');
  }

  /** The save changes neither cluster, and the permission has been withdrawn by the abort itself. */
  async rollBack(): Promise<void> {
    await this.#discardPartialSave();
  }

  async finish(): Promise<void> {
    this.#disconnect();
    await this.#forget();
  }

  /** The operator repeats a failback that has failed. A later start must not do that unasked. */
  async close(): Promise<void> {
    this.#disconnect();
    if (!this.#halt.aborted) await this.#forget();
  }

  logCompletion(): void {
    if (this.#record.by_service) this.#context.logger.info(this.save.saved, 'failback complete');
  }

  logInterruption(): void {
    if (this.#record.by_service)
      this.#context.logger.warn('the failback is unfinished, and resumes at the next start');
  }

  async #save(signal: AbortSignal): Promise<void> {
    this.#planned ??= await this.#planAgain(signal);
    const saved = await saveOldData(this.#planned, resolve(this.#folder), signal);
    this.save = { saved };
  }

  async #permit(): Promise<undefined> {
    // A process that was killed in this step may have written the permission.
    if (this.#planned === undefined && (await this.#readProgress()) !== 'unpermitted') return;
    this.#planned ??= await this.#planAgain(this.#halt);
    const { saved, save_error = "the old primary's saved data is gone" } = this.save;
    if (saved === undefined || saved.revision < this.#record.revision) throw notResumed(save_error);
    await permitOverwrite(this.#planned.pair, saved, this.#halt);
    this.#planned[Symbol.dispose]();
  }

  async #waitWhile(...states: readonly Progress[]): Promise<'refused' | undefined> {
    for (; ; await pause(POLL_MS, this.#halt)) {
      const progress = await this.#readProgress();
      if (!states.includes(progress)) return progress === 'unpermitted' ? 'refused' : undefined;
    }
  }

  /** Waits for as long as the old source does not respond. */
  async #readProgress(): Promise<Progress> {
    for (;;) {
      try {
        const old = await orAborted(this.#reader.readCluster(this.#record.old_id), this.#halt);
        this.#unread = undefined;
        return old === undefined ? 'unpermitted' : progressOf(old, this.#record);
      } catch (error) {
        this.#halt.throwIfAborted();
        const { code, message } = toSyncerError(error);
        this.#unread = `the old primary: ${message}`;
        await pause(code.endsWith('UNAUTHORISED') ? LOGIN_RETRY_MS : 4 * POLL_MS, this.#halt);
      }
    }
  }

  /**
   * While the service was down, the operator may have aborted from another host, or have sent the
   * clients back. Both raise the old source's revision, so the confirmation holds only without that.
   */
  async #planAgain(signal: AbortSignal): Promise<PlannedFailback> {
    if (this.#isTooOld) throw notResumed('its save began over an hour ago');
    const record = this.#record;
    const deadlineMs = performance.now() + RESUME_MS;
    // The preflight has passed. It would try the learner's port, which a starting service may need.
    const options = { source: this.#source, commonRevision: record.common_revision, signal };
    const planned = await retry(() => planFailback(this.#context, options), {
      logger: this.#context.logger,
      signal,
      what: 'resume the failback',
      isPermanent: () => performance.now() > deadlineMs,
      maxDelayMs: 2_000,
    });
    const { pair, plan, promotedMs } = planned;
    const isSame =
      pair.old.clusterId === record.old_id &&
      pair.old.revision === record.revision &&
      promotedMs === record.promoted_ms;
    if (isSame && plan.blockers.length === 0 && !plan.already_prepared) return planned;
    planned[Symbol.dispose]();
    throw notResumed(plan.blockers[0] ?? 'the old primary has changed since its plan');
  }

  get #folder(): string {
    return this.#context.config.dataDir.failbackFolder(new Date(this.#record.save_ms ?? 0));
  }

  /** An incomplete copy would take the space that the next one needs. A complete one has a summary. */
  async #discardPartialSave(): Promise<void> {
    if (this.#record.save_ms === undefined) return;
    const isPartial = await readSummary(this.#folder, SUMMARY).then(
      summary => summary === undefined,
      () => false,
    );
    if (isPartial) await rm(this.#folder, { recursive: true, force: true });
  }

  /** A record that stays is harmless, because a resumed failback asks the clusters first. */
  async #forget(): Promise<void> {
    const { config, logger } = this.#context;
    await failbackFile(config.dataDir)
      .remove()
      .catch(error => logger.warn({ reason: errorText(error) }, "kept the failback's record"));
  }

  #disconnect(): void {
    this.#planned?.[Symbol.dispose]();
    this.#reader[Symbol.dispose]();
  }
}

function notResumed(reason: string): SyncerError {
  const text = `the failback was not resumed, because ${reason}. To start it again, run \`etcd-syncer failback\``;
  return new SyncerError('FAILBACK_FAILED', text);
}
