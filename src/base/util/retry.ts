import { isRetried } from '../errors/error-codes.ts';
import { type SyncerError, toSyncerError } from '../errors/errors.ts';
import type { Logger } from '../logger.ts';
import { backoffMs } from './backoff.ts';
import { pause } from './pause.ts';

const INITIAL_DELAY_MS = 100;
const MAX_DELAY_MS = 10_000;
const FILE_ATTEMPTS = 4;
/**
 * Retries are logged at info level until the backoff reaches WARN_DELAY_MS, and at error level from
 * ERROR_DELAY_MS.
 */
const WARN_DELAY_MS = 1_000;
const ERROR_DELAY_MS = 5_000;

export interface RetryOptions {
  readonly logger: Logger;
  readonly signal: AbortSignal;
  /** The operation, worded to follow "could not" in the log: "reach the destination". */
  readonly what: string;
  /** Identifies errors that a retry cannot fix. By default the error catalogue decides. */
  readonly isPermanent?: (error: SyncerError) => boolean;
  readonly onRetry?: (error: SyncerError) => void;
  readonly maxDelayMs?: number;
  readonly sleep?: (delayMs: number, signal: AbortSignal) => Promise<void>;
}

/**
 * Retries `attempt` with exponential backoff and full jitter, until it succeeds, fails with a
 * permanent error, or the signal is aborted.
 *
 * The log level rises with the backoff. An outage may last all night, so a repeated error is logged
 * only on its 1st, 2nd, 4th, 8th ... occurrence.
 */
export async function retry<T>(attempt: () => Promise<T>, options: RetryOptions): Promise<T> {
  const { logger, signal, what } = options;
  const isPermanent = options.isPermanent ?? (({ code }) => !isRetried(code));
  const sleep = options.sleep ?? pause;
  const limits = { firstMs: INITIAL_DELAY_MS, maxMs: options.maxDelayMs ?? MAX_DELAY_MS };
  let attempts = 0;
  let lastCode = '';
  for (let failures = 1; ; failures += 1) {
    signal.throwIfAborted();
    try {
      return await attempt();
    } catch (cause) {
      signal.throwIfAborted();
      const error = toSyncerError(cause);
      if (isPermanent(error)) throw error;
      const ceiling = backoffMs(failures, limits);
      const delayMs = Math.ceil(Math.random() * ceiling);
      attempts = error.code === lastCode ? attempts + 1 : 1;
      lastCode = error.code;
      if (Number.isInteger(Math.log2(attempts))) {
        const fields = { code: error.code, error, delay_ms: delayMs, attempts };
        const text = `could not ${what}, trying again`;
        if (ceiling >= ERROR_DELAY_MS) logger.error(fields, text);
        else if (ceiling >= WARN_DELAY_MS) logger.warn(fields, text);
        else logger.info(fields, text);
      }
      options.onRetry?.(error);
      await sleep(delayMs, signal);
    }
  }
}

/** Outlasts a passing I/O error, for a caller that has to continue without the file if the error persists. */
export function retryFileAccess<T>(
  attempt: () => Promise<T>,
  options: Pick<RetryOptions, 'logger' | 'signal' | 'what'>,
): Promise<T> {
  let attempts = 0;
  const isPermanent = ({ code }: SyncerError): boolean =>
    code !== 'DATA_DIR' || ++attempts === FILE_ATTEMPTS;
  return retry(attempt, { ...options, isPermanent });
}
