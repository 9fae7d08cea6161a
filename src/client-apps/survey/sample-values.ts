import {
  type ByteString,
  EMPTY_BYTES,
  fromByteString,
  toByteString,
} from '../../base/model/bytes.ts';
import { inParallel } from '../../base/util/in-parallel.ts';
import type { EtcdClient } from '../../etcd/client/etcd-client.ts';
import { unlessDenied } from '../../etcd/client/grpc-errors.ts';
import { folderOf, type LeasedKey, type Sample } from './leased-keys.ts';

/** In further folders, the name decides alone. */
const MAX_VALUES = 2_000;
const SAMPLE_BYTES = 4_096;
const IN_FLIGHT = 8;

/**
 * Reads a value in each folder, for leased-keys.ts. It takes each folder's lowest key, so that a
 * survey and a promotion agree, in whichever order they find the keys.
 */
export async function sampleValues<Key extends LeasedKey>(
  keys: readonly Key[],
  read: (key: Key) => Promise<Uint8Array | undefined>,
): Promise<ReadonlyMap<ByteString, Sample>> {
  const samples = new Map<ByteString, Key>();
  for (const each of keys) {
    const folder = folderOf(each.key);
    const other = samples.get(folder);
    if (other ? each.key < other.key : samples.size < MAX_VALUES) samples.set(folder, each);
  }
  const values = new Map<ByteString, Sample>();
  await inParallel([...samples], IN_FLIGHT, async ([folder, each]) => {
    values.set(folder, sampleOf(each.key, (await read(each)) ?? EMPTY_BYTES));
  });
  return values;
}

export function sampleOf(key: ByteString, value: Uint8Array): Sample {
  return { key, value: toByteString(value.subarray(0, SAMPLE_BYTES)) };
}

/** Returns undefined if the key is missing or may not be read. */
export async function readValue(
  client: Pick<EtcdClient, 'range'>,
  key: ByteString,
): Promise<Uint8Array | undefined> {
  const response = await unlessDenied(
    client.range({ key: fromByteString(key), serializable: true }),
  );
  const [found] = response?.kvs ?? [];
  return found && (found.value ?? EMPTY_BYTES);
}
