import type { ErrorLog } from '../../base/errors/error-log.ts';
import { SyncerError } from '../../base/errors/errors.ts';
import { Attempt, type AttemptOptions, type ReportedOperation } from './attempt.ts';

/** One kind of operation in this process. It runs one attempt at a time, and keeps the latest. */
export class OperationSlot<Name extends string, Steps extends ReportedOperation<Name>> {
  readonly #begin: (options: AttemptOptions<Name, Steps>) => Attempt<Name, Steps>;
  #latest: Attempt<Name, Steps> | undefined;

  constructor(begin: (options: AttemptOptions<Name, Steps>) => Attempt<Name, Steps>) {
    this.#begin = begin;
  }

  get latest(): Attempt<Name, Steps> | undefined {
    return this.#latest;
  }

  /** The latest attempt, unless it has ended. */
  get running(): Attempt<Name, Steps> | undefined {
    return this.#latest?.hasEnded ? undefined : this.#latest;
  }

  /** The mode must have admitted the operation. Throws INTERRUPTED if the process is exiting. */
  start(options: AttemptOptions<Name, Steps>): Attempt<Name, Steps> {
    this.#latest = this.#begin(options);
    return this.#latest;
  }

  /** Stops the running attempt wherever it is, and forgets it unless it has just ended. */
  async halt(): Promise<void> {
    const { running } = this;
    if (running === undefined) return;
    await running.halt();
    if (running === this.running) this.#latest = undefined;
  }
}

/**
 * Runs the operations of every mode, and stops them with the process. A mode decides whether an
 * operation may start, and supplies its steps.
 */
export class OperationController {
  readonly #errors: ErrorLog;
  readonly #slots: { readonly running: { stop(): Promise<void> } | undefined }[] = [];
  #isClosed = false;

  constructor(errors: ErrorLog) {
    this.#errors = errors;
  }

  /** A mode calls this once for each kind of operation that it has. */
  slot<Name extends string, Steps extends ReportedOperation<Name>>(): OperationSlot<Name, Steps> {
    const slot = new OperationSlot<Name, Steps>(options => {
      if (this.#isClosed) throw new SyncerError('INTERRUPTED', 'etcd-syncer is stopping');
      return new Attempt(this.#errors, options);
    });
    this.#slots.push(slot);
    return slot;
  }

  /** For a mode whose steps use parts that it is about to stop. */
  async stop(): Promise<void> {
    for (const slot of this.#slots) await slot.running?.stop();
  }

  /** Stops the operations, and refuses new ones. */
  async close(): Promise<void> {
    this.#isClosed = true;
    await this.stop();
  }
}
