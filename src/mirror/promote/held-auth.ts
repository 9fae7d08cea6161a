import { toSyncerError } from '../../base/errors/errors.ts';
import type { Logger } from '../../base/logger.ts';
import { renamedAuth } from '../../ownership/renamed-auth.ts';
import { retryHeld } from '../writer/auth/retry-held.ts';
import type { PromotionPipeline } from './promotion-pipeline.ts';

/**
 * Retries the held auth changes, which replication could not apply, to bring users and roles to
 * the source's final state. A change that fails is reported, and does not block the promotion.
 */
export async function retryHeldAuth(
  { destination, storage }: PromotionPipeline,
  logger: Logger,
  retry: <T>(what: string, attempt: () => Promise<T>, signal: AbortSignal) => Promise<T>,
  signal: AbortSignal,
): Promise<void> {
  const { client, auth, filter, writer } = destination;
  if (auth === undefined) return;
  try {
    const wanted = renamedAuth(storage.state.confirmedReader.auth, filter);
    await retryHeld(
      { client, auth, wanted, retry: (what, attempt) => retry(what, attempt, signal) },
      writer.unansweredAuth,
    );
  } catch (error) {
    signal.throwIfAborted();
    const { code, message } = toSyncerError(error);
    logger.warn({ code, reason: message }, 'could not retry the held auth changes');
  }
}
