import type { ByteString } from '../../base/model/bytes.ts';

/*
 * Tells what a key with a lease is used for, from evidence that holds across libraries. Pure.
 *
 * A lock has a name that all contenders compute, or is queued under its holder's lease. A
 * registration has an instance's address, under a name of that instance, or a format that only a
 * registry writes. An address in the value alone proves nothing, because leaders publish theirs too.
 */

/** The applications that are recognized. Each needs a setting to stay at the address that it was given. */
export const APPLICATIONS = ['go-zero', 'Patroni', 'Vault'] as const;
export type Application = (typeof APPLICATIONS)[number];

export interface LeasedKey {
  readonly key: ByteString;
  readonly lease: bigint;
}

/** A key with the start of its value. It may stand for the other keys in its folder. */
export interface Sample {
  readonly key: ByteString;
  readonly value: string;
}

export interface KeyGroup {
  readonly prefix: ByteString;
  readonly count: number;
}

/** Each list has its largest group first. */
export interface LeaseUses {
  /** Their prefixes are as short as they can be without covering a key of another list. */
  readonly registrations: readonly KeyGroup[];
  /** Locks and elections that order their waiters by create revision. */
  readonly locks: readonly KeyGroup[];
  /** Keys whose expiry lets another client take over, without a queue, and those that share a lock's lease. */
  readonly leaders: readonly KeyGroup[];
  /** They may be any of these, or data. Their prefixes cover no key of another list either. */
  readonly unknown: readonly KeyGroup[];
  readonly applications: readonly Application[];
}

export type Use = Exclude<keyof LeaseUses, 'applications'>;

