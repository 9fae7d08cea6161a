import type { Host } from '../machine/host.ts';
import type { ScheduledEvent } from '../machine/scheduler.ts';

interface Waiter {
  readonly isDone: () => boolean;
  readonly resolve: (isDone: boolean) => void;
  timeout?: ScheduledEvent;
}

/** A condition variable on a host's clock. Unlike the product's, it needs no replaced timers. */
export class Waiters {
  readonly #host: Host;
  readonly #waiting = new Set<Waiter>();

  constructor(host: Host) {
    this.#host = host;
  }

  /** Resolves with false after the timeout. */
  until(isDone: () => boolean, timeoutMs?: number): Promise<boolean> {
    if (isDone()) return Promise.resolve(true);
    return new Promise(resolve => {
      const waiter: Waiter = { isDone, resolve };
      this.#waiting.add(waiter);
      if (timeoutMs === undefined) return;
      waiter.timeout = this.#host.after(Math.max(1, timeoutMs), () => this.#wake(waiter));
    });
  }

  notify(): void {
    for (const waiter of this.#waiting) if (waiter.isDone()) this.#wake(waiter);
  }

  #wake(waiter: Waiter): void {
    this.#waiting.delete(waiter);
    if (waiter.timeout !== undefined) waiter.timeout.action = undefined;
    waiter.resolve(waiter.isDone());
  }
}
