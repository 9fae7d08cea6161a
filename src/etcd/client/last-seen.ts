import type { EtcdClient } from './etcd-client.ts';
import { isEtcdError } from './grpc-errors.ts';
import { toNumber } from './int64.ts';

export type KeyReader = Pick<EtcdClient, 'range'>;

/**
 * Returns what `read` found just before its keys were deleted. It bisects the revisions, and so may
 * miss keys that were created long after the last compaction.
 *
 * @param key any key that the user may read
 */
export async function findLastSeen<T>(
  client: KeyReader,
  key: Uint8Array,
  read: (past: KeyReader) => Promise<T | undefined>,
): Promise<T | undefined> {
  let last: T | undefined;
  let [low, high] = [1, toNumber((await client.range({ key })).header?.revision)];
  while (low <= high) {
    const revision = Math.ceil((low + high) / 2);
    try {
      const found = await read({ range: request => client.range({ ...request, revision }) });
      if (found === undefined) high = revision - 1;
      else [last, low] = [found, revision + 1];
    } catch (error) {
      if (!isEtcdError(error, 'has been compacted')) throw error;
      low = revision + 1;
    }
  }
  return last;
}
