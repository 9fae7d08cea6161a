import type { ByteString } from '../../base/model/bytes.ts';
import type { StateReader } from '../../base/model/changes.ts';
import type { KeyFilter } from '../../base/model/key-filter.ts';
import { targetPages } from '../../etcd/paging/key-pages.ts';
import { isSessionLease } from '../../ownership/ownership.ts';
import { type CheckpointAccess, writerOf } from '../audit/positions.ts';

/** Returns a key that another client has written within a replicated service registry. */
export async function findDirectRegistration(
  access: CheckpointAccess,
  filter: KeyFilter,
  state: Pick<StateReader, 'getKeyHead' | 'getLease'>,
  signal: AbortSignal,
): Promise<ByteString | undefined> {
  const isReplicated = (key: ByteString, lease: bigint): boolean => {
    signal.throwIfAborted();
    return lease === 0n
      ? state.getKeyHead(filter.unmap(key)) !== undefined
      : isSessionLease(lease, filter, state);
  };
  const pages = targetPages({
    client: access.client,
    filter,
    after: '' as ByteString,
    keysOnly: false,
    retry: (_, attempt) => attempt(),
  });
  // The state may be ahead of the page, or behind it.
  for await (const page of pages)
    for (const [key, { lease, revision = 0 }] of page)
      if (!isReplicated(key, lease) && (await writerOf(access, revision)) !== 'pair') return key;
  return undefined;
}
