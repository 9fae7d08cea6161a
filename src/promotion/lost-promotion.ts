import { SyncerError } from '../base/errors/errors.ts';
import type { Logger } from '../base/logger.ts';
import { orAborted } from '../base/util/or-aborted.ts';

/** A replica's members take 3 s to confirm a loss, and the command's request times out after 5 s. */
const TIMEOUT_MS = 4_000;

/**
 * A repeated `promote` gets the stored report, which tells clients to switch. Throws if the promoted
 * cluster has lost that promotion. A cluster that does not respond contradicts nothing.
 *
 * @param findLoss asks the cluster, and returns the text of the refusal if there is one
 */
export async function refuseLostPromotion(
  logger: Logger,
  findLoss: (timeout: AbortSignal) => Promise<string | undefined>,
): Promise<void> {
  const timeout = AbortSignal.timeout(TIMEOUT_MS);
  const loss = await orAborted(findLoss(timeout), timeout).catch((error: unknown) => {
    if (!timeout.aborted) throw error;
    logger.warn('could not confirm in time that the promoted cluster still has its data');
  });
  if (loss !== undefined) throw new SyncerError('PROMOTE_INCONSISTENT', loss);
}
