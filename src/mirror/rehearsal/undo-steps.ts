import { errorText, SyncerError } from '../../base/errors/errors.ts';
import { makeDirectory } from '../../base/util/files.ts';
import { orAborted } from '../../base/util/or-aborted.ts';
import { isRehearsing } from '../../checkpoint/stage.ts';
import type { Context } from '../../config/context.ts';
import { required } from '../../base/util/required.ts';
import type { SaveOutcome } from '../../old-source/save-rehearsal.ts';
import { reopenOldSource } from '../../old-source/write-fence/reopen.ts';
import type { ReportedOperation } from '../../server/operations/attempt.ts';
import type { Operation } from '../../server/operations/step-runner.ts';
import { passGate } from './evidence.ts';
import { saveForUndo } from './own-writes.ts';
import type { CheckedUndo } from './plan.ts';
import { TakeBack, undoSaveOf } from './take-back.ts';
import { findResumeBlocker, readSave, type UndoRecord, undoFile } from './undo-record.ts';

export type UndoStep = UndoRecord['step'];

export interface UndoOptions {
  readonly record: UndoRecord;
  /** True if an earlier process has written the record. */
  readonly isResumed: boolean;
  /** Checks both clusters, or returns what the request has just found. */
  readonly check: (signal: AbortSignal) => Promise<CheckedUndo | undefined>;
  readonly halt: AbortSignal;
}

/**
 * The steps of `rehearse --end` and `promote --undo`. The standby stays promoted until the last
 * transaction, so a failure leaves nothing to roll back.
 */
export class UndoSteps implements ReportedOperation<UndoStep> {
  readonly name = 'undo';
  readonly reversibleSteps: Operation<UndoStep>['reversibleSteps'] = [
    { name: 'saving', run: () => this.#save() },
  ];
  readonly finalSteps: Operation<UndoStep>['finalSteps'] = [
    { name: 'cleaning-up', run: async () => void (await this.#takeBack?.cleanUp()) },
    { name: 'replacing-record', run: async () => void (await this.#takeBack?.replacePromotion()) },
  ];
  readonly afterCrash = 'start-again';
  readonly plan: ReportedOperation<UndoStep>['plan'];
  readonly startedAt: Date;
  readonly waitingFor = (): undefined => undefined;
  readonly #context: Context;
  readonly #options: UndoOptions;
  readonly #cancellation = new AbortController();
  readonly #signal: AbortSignal;
  /** undefined if the process that was interrupted had already replaced the promotion record. */
  #checked: CheckedUndo | undefined;
  #takeBack: TakeBack | undefined;
  #saved: SaveOutcome | undefined;

  constructor(context: Context, options: UndoOptions) {
    const { source_id, standby_id, started_ms } = options.record;
    this.#context = context;
    this.#options = options;
    this.#signal = AbortSignal.any([options.halt, this.#cancellation.signal]);
    this.plan = { source: { clusterId: source_id }, standby: { clusterId: standby_id } };
    this.startedAt = new Date(started_ms);
  }

  get saved(): SaveOutcome | undefined {
    return this.#saved;
  }

  /** Makes the attempt fail with this error, in any step. */
  cancel(reason: SyncerError): void {
    this.#cancellation.abort(reason);
  }

  async open(): Promise<void> {
    const { record, isResumed, check } = this.#options;
    const checked = await check(this.#signal);
    this.#checked = checked && {
      ...checked,
      standby: { ...checked.standby, signal: this.#signal },
    };
    if (!isResumed) return;
    const blocker = checked
      ? await orAborted(findResumeBlocker(record, checked), this.#signal)
      : record.step !== 'replacing-record' && 'the standby is no longer promoted';
    if (blocker) throw new SyncerError('INTERRUPTED', `the undo was not resumed: ${blocker}`);
    const saved = await readSave(record);
    if (saved !== undefined) await this.#continueWith(saved);
  }

  async record(step: UndoStep | 'rolling-back'): Promise<void> {
    if (step === 'rolling-back') return await this.#store(undefined);
    this.#signal.throwIfAborted();
    const saved = this.#saved;
    const results =
      saved && ('unsaved' in saved ? saved : { folder: saved.folder, revision: saved.revision });
    await this.#store({ ...this.#options.record, ...results, step, recorded_ms: Date.now() });
  }

  async rollBack(): Promise<void> {}

  async finish(): Promise<void> {
    this.#checked?.standby.client.close();
    await this.#store(undefined);
  }

  /** An operator who has been told of a failure does not expect a restart to continue the undo. */
  async close(): Promise<void> {
    this.#checked?.standby.client.close();
    if (!this.#options.halt.aborted) await this.#store(undefined);
  }

  logCompletion(): void {
    const log = this.#options.record.by_service ? 'info' : 'debug';
    this.#context.logger[log]({ ...this.#saved }, 'the destination is a standby again');
  }

  logInterruption(): void {
    if (this.#options.record.by_service)
      this.#context.logger.warn('the undo is unfinished: the next start resumes it');
  }

  async #save(): Promise<void> {
    const { standby } = required(this.#checked, 'a promoted standby');
    await passGate(standby);
    await this.#continueWith(await saveForUndo(standby));
  }

  async #continueWith(saved: SaveOutcome): Promise<void> {
    this.#saved = saved;
    if (this.#checked === undefined) return;
    const { standby, before } = this.#checked;
    const { context, checkpoint, signal } = standby;
    signal.throwIfAborted();
    if (!isRehearsing(checkpoint)) await reopenOldSource(context, checkpoint.clusterId);
    const save = undoSaveOf(saved, checkpoint, this.#options.isResumed);
    this.#takeBack = new TakeBack(standby, before, save);
  }

  /**
   * A rehearsal must be able to end while its backlog fills the disk. Every step is safe to repeat,
   * so without the record a crash only means that the operator repeats the command.
   */
  async #store(record: UndoRecord | undefined): Promise<void> {
    const { config, logger } = this.#context;
    try {
      if (record === undefined) return await undoFile(config.dataDir).remove();
      // On another host than the service's, the directory does not exist yet.
      await makeDirectory(config.dataDir.path);
      await undoFile(config.dataDir).write(record);
    } catch (error) {
      logger.warn({ reason: errorText(error) }, "could not record the undo's progress");
    }
  }
}
