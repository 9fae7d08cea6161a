import { errorText, SyncerError } from '../../base/errors/errors.ts';
import { refusalIn } from '../../base/errors/state-table.ts';
import { withTask } from '../../base/tasks.ts';
import { requireEndpoints } from '../../config/required.ts';
import type { FailbackStatus, MirrorFailbackPlan } from '../../status/switchover-status.ts';
import { openSocket } from '../../server/admin-client.ts';
import type { ModeContext } from '../../server/mode.ts';
import type { FailbackApi } from '../../server/operations/api.ts';
import type { Attempt } from '../../server/operations/attempt.ts';
import type { OperationSlot } from '../../server/operations/controller.ts';
import { STATES } from '../guards/state-table.ts';
import type { Source } from '../source-api/source.ts';
import { withdrawPermission } from './abort.ts';
import { findEarlierSave } from './earlier-save.ts';
import { type PlannedFailback, planFailback } from './failback.ts';
import { progressOf } from './progress.ts';
import { type FailbackRecord, type FailbackStep, failbackFile } from './record.ts';
import { ABORTED, FailbackSteps, type StepsOptions } from './steps.ts';

/**
 * Admits a mirror's failback, and resumes it after a crash. The failback works only with the clusters,
 * so it needs no role: each instance notices its permission there, whichever process has written it.
 */
export class FailbackRequests implements FailbackApi {
  readonly #context: ModeContext;
  readonly #source: Source;
  readonly #slot: OperationSlot<FailbackStep, FailbackSteps>;
  #isService = false;

  /** @param context in the configured direction */
  constructor(context: ModeContext, source: Source) {
    this.#context = context;
    this.#source = source;
    this.#slot = context.operations.slot();
  }

  get status(): FailbackStatus | undefined {
    const { latest } = this.#slot;
    return latest && { ...latest.status, ...latest.steps.save };
  }

  async check(commonRevision: number | undefined): Promise<MirrorFailbackPlan> {
    using planned = await this.#plan(commonRevision);
    return planned.plan;
  }

