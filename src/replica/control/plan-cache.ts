import { type SyncerError, toOperationError } from '../../base/errors/errors.ts';

const READY_MS = 60_000;
const REFUSED_MS = 15_000;

/** Keeps the outcome of a plan, which opens connections and logs in, while its inputs look the same. */
export class PlanCache {
  readonly #plan: () => Promise<unknown>;
  #last:
    | { readonly inputs: string; readonly refusal: SyncerError | undefined; readonly dueMs: number }
    | undefined;

  constructor(plan: () => Promise<unknown>) {
    this.#plan = plan;
  }

  /** @param inputs those that are cheap to read. The outcome expires because of the others. */
  async refusalFor(inputs: string, nowMs: number): Promise<SyncerError | undefined> {
    if (this.#last?.inputs === inputs && nowMs < this.#last.dueMs) return this.#last.refusal;
    const refusal = await this.#plan().then(
      () => undefined,
      error => toOperationError(error),
    );
    this.#last = { inputs, refusal, dueMs: nowMs + (refusal ? REFUSED_MS : READY_MS) };
    return refusal;
  }

  clear(): void {
    this.#last = undefined;
  }
}
