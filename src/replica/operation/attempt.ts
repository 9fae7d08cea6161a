import type { ErrorCode } from '../../base/errors/error-codes.ts';
import { SyncerError, toOperationError } from '../../base/errors/errors.ts';
import type { RunContext } from '../../config/context.ts';
import { formatId } from '../../transport/peer-http.ts';
import { type Operation, type OperationOutcome, StepRunner } from '../core/step-runner.ts';

/** An operation together with what the operator is told about it. */
export interface ReportedOperation<Name extends string> extends Operation<Name> {
  readonly name: string;
  readonly plan: Readonly<Record<'source' | 'standby', { readonly clusterId: bigint }>>;
  readonly startedAt: Date;
  /** What the current step is waiting for. */
  readonly waitingFor: () => string | undefined;
  /** The code with which a rollback is reported. */
  readonly failureCode: ErrorCode;
  /** Set if the operation has been completed, but clients must not follow it. */
  readonly setback?: SyncerError | undefined;
  logCompletion(): void;
  /** Logs what it means for the clusters if the process exits now. */
  logInterruption(): void;
  /** Releases everything after a run that has not finished. */
  close(): Promise<void>;
}

/** The fields of /status that all operations have. */
export interface AttemptStatus<Name> {
  readonly step: Name | 'rolling-back' | OperationOutcome;
  readonly from: string;
  readonly to: string;
  readonly started_at: string;
  readonly step_seconds?: number;
  readonly waiting_for?: string;
  readonly error?: { readonly code: ErrorCode; readonly message: string };
}

interface AttemptOptions<Name, Steps> {
  /** @param halt aborted when this process must stop working on the operation, whatever its state */
  readonly create: (halt: AbortSignal) => Steps;
  readonly interrupted: Name | 'rolling-back' | undefined;
  /** Called with an error that only a restart can recover from. */
  readonly onFailed: (error: unknown) => void;
}

/** One process's run of an operation. It starts at once. */
export class Attempt<Name extends string, Steps extends ReportedOperation<Name>> {
  readonly steps: Steps;
  readonly runner: StepRunner<Name>;
  /** Never rejects. */
  readonly done: Promise<void>;
  readonly #context: RunContext;
  readonly #halt = new AbortController();
  #stepStartedMs = performance.now();
  #outcome: OperationOutcome | undefined;
  #seconds: number | undefined;

  constructor(context: RunContext, { create, interrupted, onFailed }: AttemptOptions<Name, Steps>) {
    this.#context = context;
    this.steps = create(this.#halt.signal);
    this.runner = new StepRunner(this.steps, interrupted, () => {
      this.#stepStartedMs = performance.now();
    });
    this.done = this.#run(onFailed).catch(onFailed);
  }

  /** undefined while it runs, and if it was halted or has failed. */
  get outcome(): OperationOutcome | undefined {
    return this.#outcome;
  }

  /** The time that it took to reach its outcome. */
  get seconds(): number | undefined {
    return this.#seconds;
  }

  get status(): AttemptStatus<Name> {
    const { plan, startedAt } = this.steps;
    const outcome = this.#outcome;
    const waitingFor = outcome === undefined ? this.steps.waitingFor() : undefined;
    const hasError = outcome === 'rolled-back' || this.runner.failure !== undefined;
    const error = hasError ? this.#rollbackError() : this.steps.setback;
    return {
      step: outcome ?? this.runner.step,
      from: formatId(plan.source.clusterId),
      to: formatId(plan.standby.clusterId),
      started_at: startedAt.toISOString(),
      ...(outcome === undefined && {
        step_seconds: (performance.now() - this.#stepStartedMs) / 1_000,
      }),
      ...(waitingFor !== undefined && { waiting_for: waitingFor }),
      ...(error && { error: { code: error.code, message: error.message } }),
    };
  }

  /** See `StepRunner.abort`. */
  async abort(reason: string): Promise<void> {
    await this.runner.abort(new SyncerError(this.steps.failureCode, reason));
  }

  /** Stops the operation wherever it is. Its record lets this or another process resume it. */
  async halt(): Promise<void> {
    this.#halt.abort();
    await this.done;
  }

  async #run(onFailed: (error: unknown) => void): Promise<void> {
    const { signal } = this.#halt;
    try {
      this.#outcome = await this.runner.run(signal);
    } catch (error) {
      if (!signal.aborted) onFailed(error);
      await this.steps.close();
      return;
    }
    this.#seconds = (Date.now() - this.steps.startedAt.getTime()) / 1_000;
    if (this.#outcome === 'completed') this.steps.logCompletion();
    else this.#context.errors.report(this.#rollbackError());
  }

  #rollbackError(): SyncerError {
    const { name, failureCode } = this.steps;
    const { failure } = this.runner;
    const cause = failure === undefined ? 'it was interrupted' : toOperationError(failure).message;
    return new SyncerError(failureCode, `the ${name} was rolled back: ${cause}`);
  }
}
