import type { State } from '../../storage/state/state.ts';

/**
 * The intervals between two commits of the state. Each commit costs two fsyncs and a round trip
 * between two threads. Entries lost in a crash are replayed from the log, without writing to the
 * destination.
 */
const MIN_INTERVAL_MS = 50;
const MAX_INTERVAL_MS = 500;

/**
 * Rate-limits writes to the state. Entries are stored there once the destination has confirmed
 * them: immediately after a pause, and otherwise MAX_INTERVAL_MS after the last commit. That
 * shrinks to MIN_INTERVAL_MS if a caller is waiting, or if deferring saves nothing.
 */
export class StateCommitter {
  readonly #state: Pick<State, 'confirm'>;
  readonly #mayDefer: () => boolean;
  #index = 0;
  #checkpointIndex = 0;
  #committedMs = Number.NEGATIVE_INFINITY;
  #pending: Promise<void> | undefined;
  #last: Promise<void> = Promise.resolve();
  /** Ends the pending commit's wait for MAX_INTERVAL_MS. */
  #endDeferral: (() => void) | undefined;

  /** @param mayDefer returns true while a later commit would save work */
  constructor(state: Pick<State, 'confirm'>, mayDefer: () => boolean) {
    this.#state = state;
    this.#mayDefer = mayDefer;
  }

  /** Resolves when the state has confirmed at least these indexes. */
  confirm(index: number, checkpointIndex: number): Promise<void> {
    this.#index = Math.max(this.#index, index);
    this.#checkpointIndex = Math.max(this.#checkpointIndex, checkpointIndex);
    if (this.#pending === undefined) {
      this.#pending = this.#commitWhenDue();
      // The caller of `confirm` receives the failure; `flush` only waits.
      this.#last = this.#pending.catch(() => undefined);
    }
    if (!this.#mayDefer()) this.#endDeferral?.();
    return this.#pending;
  }

  /** Stops deferring the pending commit, and resolves when it is done. */
  flush(): Promise<void> {
    this.#endDeferral?.();
    return this.#last;
  }

  async #commitWhenDue(): Promise<void> {
    const remainingMs = (intervalMs: number): number =>
      this.#committedMs + intervalMs - performance.now();
    let timer: NodeJS.Timeout | undefined;
    await new Promise<void>(resolve => {
      this.#endDeferral = resolve;
      if (remainingMs(MAX_INTERVAL_MS) <= 0) resolve();
      else timer = setTimeout(resolve, remainingMs(MAX_INTERVAL_MS));
    });
    clearTimeout(timer);
    if (remainingMs(MIN_INTERVAL_MS) > 0)
      await new Promise(resolve => setTimeout(resolve, remainingMs(MIN_INTERVAL_MS)));
    this.#committedMs = performance.now();
    this.#pending = undefined;
    await this.#state.confirm(this.#index, this.#checkpointIndex);
  }
}
