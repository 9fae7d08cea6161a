import { required } from '../../base/util/required.ts';
import { SerialQueue } from '../../base/util/serial-queue.ts';

export type OperationOutcome = 'completed' | 'rolled-back';

/** A step that can be undone. If it throws, the operation rolls back. */
export interface ReversibleStep<Name> {
  readonly name: Name;
  readonly run: (signal: AbortSignal) => Promise<unknown>;
}

/**
 * A step after the point of no return. It waits for as long as it takes, and is repeated after a
 * crash. It returns `refused` if the cluster itself has ruled it out, which also rolls back.
 */
export interface FinalStep<Name> {
  readonly name: Name;
  readonly run: () => Promise<'refused' | undefined>;
}

/** A dry run has no final steps, and the rest of an interrupted promotion has no others. */
interface Steps<Name> {
  readonly reversibleSteps: readonly ReversibleStep<Name>[];
  readonly finalSteps: readonly FinalStep<Name>[];
}

/** An operation that records its steps, and can undo the reversible ones, such as a switchover. */
export interface Operation<Name extends string> extends Steps<Name> {
  /** What the next process does if this one dies in a reversible step. */
  readonly afterCrash: 'roll-back' | 'start-again';
  /** Runs before any step, also when the operation is resumed. */
  open?(): Promise<void>;
  /** Stores the step durably, together with the results of the earlier ones. */
  record(step: Name | 'rolling-back'): Promise<void>;
  /** Deletes local files before a rollback is recorded, in case they have filled the disk. */
  discard?(): Promise<void>;
  /** Undoes the reversible steps, however far they got. It is repeated after a crash. */
  rollBack(): Promise<void>;
  /** Replaces the stored step with the outcome. */
  finish(outcome: OperationOutcome): Promise<void>;
}

/**
 * Takes an operation's steps in order, and records each one before it is taken. A promotion supplies
 * only steps, because one of them writes its only record, and it has nothing to undo before that.
 */
export class StepRunner<Name extends string> {
  readonly #operation: Steps<Name> & Partial<Operation<Name>>;
  readonly #onStep: () => void;
  readonly #cancellation = new AbortController();
  /** Serializes the records, because an abort can arrive while one is being written. */
  readonly #records = new SerialQueue();
  #step: Name | 'rolling-back';
  #isRollbackRecorded = false;
  #failure: unknown;

  /** @param interrupted the step that an earlier process recorded last */
  constructor(
    operation: Steps<Name> & Partial<Operation<Name>>,
    interrupted?: Name | 'rolling-back',
    onStep: () => void = () => undefined,
  ) {
    const { reversibleSteps, finalSteps, afterCrash } = operation;
    const { name: first } = required(reversibleSteps[0] ?? finalSteps[0], 'a step');
    this.#operation = operation;
    this.#onStep = onStep;
    this.#step = interrupted ?? first;
    if (reversibleSteps.some(({ name }) => name === interrupted))
      this.#step = afterCrash === 'roll-back' ? 'rolling-back' : first;
  }

  get step(): Name | 'rolling-back' {
    return this.#step;
  }

  /** The error or abort that made this process roll back. */
  get failure(): unknown {
    return this.#failure;
  }

  /** False from the point of no return. */
  get isReversible(): boolean {
    return this.#finalIndex < 0;
  }

  /**
   * Starts a rollback, and resolves once the next process would continue with it. Does nothing after
   * the point of no return.
   */
  async abort(reason: unknown): Promise<void> {
    if (!this.isReversible) return;
    this.#failure ??= reason;
    this.#cancellation.abort(reason);
    if (this.#operation.afterCrash === 'start-again') await this.#enter('rolling-back');
  }

  /**
   * Rejects if the operation stays unfinished: a record could not be written, a final step or the
   * rollback failed, or `halt` was aborted.
   */
  async run(halt: AbortSignal): Promise<OperationOutcome> {
    try {
      await this.#operation.open?.();
      const isPrepared = !this.isReversible || (await this.#takeReversibleSteps(halt));
      const isCompleted = isPrepared && (await this.#takeFinalSteps());
      if (!isCompleted) await this.#rollBack();
      const outcome = isCompleted ? 'completed' : 'rolled-back';
      await this.#records.run(async () => this.#operation.finish?.(outcome));
      return outcome;
    } finally {
      await this.#records.idle();
    }
  }

  get #finalIndex(): number {
    return this.#operation.finalSteps.findIndex(({ name }) => name === this.#step);
  }

  /** Returns true, and passes the point of no return, if all of them succeed. */
  async #takeReversibleSteps(halt: AbortSignal): Promise<boolean> {
    if (this.#step === 'rolling-back') return false;
    const { reversibleSteps, finalSteps } = this.#operation;
    const signal = AbortSignal.any([halt, this.#cancellation.signal]);
    try {
      for (const { name, run } of reversibleSteps) {
        signal.throwIfAborted();
        await this.#enter(name);
        signal.throwIfAborted();
        await run(signal);
      }
      if (finalSteps[0] === undefined) return true;
      signal.throwIfAborted();
      // Set without an await, so that no abort is accepted after the last check.
      this.#step = finalSteps[0].name;
      return true;
    } catch (error) {
      halt.throwIfAborted();
      this.#failure ??= error;
      return false;
    }
  }

  async #takeFinalSteps(): Promise<boolean> {
    for (const { name, run } of this.#operation.finalSteps.slice(this.#finalIndex)) {
      await this.#enter(name);
      if ((await run()) === 'refused') return false;
    }
    return true;
  }

  async #rollBack(): Promise<void> {
    const isImplied = this.isReversible && this.#operation.afterCrash === 'roll-back';
    await this.#operation.discard?.();
    await this.#enter('rolling-back').catch((error: unknown) => {
      // If the stored step already means a rollback, a full disk must not keep a cluster fenced.
      // `finish` fails on it afterwards.
      if (!isImplied) throw error;
      this.#failure ??= error;
    });
    await this.#operation.rollBack?.();
  }

  async #enter(step: Name | 'rolling-back'): Promise<void> {
    this.#step = step;
    await this.#records.run(async () => {
      // A repeated abort must not restore the record that the finished rollback has replaced.
      if (this.#isRollbackRecorded) return;
      this.#onStep();
      await this.#operation.record?.(step);
      this.#isRollbackRecorded = step === 'rolling-back';
    });
  }
}
