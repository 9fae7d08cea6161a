import { type ByteString, fromByteString, prefixEnd } from '../../base/model/bytes.ts';
import { FROM_KEY } from '../../base/model/ranges.ts';
import type { EtcdClient } from './etcd-client.ts';
import { toNumber } from './int64.ts';

/** The keys that begin with a prefix, as requests name them; '' = all keys. */
export function keysUnder(prefix: ByteString): {
  readonly key: Uint8Array;
  readonly range_end: Uint8Array;
} {
  return {
    key: fromByteString(prefix === '' ? FROM_KEY : prefix),
    range_end: fromByteString(prefixEnd(prefix) ?? FROM_KEY),
  };
}

/** How many keys begin with a prefix, now or at a revision. Errors: those of the client. */
export async function countKeys(
  client: Pick<EtcdClient, 'range'>,
  prefix: ByteString,
  revision = 0,
): Promise<number> {
  const request = { ...keysUnder(prefix), revision, count_only: true };
  return toNumber((await client.range(request)).count);
}
