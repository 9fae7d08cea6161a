import { type ByteString, EMPTY_BYTES, fromByteString } from '../../../base/model/bytes.ts';
import type { KeyFilter } from '../../../base/model/key-filter.ts';
import { checkpointKey, tryDecodeCheckpoint } from '../../../checkpoint/checkpoint.ts';
import type { Checkpoint } from '../../../checkpoint/types.ts';
import { isActive } from '../../../checkpoint/upstream.ts';
import type { EtcdClient } from '../../../etcd/client/etcd-client.ts';
import { keyPages } from '../../../etcd/paging/key-pages.ts';

type Client = Pick<EtcdClient, 'range'>;

/**
 * Returns the checkpoints of all pairs that replicate, or have replicated, one source to this cluster,
 * by key. Their --checkpoint-prefix is unknown, so all key names under `prefix` are searched.
 */
export async function findPairs(
  client: Client,
  sourceId: bigint,
  prefix = '' as ByteString,
): Promise<ReadonlyMap<ByteString, Checkpoint>> {
  const found = new Map<ByteString, Checkpoint>();
  const pages = keyPages({
    prefixes: [prefix],
    after: '' as ByteString,
    keysOnly: true,
    range: request => client.range(request),
    retry: attempt => attempt(),
    nameOf: key => (key.endsWith(sourceId.toString(16)) ? key : undefined),
  });
  for await (const page of pages) {
    for (const [key] of page) {
      const value = (await client.range({ key: fromByteString(key) })).kvs?.[0]?.value;
      const checkpoint = tryDecodeCheckpoint(value ?? EMPTY_BYTES);
      if (checkpoint !== undefined) found.set(key, checkpoint);
    }
  }
  return found;
}

/** Pairs between the same clusters have their checkpoint prefixes side by side, under this one. */
export function parentPrefixOf(checkpointPrefix: ByteString): ByteString {
  return (checkpointPrefix.replace(/[^/]+\/?$/, '') || checkpointPrefix) as ByteString;
}

/**
 * True while another pair relies on this one for its users. What the failback recorded holds until
 * the other pairs have failed back too, and replicate their own.
 */
export async function servesOtherPairs(
  client: Client,
  { checkpointPrefix }: Pick<KeyFilter, 'checkpointPrefix'>,
  own: Pick<Checkpoint, 'clusterId' | 'policy'>,
): Promise<boolean> {
  if (!own.policy.servesOtherPairs) return false;
  const pairs = await findPairs(client, own.clusterId, parentPrefixOf(checkpointPrefix));
  const others = [...pairs].filter(
    ([key]) => key !== checkpointKey(checkpointPrefix, own.clusterId),
  );
  return others.length === 0 || others.some(([, each]) => !isActive(each) || each.policy.skipsAuth);
}
