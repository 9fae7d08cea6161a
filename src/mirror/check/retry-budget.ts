import { ERROR_CODES, isRetried } from '../../base/errors/error-codes.ts';
import type { Logger } from '../../base/logger.ts';
import { retry } from '../../base/util/retry.ts';

const MAX_DELAY_MS = 2_000;

/** Repeats reads while a cluster is away, for a limited time: a check has to end. */
export class Patience {
  readonly signal: AbortSignal;
  readonly #logger: Logger;
  readonly #limitMs: number;

  /** @param limitMs how long one request is repeated before its error counts */
  constructor(logger: Logger, signal: AbortSignal, limitMs: number) {
    this.#logger = logger;
    this.signal = signal;
    this.#limitMs = limitMs;
  }

  /** Errors: those of `attempt`; the signal's reason. */
  with<T>(what: string, attempt: () => Promise<T>): Promise<T> {
    const deadline = performance.now() + this.#limitMs;
    return retry(attempt, {
      logger: this.#logger,
      signal: this.signal,
      what,
      // Nobody waits for certificates: they are not mended within the time of a check.
      isPermanent: ({ code }) =>
        !isRetried(code) ||
        ERROR_CODES[code].about === 'connection' ||
        performance.now() > deadline,
      maxDelayMs: MAX_DELAY_MS,
    });
  }
}
