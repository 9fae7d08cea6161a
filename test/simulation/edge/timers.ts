import { currentHost, type ScheduledEvent } from '../machine/scheduler.ts';
import { abortError } from './abort.ts';

/** The result of setTimeout and setInterval. */
export class Timeout {
  readonly #host = currentHost();
  readonly #delayMs: number;
  readonly #action: () => void;
  #event: ScheduledEvent;

  constructor(callback: () => void, delayMs: number, repeats: boolean) {
    const repeat = (): void => {
      this.refresh();
      callback();
    };
    this.#delayMs = delayMs >= 1 && delayMs < 2 ** 31 ? Math.ceil(delayMs) : 1;
    this.#action = repeats ? repeat : callback;
    this.#event = this.#host.after(this.#delayMs, this.#action);
  }

  clear(): void {
    this.#event.action = undefined;
  }

  refresh(): this {
    if (this.#event.action === undefined) return this;
    this.clear();
    this.#event = this.#host.after(this.#delayMs, this.#action);
    return this;
  }

  ref(): this {
    return this;
  }

  unref(): this {
    return this;
  }
}

export function setImmediate(): Promise<void> {
  return new Promise(resolve => currentHost().after(0, resolve));
}

/** As in node:timers/promises. */
export function setTimeout(
  delayMs: number,
  value?: unknown,
  options?: { readonly signal?: AbortSignal },
): Promise<unknown> {
  const signal = options?.signal;
  if (signal?.aborted) return Promise.reject(abortError());
  return new Promise((resolve, reject) => {
    const abort = (): void => {
      timeout.clear();
      reject(abortError());
    };
    const finish = (): void => {
      signal?.removeEventListener('abort', abort);
      resolve(value);
    };
    const timeout = new Timeout(finish, delayMs, false);
    signal?.addEventListener('abort', abort);
  });
}
