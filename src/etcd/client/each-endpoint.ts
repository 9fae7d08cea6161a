import { isRetried } from '../../base/errors/error-codes.ts';
import { toSyncerError } from '../../base/errors/errors.ts';

/**
 * Runs `request` up to once per endpoint until it succeeds, for callers that cannot wait for every
 * member to be up. This relies on the client, which fails over after an error but does not retry.
 */
export async function askEachEndpoint<T>(
  endpoints: readonly string[],
  ask: () => Promise<T>,
): Promise<T> {
  for (let left = endpoints.length - 1; ; left -= 1) {
    try {
      return await ask();
    } catch (error) {
      // One endpoint being down, or having an expired certificate, says nothing about the others.
      if (left <= 0 || !isRetried(toSyncerError(error).code)) throw error;
    }
  }
}
