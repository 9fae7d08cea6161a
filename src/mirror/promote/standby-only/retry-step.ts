import type { SyncerError } from '../../../base/errors/errors.ts';
import { retry } from '../../../base/util/retry.ts';
import type { Context } from '../../../config/context.ts';
import { explainWaitFor } from '../../../etcd/alarms.ts';

/** Retries a step of the promotion, and says once what to do if an alarm holds it up. */
export function retryStep<T>(
  { config, logger }: Context,
  what: string,
  attempt: () => Promise<T>,
  signal: AbortSignal,
): Promise<T> {
  let advice: string | undefined;
  const onRetry = ({ code }: SyncerError): void => {
    if (advice !== undefined) return;
    advice = explainWaitFor(code, config.destEndpoints.join());
    if (advice !== undefined) logger.warn(advice);
  };
  return retry(attempt, { logger, signal, what, maxDelayMs: 2_000, onRetry });
}
