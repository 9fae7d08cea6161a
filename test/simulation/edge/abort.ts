import { currentHost } from '../machine/scheduler.ts';

/* Node.js's own signals depend on the real clock and the garbage collector, and are slow. */

export function abortError(): Error {
  return Object.assign(new Error('This operation was aborted'), { name: 'AbortError' });
}

export class AbortSignal {
  aborted = false;
  reason: unknown;
  readonly #listeners = new Set<() => void>();
  readonly #dependents: AbortSignal[] = [];

  static any(signals: readonly AbortSignal[]): AbortSignal {
    const combined = new AbortSignal();
    for (const signal of signals) {
      if (signal.aborted) combined.trigger(signal.reason);
      else signal.#dependents.push(combined);
    }
    return combined;
  }

  static timeout(delayMs: number): AbortSignal {
    const signal = new AbortSignal();
    currentHost().after(Math.ceil(delayMs), () => signal.trigger(abortError()));
    return signal;
  }

  throwIfAborted(): void {
    if (this.aborted) throw this.reason;
  }

  addEventListener(_type: 'abort', listener: () => void): void {
    this.#listeners.add(listener);
  }

  removeEventListener(_type: 'abort', listener: () => void): void {
    this.#listeners.delete(listener);
  }

  /** As the standard says, all dependent signals are aborted before any listener runs. */
  trigger(reason: unknown): void {
    for (const signal of this.#mark(reason)) for (const listener of signal.#listeners) listener();
  }

  #mark(reason: unknown): readonly AbortSignal[] {
    if (this.aborted) return [];
    this.aborted = true;
    this.reason = reason;
    return [this, ...this.#dependents.flatMap(signal => signal.#mark(reason))];
  }
}

export class AbortController {
  readonly signal = new AbortSignal();

  abort(reason: unknown = abortError()): void {
    this.signal.trigger(reason);
  }
}
