export interface WaitOptions {
  /** Aborting it rejects the wait with the signal's reason. */
  readonly signal?: AbortSignal;
  readonly timeoutMs?: number;
}

/** A condition variable: the owner of some state calls `notify` after each change, and others wait for that instead of polling. */
export class Condition {
  readonly #waiters = new Set<() => void>();

  /** Allocates nothing if there are no waiters. */
  notify(): void {
    if (this.#waiters.size > 0) for (const check of [...this.#waiters]) check();
  }

  /** Resolves at the next `notify`, or at the timeout. */
  async next(signal: AbortSignal, timeoutMs = Number.POSITIVE_INFINITY): Promise<void> {
    let checks = 0;
    await this.until(() => ++checks > 1, { signal, timeoutMs });
  }

  /**
   * Resolves with true once `predicate` holds, or with false at the timeout. The timer does not
   * keep the process alive.
   */
  until(predicate: () => boolean, options: WaitOptions = {}): Promise<boolean> {
    const { signal, timeoutMs = Number.POSITIVE_INFINITY } = options;
    if (predicate()) return Promise.resolve(true);
    if (signal?.aborted) return Promise.reject(signal.reason);
    return new Promise((resolve, reject) => {
      const end = (settle: () => void): void => {
        this.#waiters.delete(check);
        clearTimeout(timer);
        signal?.removeEventListener('abort', abort);
        settle();
      };
      const check = (): void => {
        if (predicate()) end(() => resolve(true));
      };
      const abort = (): void => end(() => reject(signal?.reason));
      const timer = Number.isFinite(timeoutMs)
        ? setTimeout(() => end(() => resolve(predicate())), timeoutMs).unref()
        : undefined;
      signal?.addEventListener('abort', abort);
      this.#waiters.add(check);
    });
  }
}
