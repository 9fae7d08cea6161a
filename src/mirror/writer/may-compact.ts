import type { EtcdClient } from '../../etcd/client/etcd-client.ts';
import { isEtcdError } from '../../etcd/client/grpc-errors.ts';

/** A revision that no cluster reaches, and that readers of the log can still decode as a safe integer. */
const NEVER = Number.MAX_SAFE_INTEGER;

/**
 * Returns true when our user may compact: from 3.4.42, 3.5.28, 3.6.9 and 3.7 on that takes the role root. Asks to
 * compact at a revision of the far future, which changes nothing; etcd checks the rights first. Errors: those of the
 * client.
 */
export async function mayCompact(client: Pick<EtcdClient, 'compact'>): Promise<boolean> {
  try {
    await client.compact(NEVER);
    return true;
  } catch (error) {
    if (isEtcdError(error, 'is a future revision')) return true;
    if (isEtcdError(error, 'permission denied')) return false;
    throw error;
  }
}
