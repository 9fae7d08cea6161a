import { ERROR_CODES, isRetried } from '../base/errors/error-codes.ts';
import type { Logger } from '../base/logger.ts';
import { retry } from '../base/util/retry.ts';

const MAX_DELAY_MS = 2_000;

/**
 * Retries reads while a cluster is unreachable, but only for a limited time, because a check has to
 * finish. The limit applies to each call of `run` separately.
 */
export class RetryBudget {
  readonly signal: AbortSignal;
  readonly #logger: Logger;
  readonly #limitMs: number;

  /** @param limitMs how long one request is retried before its error is thrown */
  constructor(logger: Logger, signal: AbortSignal, limitMs: number) {
    this.#logger = logger;
    this.signal = signal;
    this.#limitMs = limitMs;
  }

  /** @param what the action, as it follows "could not" in the log */
  run<T>(what: string, attempt: () => Promise<T>): Promise<T> {
    const deadline = performance.now() + this.#limitMs;
    return retry(attempt, {
      logger: this.#logger,
      signal: this.signal,
      what,
      // The 'connection' category holds only TLS errors, not unreachable servers. A bad certificate
      // will not be fixed while a check is running, so those are not retried.
      isPermanent: ({ code }) =>
        !isRetried(code) ||
        ERROR_CODES[code].about === 'connection' ||
        performance.now() > deadline,
      maxDelayMs: MAX_DELAY_MS,
    });
  }
}
