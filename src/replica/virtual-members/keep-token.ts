import { errorText } from '../../base/errors/errors.ts';
import type { Logger } from '../../base/logger.ts';
import { pause } from '../../base/util/pause.ts';
import type { EtcdClient } from '../../etcd/client/etcd-client.ts';
import { isDeadlineExceeded } from '../../etcd/client/grpc-errors.ts';

const USE_MS = 1_000;
const ANY_READ = { key: Uint8Array.of(0), serializable: true, keys_only: true };

/**
 * Keeps using a client's token until `signal` aborts. A member forgets a simple token that has been
 * idle for its --auth-token-ttl, and cannot issue another while it is fenced. Never rejects.
 */
export async function keepToken(
  client: EtcdClient,
  logger: Logger,
  signal: AbortSignal,
): Promise<void> {
  try {
    if ((await client.currentToken()) === '') return;
    // On a connection of its own, a timeout cannot disturb a download.
    using reader = client.withEndpoints([client.endpoint]);
    reader.requiresLeader = false;
    for (;;) {
      await pause(USE_MS, signal);
      await reader.range(ANY_READ).catch((error: unknown) => {
        if (!isDeadlineExceeded(error)) throw error;
      });
    }
  } catch (error) {
    if (signal.aborted) return;
    const details = { endpoint: client.endpoint, reason: errorText(error) };
    logger.warn(details, 'could not keep the auth token from expiring');
  }
}