  async begin(
    overwrite: bigint,
    commonRevision: number | undefined,
    isPrepared: boolean,
  ): Promise<void> {
    const known = this.#slot.latest;
    if (isPreparing(this.#slot.running)) return;
    using stack = new DisposableStack();
    const planned = stack.use(await this.#plan(commonRevision));
    const { pair, plan } = planned;
    const record = await this.#newRecord(planned, commonRevision);
    const save = plan.already_prepared ? await this.#findSave(record) : {};
    // A simultaneous request has been quicker, and this one joins it.
    if (this.#slot.latest !== known) return;
    if (plan.blockers.length > 0) throw refused(plan.blockers.join('; '));
    if (pair.old.clusterId !== overwrite)
      throw refused(
        `the old primary is cluster ${plan.old_source.cluster_id}, not ${overwrite.toString(16)}. Another command may have changed the roles since the plan: see \`etcd-syncer status\``,
      );
    if (isPrepared && !plan.already_prepared)
      throw refused('the old primary has changed since the plan: repeat the command');
    // An attempt in its last steps only watches the checkpoint, so the new one can take its place.
    await this.#slot.halt();
    if (this.#slot.running !== undefined) return;
    const { done, steps } = this.#start({
      record,
      save,
      ...(!plan.already_prepared && { planned }),
    });
    if (!plan.already_prepared) stack.move();
    const isDone = plan.already_prepared && progressOf(pair.old, record) === 'done';
    await (isDone ? done : Promise.race([done, steps.firstRecord.promise]));
  }

  async abort(): Promise<void> {
    this.#requireEndpoints();
    const { running } = this.#slot;
    const stored = running?.steps.current ?? (await this.#readRecord());
    const isStopped = await this.#stopPreparing(stored);
    const { oldId, promotedId, responding } = await withdrawPermission(this.#context);
    const old_id = oldId ?? (isStopped ? stored?.old_id : undefined);
    const promoted_id = promotedId ?? stored?.promoted_id;
    const old = responding.find(({ clusterId }) => clusterId === old_id);
    // While this host's failback was stopped or slow, another host may have finished the overwrite.
    const isOver = oldId === undefined && old && stored && progressOf(old, stored) === 'done';
    if (old === undefined || promoted_id === undefined || isOver) {
      const where = responding.length < 2 ? 'the cluster that responds' : undefined;
      throw refusalIn(STATES.replicating, 'failback --abort', { 'either cluster': where });
    }
    // The failback may have begun on another host, which has its record.
    const unknown = {
      step: 'saving',
      started_ms: Date.now(),
      promoted_ms: 0,
      revision: 0,
    } as const;
    const ids = { old_id: old.clusterId, promoted_id };
    const record = { ...unknown, ...stored, ...ids, by_service: this.#isService };
    await this.#slot.halt();
    await this.#start({ record }, 'rolling-back').done;
  }

  /** Called when the service starts. Any failback that has been permitted is shown to its end. */
  async resume(): Promise<void> {
    this.#isService = true;
    const stored = await this.#readRecord();
    if (stored === undefined) return;
    if (!stored.by_service && ['saving', 'permitting'].includes(stored.step)) return;
    const save = stored.step === 'saving' ? {} : await this.#findSave(stored);
    if (this.#slot.latest === undefined)
      this.#start({ record: { ...stored, by_service: true }, save });
  }

  #start(
    options: StepsOptions,
    interrupted: FailbackStep | 'rolling-back' = options.record.step,
  ): Attempt<FailbackStep, FailbackSteps> {
    const create = (halt: AbortSignal) =>
      new FailbackSteps(this.#context, this.#source, options, halt);
    return this.#slot.start({ create, interrupted });
  }

  /** Keeps this host from writing the permission later. Returns true if it would have. */
  async #stopPreparing(stored: FailbackRecord | undefined): Promise<boolean> {
    const { running } = this.#slot;
    const { dataDir } = this.#context.config;
    if (running?.runner.isReversible) {
      await running.runner.abort(ABORTED);
      await running.done;
      return true;
    }
    if (isPreparing(running)) {
      await this.#slot.halt();
      await failbackFile(dataDir).remove();
      return true;
    }
    if (!stored?.by_service || !['saving', 'permitting'].includes(stored.step)) return false;
    // A stopped service would resume this record. A running one has to be asked itself.
    if (this.#isService || (await openSocket(dataDir)) !== undefined) return false;
    await failbackFile(dataDir).remove();
    return true;
  }

  async #plan(commonRevision: number | undefined): Promise<PlannedFailback> {
    this.#requireEndpoints();
    const [source, { signal }] = [this.#source, this.#context];
    const options = { source, preflight: source.preflight, commonRevision, signal };
    return await withTask('planning the failback', () => planFailback(this.#context, options));
  }

  /** Continues the stored record, if that belongs to the same promotion. */
  async #newRecord(
    { pair, plan, promotedMs }: PlannedFailback,
    commonRevision: number | undefined,
  ): Promise<FailbackRecord> {
    const stored = await this.#readRecord();
    const earlier = stored?.promoted_ms === promotedMs ? stored : undefined;
    return {
      step: plan.already_prepared ? 'reversing' : 'saving',
      started_ms: earlier?.started_ms ?? Date.now(),
      by_service: this.#isService,
      old_id: pair.old.clusterId,
      promoted_id: pair.promoted.clusterId,
      promoted_ms: promotedMs,
      revision: plan.revision,
      common_revision: commonRevision,
      save_ms: earlier?.save_ms,
    };
  }

  /** An earlier save is only reported, so a failure to read it does not stop the failback. */
  async #findSave(record: FailbackRecord): Promise<FailbackSteps['save']> {
    try {
      return { saved: await findEarlierSave(this.#context.config.dataDir, record) };
    } catch (error) {
      return { save_error: errorText(error) };
    }
  }

  /** A failback can always start over, so a damaged record stops neither it nor the service. */
  async #readRecord(): Promise<FailbackRecord | undefined> {
    const { config, logger } = this.#context;
    try {
      return await failbackFile(config.dataDir).read();
    } catch (error) {
      logger.warn({ reason: errorText(error) }, "could not read the failback's record");
      return undefined;
    }
  }

  #requireEndpoints(): void {
    requireEndpoints('source', this.#context.config);
    requireEndpoints('dest', this.#context.config);
  }
}

function isPreparing(attempt: Attempt<FailbackStep, FailbackSteps> | undefined): boolean {
  return attempt?.runner.step === 'saving' || attempt?.runner.step === 'permitting';
}

function refused(reason: string): SyncerError {
  return new SyncerError('FAILBACK_REFUSED', reason);
}
