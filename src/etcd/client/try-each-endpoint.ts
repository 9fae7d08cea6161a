import { isRetried } from '../../base/errors/error-codes.ts';
import { toSyncerError } from '../../base/errors/errors.ts';
import type { EtcdClient } from './etcd-client.ts';

/**
 * Runs `request` up to once per endpoint until it succeeds, for callers that cannot wait for every
 * member to be up. This relies on the client, which fails over after an error but does not retry.
 */
export async function tryEachEndpoint<T>(
  endpoints: readonly string[],
  request: () => Promise<T>,
): Promise<T> {
  for (let remaining = endpoints.length - 1; ; remaining -= 1) {
    try {
      return await request();
    } catch (error) {
      // One endpoint being down, or having an expired certificate, says nothing about the others.
      if (remaining <= 0 || !isRetried(toSyncerError(error).code)) throw error;
    }
  }
}

/**
 * Moves the client past the endpoints that are down, before a series of requests that are not
 * retried. Those requests report the error if no endpoint works.
 */
export async function findWorkingEndpoint(client: EtcdClient): Promise<void> {
  if (client.endpoints.length < 2) return;
  await Promise.allSettled([tryEachEndpoint(client.endpoints, () => client.status())]);
}
