import { isRetried } from '../../base/errors/error-codes.ts';
import { toSyncerError } from '../../base/errors/errors.ts';

/**
 * Tries once for each endpoint until one answers, for callers that can't wait until all are up: a client turns to the
 * next endpoint when one fails, but repeats nothing. Errors: those of `ask`.
 */
export async function askEachEndpoint<T>(
  endpoints: readonly string[],
  ask: () => Promise<T>,
): Promise<T> {
  for (let left = endpoints.length - 1; ; left -= 1) {
    try {
      return await ask();
    } catch (error) {
      // An endpoint that is away, or whose certificate has expired, says nothing of the others.
      if (left <= 0 || !isRetried(toSyncerError(error).code)) throw error;
    }
  }
}