/** Some libraries append the lock's name to "locks" without a separator. */
const LOCK_WORD = /(?<![a-z])(?:lock|(?:leader|master|election|mutex|owner)s?(?![a-z]))/i;
const IPV4 = String.raw`\b\d{1,3}(?:\.\d{1,3}){3}\b`;
/** A URL, a host with a port, or an Erlang node. Keys may be percent-encoded. */
const ADDRESS = new RegExp(
  String.raw`\w(?:://|%3A%2F%2F)\w|(?:${IPV4}|\]|\.[a-z][a-z\d-]{0,62}|localhost)(?::|%3A)\d{2,5}\b|@${IPV4}`,
  'i',
);
const HOST_AND_PORT = /^[\w.:[\]-]+:\d{2,5}$/;
/** etcd's naming/endpoints, whose keys some applications name like a lock's. */
const NAMING_UPDATE = /^\{"Op":\d,"Addr":/;
/** Registries whose keys need not contain an address. Each is known by its values, its paths, or both. */
const REGISTRY_FORMATS: Readonly<
  Record<string, { readonly key?: RegExp; readonly value?: RegExp }>
> = {
  'naming/endpoints': { value: NAMING_UPDATE },
  'Kratos, go-micro': {
    value: /^\{(?:"id":"[^"]*",)?"name":"[^"]*","version":"[^"]*","metadata":/,
  },
  'Kitex, Hertz': { value: /^\{"network":"\w+","address":"[^"]+","weight":/ },
  'go-zero': { key: /\.rpc\/\d+$/, value: HOST_AND_PORT },
  CoreDNS: { key: /(?:^|\/)skydns\//, value: /"host"\s*:/ },
  APISIX: { key: /\/data_plane\/server_info\/[^/]+$/ },
  Cilium: { key: /(?:^|\/)cilium\/state\/nodes\// },
  M3: { key: /(?:^|\/)_hb\// },
  Milvus: { key: /\/meta\/session\/[a-z]+-\d+$/ },
  Moleculer: { key: /\/discovery\/(?:beats|info)\//, value: /"sender":/ },
  Pitaya: { key: /\/servers\//, value: /^\{"id":"[^"]*","type":"[^"]*","metadata":/ },
  RabbitMQ: { key: /\/clusters\/[^/]+\/nodes\//, value: /"lease_id":/ },
  ShardingSphere: { key: /\/nodes\/compute_nodes\/online\// },
  stolon: { key: /\/(?:keepers|sentinels|proxies)\/info\/[^/]+$/, value: /"UID":/i },
  TiDB: { key: /\/tidb\/server\/info\/[^/]+$/ },
  tooz: { key: /(?:^|\/)tooz\/groups\// },
};
/** Unlike its nodes, Milvus' coordinators compete for one name. */
const MILVUS_COORDINATOR = /\/meta\/session\/[a-z]+coord$/;
const MEMBER_KEY = /\/members\/[^/]+$/;
const MAX_PREFIX_DEPTH = 16;

/** Locks and elections name each holder's or waiter's key after its lease. So do some registries. */
export function isNamedLikeLock(key: ByteString, lease: bigint): boolean {
  return isNamedInHex(key, lease) || key.endsWith(`/${lease}`);
}

/** etcdctl prints an ID with leading zeros, and the client libraries without. */
function isNamedInHex(key: ByteString, lease: bigint): boolean {
  const id = lease.toString(16);
  return key.endsWith(`/${id}`) || key.endsWith(`/${id.padStart(16, '0')}`);
}

/** A key without a slash is its own folder. */
export function folderOf(key: ByteString): ByteString {
  return (key.slice(0, key.lastIndexOf('/') + 1) || key) as ByteString;
}

/** @param sample of this key or of another in its folder, if one could be read */
export function useOf({ key, lease }: LeasedKey, sample?: Sample): Use {
  const value = sample?.value ?? '';
  const hasLockWord = isNamedByRole(key);
  if (isNamedInHex(key, lease))
    return NAMING_UPDATE.test(value) && !hasLockWord ? 'registrations' : 'locks';
  const hasAddress = ADDRESS.test(value) || HOST_AND_PORT.test(value);
  if (key.endsWith(`/${lease}`)) {
    if (hasLockWord) return 'locks';
    return hasAddress || hasRegistryFormat(key, value) ? 'registrations' : 'unknown';
  }
  // Any member may come to lead, and then attaches the leader key to its own lease.
  if (applicationOf(key, value) === 'Patroni') return 'leaders';
  if (ADDRESS.test(key) || (sample !== undefined && hasAddress && isNamedById(sample)))
    return hasLockWord ? 'unknown' : 'registrations';
  if (hasLockWord) return 'leaders';
  return hasRegistryFormat(key, value) ? 'registrations' : 'unknown';
}

/** False if the name alone shows that `useOf` is not exclusive, so that the value need not be read. */
export function mayBeExclusive({ key, lease }: LeasedKey): boolean {
  return isNamedInHex(key, lease) || isNamedByRole(key) || MEMBER_KEY.test(key);
}

function isNamedByRole(key: ByteString): boolean {
  return LOCK_WORD.test(key) || MILVUS_COORDINATOR.test(key);
}

function hasRegistryFormat(key: ByteString, value: string): boolean {
  return Object.values(REGISTRY_FORMATS).some(
    format => format.key?.test(key) !== false && format.value?.test(value) !== false,
  );
}

/** True if a key of this use keeps other clients waiting for as long as it exists. */
export function isExclusive(use: Use): boolean {
  return use === 'locks' || use === 'leaders';
}

/** @param samples by folder */
export function classifyLeasedKeys(
  keys: readonly LeasedKey[],
  samples: ReadonlyMap<ByteString, Sample>,
): LeaseUses {
  const sampleOf = (key: ByteString): Sample | undefined => samples.get(folderOf(key));
  const uses = withSharedLeases(
    keys.map(each => ({ ...each, use: useOf(each, sampleOf(each.key)) })),
  );
  const keysWith = (isWanted: (use: Use) => boolean): ByteString[] =>
    uses.filter(({ use }) => isWanted(use)).map(({ key }) => key);
  const foldersOf = (wanted: Use): ByteString[] => keysWith(use => use === wanted).map(folderOf);
  const freePrefixesOf = (wanted: Use): ByteString[] => {
    const taken = new Set(keysWith(use => use !== wanted).flatMap(prefixesOf));
    return keysWith(use => use === wanted).map(
      key => prefixesOf(key).find(prefix => !taken.has(prefix)) ?? key,
    );
  };
  const found = new Set(keys.map(({ key }) => applicationOf(key, sampleOf(key)?.value ?? '')));
  return {
    registrations: countPrefixes(freePrefixesOf('registrations')),
    locks: countPrefixes(foldersOf('locks')),
    leaders: countPrefixes(
      foldersOf('leaders').map(folder => folder.replace(/(?<=\/)members\/$/, '') as ByteString),
    ),
    unknown: countPrefixes(freePrefixesOf('unknown')),
    applications: APPLICATIONS.filter(name => found.has(name)),
  };
}

interface UsedKey extends LeasedKey {
  readonly use: Use;
}

/**
 * A grace renews a lease with all its keys. So if one registration shares its lease with a key that
 * is or may be a lock, its whole folder counts as that: another instance may hold the lock later.
 */
function withSharedLeases(keys: readonly UsedKey[]): readonly UsedKey[] {
  const foldersBeside = (isWanted: (use: Use) => boolean): Set<ByteString> => {
    const leases = new Set(keys.filter(({ use }) => isWanted(use)).map(({ lease }) => lease));
    const sharing = keys.filter(({ use, lease }) => use === 'registrations' && leases.has(lease));
    return new Set(sharing.map(({ key }) => folderOf(key)));
  };
  const exclusive = foldersBeside(isExclusive);
  const unknownFolders = foldersBeside(use => use === 'unknown');
  return keys.map(each => {
    if (each.use !== 'registrations') return each;
    if (exclusive.has(folderOf(each.key))) return { ...each, use: 'leaders' };
    return unknownFolders.has(folderOf(each.key)) ? { ...each, use: 'unknown' } : each;
  });
}

/** Needs both the product's own names and its own format of the value, or a path that only it uses. */
function applicationOf(key: ByteString, value: string): Application | undefined {
  if (/\/core\/lock\/[0-9a-f]+$/.test(key)) return 'Vault';
  if (MEMBER_KEY.test(key) && value.includes('"api_url"')) return 'Patroni';
  return /\.rpc\/\d+$/.test(key) && HOST_AND_PORT.test(value) ? 'go-zero' : undefined;
}

function isNamedById({ key, value }: Sample): boolean {
  const name = key.slice(key.lastIndexOf('/') + 1);
  return [...value.matchAll(/"id"\s*:\s*"([^"]+)"/gi)].some(([, id]) => id === name);
}

/** Returns "/a/" and "/a/b/" for "/a/b/c". */
function prefixesOf(key: ByteString): ByteString[] {
  const prefixes: ByteString[] = [];
  let slash = key.indexOf('/', 1);
  while (slash !== -1 && prefixes.length < MAX_PREFIX_DEPTH) {
    prefixes.push(key.slice(0, slash + 1) as ByteString);
    slash = key.indexOf('/', slash + 1);
  }
  return prefixes;
}

function countPrefixes(prefixes: readonly ByteString[]): KeyGroup[] {
  const counts = new Map<ByteString, number>();
  for (const prefix of prefixes.toSorted()) counts.set(prefix, (counts.get(prefix) ?? 0) + 1);
  return [...counts]
    .map(([prefix, count]) => ({ prefix, count }))
    .sort((a, b) => b.count - a.count);
}
