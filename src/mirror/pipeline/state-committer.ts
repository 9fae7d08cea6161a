import type { State } from '../../storage/state/state.ts';

/**
 * Minimum interval between two commits of the state. Each commit costs an fsync and a round trip
 * between two threads. Entries lost in a crash are replayed from the log, without writing to the
 * destination.
 */
const MIN_INTERVAL_MS = 50;
/** How many more intervals a commit waits at most, for as long as `shouldDefer` returns true. */
const MAX_DEFERRALS = 9;

/**
 * Rate-limits writes to the state. Entries are stored there once the destination has confirmed
 * them: immediately the first time, then at most once per MIN_INTERVAL_MS.
 */
export class StateCommitter {
  readonly #state: Pick<State, 'confirm'>;
  readonly #shouldDefer: () => boolean;
  #index = 0;
  #checkpointIndex = 0;
  #nextMs = 0;
  #pending: Promise<void> | undefined;
  #last: Promise<void> = Promise.resolve();

  /** @param shouldDefer returns true while a later commit would save work */
  constructor(state: Pick<State, 'confirm'>, shouldDefer = (): boolean => false) {
    this.#state = state;
    this.#shouldDefer = shouldDefer;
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
    if (waitMs > 0) await sleep(waitMs);
    for (let i = 0; i < MAX_DEFERRALS && this.#shouldDefer(); i += 1) await sleep(MIN_INTERVAL_MS);
  }

  async #commit(): Promise<void> {
    this.#nextMs = performance.now() + MIN_INTERVAL_MS;
    this.#pending = undefined;
    await this.#state.confirm(this.#index, this.#checkpointIndex);
  }
}

function sleep(milliseconds: number): Promise<void> {
  return new Promise(resolve => setTimeout(resolve, milliseconds));
}
