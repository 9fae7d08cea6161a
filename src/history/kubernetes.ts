import * as z from 'zod';
import { type ByteString, utf8ToByteString } from '../base/model/bytes.ts';
import { formatCountOf } from '../base/util/units.ts';
import { Reader, WireError, WireType } from '../etcd/wire/cursor.ts';

/* How kube-apiserver lays out its keys and values in etcd. */

/** A *root* is an API server's --etcd-prefix, with a final slash. */
export const DEFAULT_ROOT = '/registry/' as ByteString;
/** Every API server creates this key under its root, and refuses to delete it. */
const ROOT_MARK = 'namespaces/default';
const DEFINITIONS = 'apiextensions.k8s.io/customresourcedefinitions/';
const API_SERVICES = 'apiregistration.k8s.io/apiservices/';
/** How a value begins in each encoding but JSON. */
export const PROTOBUF = 'k8s\0';
export const CBOR = '\xd9\xd9\xf7';
export const ENCRYPTED = 'k8s:enc:';
const UNREADABLE_STARTS = [ENCRYPTED, CBOR];
/** These identify an object under any root. Custom resources and their definitions are JSON. */
const VALUE_STARTS = [
  PROTOBUF,
  '{"apiVersion":',
  '{"kind":"CustomResourceDefinition"',
  ...UNREADABLE_STARTS,
];

/** Field numbers of runtime.Unknown, of any object, of ObjectMeta and of OwnerReference. */
const UNKNOWN = { raw: 2 };
const OBJECT = { metadata: 1 };
const META = { uid: 5, deletionTimestamp: 9, ownerReferences: 13, finalizers: 14 };
const OWNER = { kind: 1, name: 3, uid: 4, apiVersion: 5 };

const OWNER_JSON = z.object({
  apiVersion: z.string(),
  kind: z.string(),
  name: z.string(),
  uid: z.string(),
});
const OBJECT_JSON = z.object({
  metadata: z.object({
    uid: z.string().default(''),
    deletionTimestamp: z.string().nullish(),
    ownerReferences: z.array(OWNER_JSON).nullish(),
    finalizers: z.array(z.string()).nullish(),
  }),
});

/** The built-in owners. Only for these does a reference tell the key. */
const WORKLOADS: ReadonlyMap<string, string> = new Map([
  ['apps/v1 Deployment', 'deployments'],
  ['apps/v1 ReplicaSet', 'replicasets'],
  ['apps/v1 StatefulSet', 'statefulsets'],
  ['apps/v1 DaemonSet', 'daemonsets'],
  ['batch/v1 Job', 'jobs'],
  ['batch/v1 CronJob', 'cronjobs'],
]);

/** What a deletion releases outside etcd, by the prefix of the objects' keys. */
const LOSSES = [
  [
    'services/specs/',
    'Service',
    'node ports may since have been given to other Services, and load balancers get new addresses',
  ],
  [
    'persistentvolumeclaims/',
    'PersistentVolumeClaim',
    'a volume with the reclaim policy Delete is gone, and a retained one may have to be bound again',
  ],
  ['persistentvolumes/', 'PersistentVolume', 'storage that was deleted stays deleted'],
] as const;

export type Owner = z.infer<typeof OWNER_JSON>;

export interface Metadata {
  readonly uid: string;
  /** True if the object has a deletionTimestamp. */
  readonly isTerminating: boolean;
  readonly owners: readonly Owner[];
  readonly finalizers: readonly string[];
}

export function isKubernetes(key: ByteString, value: Uint8Array | undefined): boolean {
  return (
    key.startsWith(DEFAULT_ROOT) || (value !== undefined && startsWithAny(value, VALUE_STARTS))
  );
}

/** True for an object whose metadata is hidden, usually by encryption at rest. */
export function isUnreadable(value: Uint8Array): boolean {
  return startsWithAny(value, UNREADABLE_STARTS);
}

/** Returns undefined unless the value is a readable object. */
export function metadataOf(key: ByteString, value: Uint8Array): Metadata | undefined {
  if (!isKubernetes(key, value) || isUnreadable(value)) return undefined;
  try {
    return startsWithAny(value, [PROTOBUF]) ? decodeProtobuf(value) : decodeJson(value);
  } catch (error) {
    if (error instanceof WireError || error instanceof SyntaxError) return undefined;
    throw error;
  }
}

export function rootMarkOf(root: ByteString): ByteString {
  return (root + ROOT_MARK) as ByteString;
}

export function rootMarkedBy(key: ByteString): ByteString | undefined {
  return key.endsWith(`/${ROOT_MARK}`)
    ? (key.slice(0, -ROOT_MARK.length) as ByteString)
    : undefined;
}

export function namespaceKey(root: ByteString, name: string): ByteString {
  return `${root}namespaces/${utf8ToByteString(name)}` as ByteString;
}

/** @param key of an object */
export function isNamespace(key: ByteString): boolean {
  return /\/namespaces\/[^/]+$/.test(key);
}

export function isEvent(key: ByteString): boolean {
  return /\/events\/[^/]+\/[^/]+$/.test(key);
}

/** True for an object that the API server itself may replace with an equal one, as it does for a new definition. */
export function isDerived(key: ByteString): boolean {
  return key.includes(`/${API_SERVICES}`);
}

/** An object's key is RESOURCE/NAMESPACE/NAME, or RESOURCE/NAME. The resource may follow a group. */
function partsOf(root: ByteString, key: ByteString): { resource: string[]; names: string[] } {
  const parts = key.startsWith(root) ? key.slice(root.length).split('/') : [];
  const length = parts[0]?.includes('.') || parts[0] === 'services' ? 2 : 1;
  return { resource: parts.slice(0, length), names: parts.slice(length) };
}

