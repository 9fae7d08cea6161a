import { required } from '../../base/util/required.ts';
import type { UndoStatus } from '../../status/rehearsal-status.ts';
import type { FailbackStatus, SwitchoverAttempt } from '../../status/switchover-status.ts';
import type { ModeContext } from '../../server/mode.ts';
import type { OperationSlot } from '../../server/operations/controller.ts';
import type { State } from '../core/role.ts';
import type { FailbackStep } from '../core/steps.ts';
import type { SwitchoverProgress } from '../core/switchover.ts';
import type { UndoStep } from '../core/undo.ts';
import { FailbackSteps, wasFenced } from '../failback/steps.ts';
import type { OperationHost } from '../operation/host.ts';
import { openPeerClient, sourcePeerSettings } from '../peer/peer-client.ts';
import type { SwitchoverPlan } from '../records/switchover-record.ts';
import { endReasonOf } from '../records/undo-record.ts';
import { UndoSteps } from '../rehearsal/steps.ts';
import { type SwitchoverStep, SwitchoverSteps } from '../switchover/steps.ts';
import { isFailoverRequested } from './promoter.ts';

/** Supplies the steps of the operations that were admitted or resumed, and renders their status. */
export class Operations {
  readonly switchover: OperationSlot<SwitchoverStep, SwitchoverSteps>;
  readonly failback: OperationSlot<FailbackStep, FailbackSteps>;
  readonly undo: OperationSlot<UndoStep, UndoSteps>;
  /** The `startedMs` of an undo that was confirmed with --cluster-id. A restart must forget that. */
  confirmedUndo: number | undefined;
  readonly #context: ModeContext;
  readonly #host: OperationHost;
  readonly #onFailed: (error: unknown) => void;

  constructor(context: ModeContext, host: OperationHost, onFailed: (error: unknown) => void) {
    this.#context = context;
    this.#host = host;
    this.#onFailed = onFailed;
    this.undo = context.operations.slot();
    this.failback = context.operations.slot();
    this.switchover = context.operations.slot();
  }

  /** The unfinished undo, whichever instance began it, or else this process's last one. */
  get undoStatus(): UndoStatus | undefined {
    const { pending } = this.#host.store.record.undo ?? {};
    if (pending !== undefined && this.undo.running === undefined) {
      const started_at = new Date(pending.startedMs).toISOString();
      return { step: pending.step, started_at, interrupted: pending.isInterrupted };
    }
    const { latest } = this.undo;
    if (latest === undefined) return undefined;
    const { step, started_at, waiting_for, error } = latest.status;
    const { saved, unsaved, warning } = latest.steps;
    return { step, started_at, waiting_for, error, saved, unsaved, warning };
  }

  get failbackState(): State['failback'] {
    return this.failback.running?.runner.step ?? this.#host.store.record.failback?.step;
  }

  get switchoverStatus(): SwitchoverAttempt | undefined {
    if (this.switchover.latest === undefined) return undefined;
    const { status, seconds, steps } = this.switchover.latest;
    if (seconds !== undefined) return { ...status, seconds };
    // The error says that it was rolled back, and the source may still be fenced.
    const { error: _, ...running } = status;
    return steps.haveWritesResumed ? { ...running, writes_resumed: true } : running;
  }

  get failbackStatus(): FailbackStatus | undefined {
    if (this.failback.latest === undefined) return undefined;
    const { status, outcome, steps } = this.failback.latest;
    const staysFenced = outcome === 'rolled-back' && wasFenced(this.#host.store.record, steps.plan);
    return {
      ...status,
      ...(staysFenced && { fenced: true }),
      ...(steps.saved && { saved: steps.saved }),
      ...(steps.warning && { warning: steps.warning }),
      ...(steps.absentInstances.length > 0 && { absent_instances: steps.absentInstances }),
    };
  }

  /** Returns once it has started. */
  async runSwitchover(plan: SwitchoverPlan, interrupted?: SwitchoverProgress): Promise<void> {
    const { config, logger } = this.#host.store.current;
    const peers = await openPeerClient(sourcePeerSettings(config), logger);
    this.switchover.start({
      create: signal => new SwitchoverSteps(this.#host, { plan, interrupted, peers, signal }),
      interrupted: interrupted?.step,
      onFailed: this.#onFailed,
    });
  }

  async resumeSwitchover(): Promise<void> {
    const { plan, progress } = required(this.#host.store.record.pending, "the switchover's record");
    await this.runSwitchover(plan, progress);
  }

  /** Stops the switchover wherever it is, and forgets it unless it has just finished. */
  async haltSwitchover(reason: string): Promise<void> {
    if (this.switchover.running === undefined) return;
    this.#context.logger.warn({ reason }, 'this process stops working on the switchover');
    await this.switchover.halt();
  }

  /** Starts or resumes the recorded failback. */
  runFailback(): void {
    const pending = required(this.#host.store.record.failback, "the failback's record");
    const folder = this.#context.config.dataDir.failbackFolder(new Date(pending.startedMs));
    this.failback.start({
      create: halt => new FailbackSteps(this.#host, { pending, folder, halt }),
      interrupted: pending.step,
      onFailed: this.#onFailed,
    });
  }

  /** Starts or resumes the recorded undo, unless it is running. */
  runUndo(): void {
    if (this.undo.running !== undefined) return;
    const { config, promotions } = this.#context;
    const record = required(this.#host.store.record.undo, "the undo's record");
    const pending = required(record.pending, 'the undo');
    const folder = config.dataDir.failbackFolder(new Date(pending.startedMs));
    const options = {
      promotion: required(record.promotion, 'the promotion'),
      pending,
      // A test's writes must not be taken for lost ones, which the operator puts back.
      folder: endReasonOf(record).kind === 'rehearsal' ? `${folder}-rehearsal` : folder,
      isConfirmed: this.confirmedUndo === pending.startedMs,
      isFailoverRequested: () => isFailoverRequested(promotions),
    };
    const undo = this.undo.start({
      create: halt => new UndoSteps(this.#host, { ...options, halt }),
      interrupted: pending.step,
      onFailed: this.#onFailed,
    });
    undo.done.then(() => this.#host.dispatch({ kind: 'undo-ended' })).catch(this.#onFailed);
  }
}
