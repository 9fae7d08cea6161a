import type { State } from '../../storage/state/state.ts';

/**
 * Minimum interval between two commits of the state. Each commit costs an fsync and a round trip
 * between two threads. Entries lost in a crash are replayed from the log, without writing to the
 * destination.
 */
const MIN_INTERVAL_MS = 50;

/**
 * Rate-limits writes to the state, the local copy of the source's data. Entries are stored there
 * once the destination has confirmed them: immediately the first time, then at most once per
 * MIN_INTERVAL_MS.
 */
export class StateCommitter {
  readonly #state: Pick<State, 'confirm'>;
  #index = 0;
  #checkpointIndex = 0;
  #nextMs = 0;
  #pending: Promise<void> | undefined;
  #last: Promise<void> = Promise.resolve();

  constructor(state: Pick<State, 'confirm'>) {
    this.#state = state;
  }

  /** Resolves when the state has confirmed at least these indexes. */
  confirm(index: number, checkpointIndex: number): Promise<void> {
    this.#index = Math.max(this.#index, index);
    this.#checkpointIndex = Math.max(this.#checkpointIndex, checkpointIndex);
    if (this.#pending === undefined) {
      this.#pending = this.#waitForInterval().then(() => this.#commit());
      // The caller of `confirm` receives the failure; `idle` only waits.
      this.#last = this.#pending.catch(() => undefined);
    }
    return this.#pending;
  }

  /** Resolves when no commit is pending. */
  async idle(): Promise<void> {
    await this.#last;
  }

  async #waitForInterval(): Promise<void> {
    const waitMs = this.#nextMs - performance.now();
    if (waitMs > 0) await new Promise(resolve => setTimeout(resolve, waitMs));
  }

  async #commit(): Promise<void> {
    this.#nextMs = performance.now() + MIN_INTERVAL_MS;
    this.#pending = undefined;
    await this.#state.confirm(this.#index, this.#checkpointIndex);
  }
}