function namespaceOf(root: ByteString, key: ByteString): string | undefined {
  const [namespace, name] = partsOf(root, key).names;
  return name === undefined ? undefined : namespace;
}

/** Returns the prefix of all objects of this one's resource. Without a root, it has to be namespaced. */
export function resourceOf(root: ByteString | undefined, key: ByteString): ByteString {
  if (root === undefined) return key.replace(/([^/]+\/)?[^/]*$/, '') as ByteString;
  return `${root}${partsOf(root, key).resource.join('/')}/` as ByteString;
}

/** Returns the prefix of all objects of this one's API group; undefined unless its key has a group. */
export function groupOf(root: ByteString, key: ByteString): ByteString | undefined {
  const [group] = partsOf(root, key).resource;
  return group?.includes('.') ? (`${root}${group}/` as ByteString) : undefined;
}

/** Returns the key of a custom resource's definition; undefined for a built-in resource. */
export function definitionOf(root: ByteString, key: ByteString): ByteString | undefined {
  const [group = '', plural] = partsOf(root, key).resource;
  const isCustom =
    group.includes('.') && ![DEFINITIONS, API_SERVICES].includes(`${group}/${plural}/`);
  return isCustom ? (`${root}${DEFINITIONS}${plural}.${group}` as ByteString) : undefined;
}

/** Returns the prefix of the objects that a definition describes; undefined for any other key. */
export function definedResourceOf(root: ByteString, key: ByteString): ByteString | undefined {
  if (!key.startsWith(root + DEFINITIONS)) return undefined;
  const [plural, ...group] = key.slice(root.length + DEFINITIONS.length).split('.');
  return `${root}${group.join('.')}/${plural}/` as ByteString;
}

/** An APIService is named VERSION.GROUP. The core group's name is empty. */
export function apiServiceKey(root: ByteString, apiVersion: string): ByteString {
  const [version, group = ''] = apiVersion.split('/').reverse();
  return `${root}${API_SERVICES}${version}.${group}` as ByteString;
}

/** Returns the objects whose deletion includes this one: its namespace, and its kind's definition. */
export function containersOf(
  root: ByteString,
  key: ByteString,
): { name: string; key: ByteString }[] {
  const namespace = namespaceOf(root, key);
  const definition = definitionOf(root, key);
  return [
    ...(namespace ? [{ name: 'namespace', key: namespaceKey(root, namespace) }] : []),
    ...(definition ? [{ name: 'CustomResourceDefinition', key: definition }] : []),
  ];
}

/** Selects a namespace and its objects. */
export function inNamespace(root: ByteString, name: string): (key: ByteString) => boolean {
  const own = namespaceKey(root, name);
  return key => key === own || namespaceOf(root, key) === name;
}

/** Returns undefined unless the owner is a built-in workload. */
export function ownerKey(
  root: ByteString,
  dependent: ByteString,
  owner: Owner,
): ByteString | undefined {
  const resource = WORKLOADS.get(`${owner.apiVersion} ${owner.kind}`);
  const namespace = namespaceOf(root, dependent);
  if (resource === undefined || namespace === undefined) return undefined;
  return `${root}${resource}/${namespace}/${utf8ToByteString(owner.name)}` as ByteString;
}

/** Says what does not come back with the objects that have these keys. */
export function describeLosses(restored: readonly ByteString[]): string[] {
  return LOSSES.flatMap(([resource, kind, loss]) => {
    const count = restored.filter(key => key.includes(`/${resource}`)).length;
    return count === 0
      ? []
      : `for ${formatCountOf(count, kind)}, only the object comes back: ${loss}`;
  });
}

function startsWithAny(value: Uint8Array, starts: readonly string[]): boolean {
  const start = String.fromCharCode(...value.subarray(0, 40));
  return starts.some(each => start.startsWith(each));
}

function decodeJson(value: Uint8Array): Metadata | undefined {
  const { data } = OBJECT_JSON.safeParse(JSON.parse(Buffer.from(value).toString()));
  if (data === undefined) return undefined;
  const { uid, deletionTimestamp, ownerReferences, finalizers } = data.metadata;
  return {
    uid,
    isTerminating: Boolean(deletionTimestamp),
    owners: ownerReferences ?? [],
    finalizers: finalizers ?? [],
  };
}

function decodeProtobuf(value: Uint8Array): Metadata | undefined {
  const [object] = fieldsOf(value.subarray(PROTOBUF.length), UNKNOWN.raw);
  const [meta] = object === undefined ? [] : fieldsOf(object, OBJECT.metadata);
  if (meta === undefined) return undefined;
  const textOf = (bytes: Uint8Array): string => Buffer.from(bytes).toString();
  const textIn = (message: Uint8Array, field: number): string =>
    fieldsOf(message, field).map(textOf).at(-1) ?? '';
  return {
    uid: textIn(meta, META.uid),
    isTerminating: fieldsOf(meta, META.deletionTimestamp).length > 0,
    owners: fieldsOf(meta, META.ownerReferences).map(owner => ({
      apiVersion: textIn(owner, OWNER.apiVersion),
      kind: textIn(owner, OWNER.kind),
      name: textIn(owner, OWNER.name),
      uid: textIn(owner, OWNER.uid),
    })),
    finalizers: fieldsOf(meta, META.finalizers).map(textOf),
  };
}

/** Returns each occurrence of a length-delimited field. */
export function fieldsOf(message: Uint8Array, field: number): Uint8Array[] {
  const found: Uint8Array[] = [];
  for (const reader = new Reader(message); !reader.done;) {
    const tag = reader.tag();
    if (tag === field * 8 + WireType.Bytes) found.push(reader.slice());
    else reader.skip(tag);
  }
  return found;
}
