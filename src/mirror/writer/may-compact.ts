import type { EtcdClient } from '../../etcd/client/etcd-client.ts';
import { isEtcdError } from '../../etcd/client/grpc-errors.ts';

/**
 * A revision that no cluster reaches. The request enters the cluster's raft log, so an etcd-syncer
 * that reads that log must be able to decode it as a safe integer.
 */
const UNREACHABLE_REVISION = Number.MAX_SAFE_INTEGER;

/**
 * Returns true if the client's user may compact, which requires the root role from 3.4.42, 3.5.28,
 * 3.6.9 and 3.7 on. Requests a compaction at a far-future revision. That changes nothing, and etcd
 * checks permissions before the revision.
 */
export async function mayCompact(client: Pick<EtcdClient, 'compact'>): Promise<boolean> {
  try {
    await client.compact(UNREACHABLE_REVISION);
    return true;
  } catch (error) {
    if (isEtcdError(error, 'is a future revision')) return true;
    if (isEtcdError(error, 'permission denied')) return false;
    throw error;
  }
}
