import * as z from 'zod';
import { WireError } from '../etcd/wire/cursor.ts';
import { CBOR, ENCRYPTED, fieldsOf, PROTOBUF } from './kubernetes.ts';

/*
 * The form in which kube-apiserver has stored an object. Any client of etcd may have written the
 * value, so nothing here throws on its contents. Pure.
 */

/** The provider, its version and the key's name, in plain text. */
const ENCRYPTION_PREFIX = /^k8s:enc:((?:[^:]+:){2}[^:]+):/;
/** Its prefix names only the plugin, which may have had any number of keys. */
const KMS_V2 = 'kms:v2:';
const HEAD_BYTES = 512;
/** The API server's own limit. */
const MAX_KEY_ID_BYTES = 1024;
/** An optional group, which is a DNS name, and a version, which is a DNS label. */
const API_VERSION = /^(?:[a-z0-9.-]{1,253}\/)?[a-z0-9-]{1,63}$/;

/** Field numbers of runtime.Unknown, of its TypeMeta, and of KMS v2's EncryptedObject. */
const UNKNOWN = { typeMeta: 1 };
const TYPE_META = { apiVersion: 1 };
const ENCRYPTED_OBJECT = { keyId: 2 };

const OBJECT_JSON = z.object({ apiVersion: z.string() });
const DEFINITION_JSON = z.object({
  spec: z.object({
    group: z.string(),
    /** Old API servers stored a definition with only this one. */
    version: z.string().optional(),
    versions: z.array(z.object({ name: z.string() })).nullish(),
  }),
});

export type StoredForm =
  /** `apiVersion` is undefined if the value is not an object. */
  | { readonly kind: 'plain'; readonly apiVersion: string | undefined }
  /** `key` is "aescbc:v1:key1" or "kms:v2:vault:KEY_ID", for example. The API version is hidden. */
  | { readonly kind: 'encrypted'; readonly key: string }
  | { readonly kind: 'cbor' }
  /** It begins like ciphertext, but names no key. */
  | { readonly kind: 'damaged' };

export function storedFormOf(value: Uint8Array): StoredForm {
  const head = latin1(value.subarray(0, HEAD_BYTES));
  if (head.startsWith(CBOR)) return { kind: 'cbor' };
  if (head.startsWith(ENCRYPTED)) {
    const key = unlessMalformed(() => encryptionKeyOf(value, head));
    return key === undefined ? { kind: 'damaged' } : { kind: 'encrypted', key };
  }
  const given = unlessMalformed(() => apiVersionOf(value, head));
  return { kind: 'plain', apiVersion: API_VERSION.test(given ?? '') ? given : undefined };
}

/**
 * Returns the API versions in which a CustomResourceDefinition lets its objects be stored, whether it
 * serves them or not; undefined if the definition cannot be read.
 */
export function definedVersionsOf(definition: Uint8Array): readonly string[] | undefined {
  const spec = DEFINITION_JSON.safeParse(unlessMalformed(() => parseJson(definition))).data?.spec;
  const names = spec?.versions?.map(({ name }) => name) ?? (spec?.version ? [spec.version] : []);
  return spec && names.map(name => `${spec.group}/${name}`);
}

function encryptionKeyOf(value: Uint8Array, head: string): string | undefined {
  const [prefix = '', name] = ENCRYPTION_PREFIX.exec(head) ?? [];
  if (!name?.startsWith(KMS_V2)) return name;
  const keyId = fieldsOf(value.subarray(prefix.length), ENCRYPTED_OBJECT.keyId).at(-1);
  const isValid = keyId !== undefined && keyId.length > 0 && keyId.length <= MAX_KEY_ID_BYTES;
  return isValid ? `${name}:${latin1(keyId)}` : undefined;
}

function apiVersionOf(value: Uint8Array, head: string): string | undefined {
  if (!head.startsWith(PROTOBUF)) return OBJECT_JSON.safeParse(parseJson(value)).data?.apiVersion;
  const typeMeta = fieldsOf(value.subarray(PROTOBUF.length), UNKNOWN.typeMeta).at(-1);
  const apiVersion = typeMeta && fieldsOf(typeMeta, TYPE_META.apiVersion).at(-1);
  return apiVersion && latin1(apiVersion);
}

function unlessMalformed<T>(decode: () => T): T | undefined {
  try {
    return decode();
  } catch (error) {
    if (error instanceof WireError || error instanceof SyntaxError) return undefined;
    throw error;
  }
}

function parseJson(value: Uint8Array): unknown {
  return JSON.parse(Buffer.from(value).toString());
}

/** Unlike UTF-8, it never gives two different names the same text. */
function latin1(bytes: Uint8Array): string {
  return Buffer.from(bytes).toString('latin1');
}
