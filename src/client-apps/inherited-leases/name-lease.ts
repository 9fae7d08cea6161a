import type { ByteString } from '../../base/model/bytes.ts';
import { quote } from '../../etcd/wire/describe.ts';
import type { NamedLease } from './report.ts';

const MAX_KEYS = 3;
const MAX_KEY_BYTES = 200;

/** Reads no more of `allKeys` than a report shows. */
export function nameLease(id: bigint, ttl: number, allKeys: Iterable<ByteString>): NamedLease {
  const keys: string[] = [];
  const lease = { id: id.toString(16), ttl, keys };
  for (const key of allKeys) {
    if (keys.length === MAX_KEYS) return { ...lease, more_keys: true };
    // In backticks, a key could pass for a suggested command.
    const escaped = quote(key.slice(0, MAX_KEY_BYTES)).slice(1, -1).replaceAll('`', '\\x60');
    keys.push(key.length > MAX_KEY_BYTES ? `${escaped}...` : escaped);
  }
  return { ...lease, more_keys: false };
}
