import type { ClusterWriter } from './cluster-writer.ts';
import type { EtcdClient } from './etcd-client.ts';
import { failsWith, isEtcdError } from './grpc-errors.ts';

/**
 * Returns true if a watch from this revision would be cancelled.
 *
 * @param key any that the client may read
 */
export async function isCompacted(
  client: EtcdClient,
  key: Uint8Array,
  revision: number,
  { serializable = false } = {},
): Promise<boolean> {
  try {
    await client.range({ key, revision, count_only: true, serializable });
    return false;
  } catch (error) {
    if (isEtcdError(error, 'required revision has been compacted')) return true;
    if (isEtcdError(error, 'required revision is a future revision')) return false;
    throw error;
  }
}

/** Returns false if another client has already compacted at least this far. */
export async function compactAt(writer: ClusterWriter, revision: number): Promise<boolean> {
  return !(await failsWith('has been compacted', writer.compact(revision)));
}
