import { type ByteString, fromByteString, prefixEnd } from '../../base/model/bytes.ts';
import { FROM_KEY } from '../../base/model/ranges.ts';
import type { EtcdClient } from './etcd-client.ts';
import { toNumber } from './int64.ts';

/** Returns the `key` and `range_end` that select a prefix. The empty prefix selects all keys. */
export function keysUnder(prefix: ByteString): {
  readonly key: Uint8Array;
  readonly range_end: Uint8Array;
} {
  return {
    key: fromByteString(prefix === '' ? FROM_KEY : prefix),
    range_end: fromByteString(prefixEnd(prefix) ?? FROM_KEY),
  };
}

/** Counts the keys with a prefix, at the latest or the given revision. */
export async function countKeys(
  client: Pick<EtcdClient, 'range'>,
  prefix: ByteString,
  revision = 0,
): Promise<number> {
  const request = { ...keysUnder(prefix), revision, count_only: true };
  return toNumber((await client.range(request)).count);
}

/** True if the member that responds has a key with the prefix. It needs no leader. */
export async function hasKeysUnder(
  client: Pick<EtcdClient, 'firstInRange'>,
  prefix: ByteString,
): Promise<boolean> {
  const request = { ...keysUnder(prefix), keys_only: true, serializable: true };
  return (await client.firstInRange(request)) !== undefined;
}
