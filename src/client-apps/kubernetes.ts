import { type ByteString, EMPTY_BYTES, fromByteString, toByteString } from '../base/model/bytes.ts';
import type { KeyFilter } from '../base/model/key-filter.ts';
import type { EtcdClient } from '../etcd/client/etcd-client.ts';
import { unlessDenied } from '../etcd/client/grpc-errors.ts';
import { keysUnder } from '../etcd/client/prefix.ts';
import { etcdserverpb as pb } from '../etcd/wire/generated/rpc.js';

/* Recognizes a cluster that holds Kubernetes' data. */

export const KUBERNETES_PREFIX = '/registry/' as ByteString;
/** Every API server creates it under its --etcd-prefix, and refuses to delete it. */
const DEFAULT_NAMESPACE = 'namespaces/default';
/** kube-apiserver's compactor keeps this key, outside its prefix. */
const COMPACTOR_KEY = 'compact_rev_key' as ByteString;
/** Each of these exists only in Kubernetes' data. */
export const KUBERNETES_KEYS = [COMPACTOR_KEY, defaultNamespaceKey(KUBERNETES_PREFIX)];
const ENCRYPTED = 'k8s:enc:' as ByteString;
/** They begin built-in and encrypted objects, whatever the API server's --etcd-prefix. */
const MAGICS = ['k8s\0', ENCRYPTED];
/** Custom resources and their definitions are JSON or self-described CBOR, which others use too. */
const CUSTOM_RESOURCE = /^\{.*"apiVersion":"|^\xd9\xd9\xf7/;
const HEAD_BYTES = 256;
/** Secrets stay unencrypted until they are rewritten, so one alone says little. */
const SAMPLED_SECRETS = 32;
/** The last is OpenShift's. */
const SECRET_PREFIXES = [
  '/registry/secrets/',
  '/registry/secrets/kube-system/',
  '/kubernetes.io/secrets/',
] as ByteString[];

/** An API server's address or an event, whatever the --etcd-prefix. */
const LEASED_KEY = /\/(master|peerserver)leases\/[^/]+$|\/events\/[^/]+\/[^/]+\.[0-9a-f]{16}$/;

export function defaultNamespaceKey(prefix: ByteString): ByteString {
  return (prefix + DEFAULT_NAMESPACE) as ByteString;
}

/** Returns the --etcd-prefix, with a final slash, if the key has an API server's address. */
export function apiServerPrefixOf(key: ByteString): ByteString | undefined {
  return /^(.*\/)masterleases\/[^/]+$/s.exec(key)?.[1] as ByteString | undefined;
}

/**
 * An API server never renews a lease. It moves the key to a new one, and lets the old one expire.
 * So the result is undefined for a lease without keys, which only the cluster's other leases explain.
 */
export function isKubernetesLease(keys: Iterable<ByteString>): boolean | undefined {
  const [first] = keys;
  return first === undefined ? undefined : LEASED_KEY.test(first);
}

/** The prefix alone proves nothing, because service registries use it too. */
export function isKubernetesObject(key: ByteString, value: Uint8Array): boolean {
  const head = toByteString(value.subarray(0, HEAD_BYTES));
  if (MAGICS.some(magic => head.startsWith(magic))) return true;
  return key.startsWith(KUBERNETES_PREFIX) && CUSTOM_RESOURCE.test(head);
}

/** Reads only the destination's `KUBERNETES_KEYS`, which is cheap at any size. */
export async function hasKnownKubernetesKey(
  client: EtcdClient,
  filter: KeyFilter,
  { serializable = false } = {},
): Promise<boolean> {
  const known = filter.isExcluded(KUBERNETES_PREFIX) ? [] : KUBERNETES_KEYS;
  for (const key of known.flatMap(each => filter.map(each) ?? [])) {
    const found = await unlessDenied(client.range({ key: fromByteString(key), serializable }));
    if (found?.kvs.length) return true;
  }
  return false;
}

/** Reads the known keys, or else the destination's first key under each prefix, which takes longer. */
export async function hasKubernetesKeys(
  client: EtcdClient,
  filter: KeyFilter,
  { serializable = false } = {},
): Promise<boolean> {
  if (await hasKnownKubernetesKey(client, filter, { serializable })) return true;
  const registry = filter.map(KUBERNETES_PREFIX);
  for (const prefix of new Set([...(registry ? [registry] : []), ...filter.destinationPrefixes])) {
    const first = await unlessDenied(client.firstInRange({ ...keysUnder(prefix), serializable }));
    if (first === undefined) continue;
    const key = filter.unmap(toByteString(first.key ?? EMPTY_BYTES));
    if (isKubernetesObject(key, first.value ?? EMPTY_BYTES)) return true;
  }
  return false;
}

/** Examines the first few secrets. etcd compares their values itself, so none leaves the cluster. */
export async function hasEncryptedSecrets(client: EtcdClient): Promise<boolean> {
  const sample = { limit: SAMPLED_SECRETS, keys_only: true, serializable: true };
  for (const prefix of SECRET_PREFIXES) {
    const found = await unlessDenied(client.range({ ...keysUnder(prefix), ...sample }));
    const answers = (found?.kvs ?? []).map(({ key }) => isEncrypted(client, key ?? EMPTY_BYTES));
    if ((await Promise.all(answers)).includes(true)) return true;
  }
  return false;
}

/** A transaction with only comparisons adds no raft entry. */
async function isEncrypted(client: EtcdClient, key: Uint8Array): Promise<boolean> {
  const { key: lowest, range_end: highest } = keysUnder(ENCRYPTED);
  const { CompareResult, CompareTarget } = pb.Compare;
  const compare = [
    { key, target: CompareTarget.VALUE, result: CompareResult.GREATER, value: lowest },
    { key, target: CompareTarget.VALUE, result: CompareResult.LESS, value: highest },
  ];
  return (await client.txnOf({ compare })).succeeded;
}
