import type { ErrorCode } from '../../base/errors/error-codes.ts';
import type { ErrorLog } from '../../base/errors/error-log.ts';
import { SyncerError, toOperationError } from '../../base/errors/errors.ts';
import type { AttemptFields } from '../../status/switchover-status.ts';
import { type Operation, type OperationOutcome, StepRunner } from './step-runner.ts';

/** An operation together with what the operator is told about it. */
export interface ReportedOperation<Name extends string> extends Operation<Name> {
  readonly name: string;
  readonly plan: Readonly<Record<'source' | 'standby', { readonly clusterId: bigint }>>;
  readonly startedAt: Date;
  /** What the current step is waiting for. */
  readonly waitingFor: () => string | undefined;
  /** The code with which a rollback is reported. Without one, its cause is reported unchanged. */
  readonly failureCode?: ErrorCode;
  /** If set, a process that is stopping spends up to this long on a rollback, or on the final steps. */
  readonly stopGraceMs?: number;
  /** Set if the operation has been completed, but clients must not follow it. */
  readonly setback?: SyncerError | undefined;
  /** The cause of the rollback if a final step is refused. */
  readonly refusal?: SyncerError;
  logCompletion(): void;
  /** Logs what it means for the clusters if the process exits now. */
  logInterruption(): void;
  /** Releases everything after a run that has not finished. */
  close(): Promise<void>;
}

/** The fields of /status that all operations have. */
export interface AttemptStatus<Name> extends AttemptFields {
  readonly step: Name | 'rolling-back' | OperationOutcome;
  /** Present if `error` has stopped it in this step. Repeating the command resumes it. */
  readonly interrupted?: true;
  readonly error?: { readonly code: ErrorCode; readonly message: string };
}

export interface AttemptOptions<Name, Steps> {
  /** @param halt aborted when this process must stop working on the operation, whatever its state */
  readonly create: (halt: AbortSignal) => Steps;
  /** The step that an earlier attempt recorded last. */
  readonly interrupted: Name | 'rolling-back' | undefined;
  /**
   * Called with an error that leaves the operation unfinished, if only a restart can recover from
   * that. Without it, the attempt ends as `interrupted`, and the process continues.
   */
  readonly onFailed?: (error: unknown) => void;
}

/** One process's run of an operation. It starts at once. */
export class Attempt<Name extends string, Steps extends ReportedOperation<Name>> {
  readonly steps: Steps;
  readonly runner: StepRunner<Name>;
  /** Never rejects. */
  readonly done: Promise<void>;
  readonly #errors: ErrorLog;
  readonly #halt = new AbortController();
  #stepStartedMs = performance.now();
  #outcome: OperationOutcome | undefined;
  #interruption: SyncerError | undefined;
  #stopped: Promise<void> | undefined;
  #seconds: number | undefined;

  constructor(errors: ErrorLog, { create, interrupted, onFailed }: AttemptOptions<Name, Steps>) {
    this.#errors = errors;
    this.steps = create(this.#halt.signal);
    this.runner = new StepRunner(this.steps, interrupted, () => {
      this.#stepStartedMs = performance.now();
    });
    this.done = this.#run(onFailed).catch(onFailed ?? (error => this.#interrupt(error)));
  }

  /** undefined while it runs, and if it was halted or has failed. */
  get outcome(): OperationOutcome | undefined {
    return this.#outcome;
  }

  /** True once it has an outcome, or is `interrupted`. */
  get hasEnded(): boolean {
    return this.#outcome !== undefined || this.#interruption !== undefined;
  }

  /** The time that it took to reach its outcome. */
  get seconds(): number | undefined {
    return this.#seconds;
  }

  get status(): AttemptStatus<Name> {
    const { plan, startedAt } = this.steps;
    const outcome = this.#outcome;
    const waitingFor = this.hasEnded ? undefined : this.steps.waitingFor();
    const hasError = outcome === 'rolled-back' || this.runner.failure !== undefined;
    const error = this.#interruption ?? (hasError ? this.#rollbackError() : this.steps.setback);
    return {
      step: outcome ?? this.runner.step,
      from: plan.source.clusterId.toString(16),
      to: plan.standby.clusterId.toString(16),
      started_at: startedAt.toISOString(),
      ...(!this.hasEnded && {
        step_seconds: (performance.now() - this.#stepStartedMs) / 1_000,
      }),
      ...(waitingFor !== undefined && { waiting_for: waitingFor }),
      ...(this.#interruption && { interrupted: true }),
      ...(error && { error: { code: error.code, message: error.message } }),
    };
  }

  /** See `StepRunner.abort`. */
  async abort(reason: string): Promise<void> {
    await this.runner.abort(new SyncerError(this.steps.failureCode ?? 'INTERRUPTED', reason));
  }

  /** Stops the operation wherever it is. Its record lets this or another process resume it. */
  async halt(): Promise<void> {
    this.#halt.abort();
    await this.done;
  }

  /** Called when the process is about to exit. It may be repeated. */
  stop(): Promise<void> {
    this.#stopped ??= this.#stop();
    return this.#stopped;
  }

  async #stop(): Promise<void> {
    const { stopGraceMs } = this.steps;
    if (stopGraceMs !== undefined) {
      await this.abort('etcd-syncer is stopping');
      const timer = setTimeout(() => this.#halt.abort(), stopGraceMs);
      await this.done;
      clearTimeout(timer);
    }
    await this.halt();
    if (!this.hasEnded) this.steps.logInterruption();
  }

  async #run(onFailed: AttemptOptions<Name, Steps>['onFailed']): Promise<void> {
    const { signal } = this.#halt;
    try {
      this.#outcome = await this.runner.run(signal);
    } catch (error) {
      const hasFailed = !signal.aborted;
      if (hasFailed) onFailed?.(error);
      await this.steps.close();
      if (hasFailed && onFailed === undefined) this.#interrupt(error);
      return;
    }
    this.#seconds = (Date.now() - this.steps.startedAt.getTime()) / 1_000;
    if (this.#outcome === 'completed') this.steps.logCompletion();
    else this.#errors.report(this.#rollbackError());
  }

  #interrupt(error: unknown): void {
    this.#interruption = toOperationError(error);
    this.#errors.report(this.#interruption);
  }

  #rollbackError(): SyncerError {
    const { name, failureCode } = this.steps;
    const { failure } = this.runner;
    const cause = failure === undefined ? this.steps.refusal : toOperationError(failure);
    if (failureCode === undefined && cause !== undefined) return cause;
    const text = `the ${name} was rolled back: ${cause?.message ?? 'it was interrupted'}`;
    return new SyncerError(failureCode ?? 'INTERRUPTED', text);
  }
}
