import { type ByteString, EMPTY_BYTES, fromByteString, toByteString } from '../base/model/bytes.ts';
import type { KeyFilter } from '../base/model/key-filter.ts';
import type { EtcdClient } from '../etcd/client/etcd-client.ts';
import { unlessDenied } from '../etcd/client/grpc-errors.ts';
import { keysUnder } from '../etcd/client/prefix.ts';

/* Recognizes a cluster that holds Kubernetes' data. */

export const KUBERNETES_PREFIX = '/registry/' as ByteString;
/** Every API server creates it, and refuses to delete it. */
export const DEFAULT_NAMESPACE_KEY = `${KUBERNETES_PREFIX}namespaces/default` as ByteString;
/** Begins each object that an API server stores, whatever its --etcd-prefix. */
const KUBERNETES_MAGIC = 'k8s\0';

export function isKubernetesObject(value: Uint8Array): boolean {
  return Buffer.from(value.subarray(0, KUBERNETES_MAGIC.length)).toString() === KUBERNETES_MAGIC;
}

/** Reads the destination's default namespace, or else its first key under each prefix, which takes longer. */
export async function hasKubernetesKeys(
  client: EtcdClient,
  filter: KeyFilter,
  { serializable = false } = {},
): Promise<boolean> {
  const namespace = filter.map(DEFAULT_NAMESPACE_KEY);
  if (namespace !== undefined) {
    const found = await unlessDenied(
      client.range({ key: fromByteString(namespace), serializable }),
    );
    if (found?.kvs.length) return true;
  }
  const registry = filter.map(KUBERNETES_PREFIX);
  for (const prefix of new Set([...(registry ? [registry] : []), ...filter.destinationPrefixes])) {
    const first = await unlessDenied(client.firstInRange({ ...keysUnder(prefix), serializable }));
    if (first === undefined) continue;
    const key = filter.unmap(toByteString(first.key ?? EMPTY_BYTES));
    if (key.startsWith(KUBERNETES_PREFIX) || isKubernetesObject(first.value ?? EMPTY_BYTES))
      return true;
  }
  return false;
}
