import type { ByteString } from '../../base/model/bytes.ts';

/* Tells from the keys that have a lease what a cluster's clients use it for. Pure. */

/** The applications that are recognized. Each needs a setting to stay at the address that it was given. */
export const APPLICATIONS = ['go-zero', 'Patroni', 'Vault'] as const;
export type Application = (typeof APPLICATIONS)[number];

export interface LeasedKey {
  readonly key: ByteString;
  readonly lease: bigint;
}

export interface KeyGroup {
  readonly prefix: ByteString;
  readonly count: number;
}

/** Each list has its largest group first. */
export interface LeaseUses {
  /** Their prefixes are as short as they can be without covering a lock or a leader key. */
  readonly registrations: readonly KeyGroup[];
  /** Locks and elections that order their waiters by create revision. */
  readonly locks: readonly KeyGroup[];
  /** Keys whose expiry lets another client take over, without a queue of waiters. */
  readonly leaders: readonly KeyGroup[];
  readonly applications: readonly Application[];
}

interface Use {
  readonly list: Exclude<keyof LeaseUses, 'applications'>;
  readonly application?: Application;
}

const LEADER_KEY = /(?:^|[/_.-])(?:leader|master|lock)$|(?:^|\/)(?:leaders?|locks?|elections?)\//i;
const MEMBER_KEY = /\/members\/[^/]+$/;
/** The address in the JSON of etcd's naming/endpoints, Kratos and SkyDNS. */
const ADDRESS_FIELD = /"(?:Addr|endpoints|host)"\s*:/;
const MAX_PREFIX_DEPTH = 16;

/** etcd's locks and elections name each holder's or waiter's key after its lease: NAME/HEX_ID. */
export function isNamedLikeLock(key: ByteString, lease: bigint): boolean {
  return key.endsWith(`/${lease.toString(16)}`);
}

/** Some registries use a lock's kind of name, so this also needs `values`, as `classifyLeasedKeys` does. */
export function isLock(key: LeasedKey, values: ReadonlyMap<ByteString, string>): boolean {
  return useOf(key, values.get(folderOf(key.key))).list === 'locks';
}

/** Decides by the name alone. See `LeaseUses.leaders`. */
export function isLeaderKey(key: LeasedKey): boolean {
  return useOf(key).list === 'leaders';
}

/** True if the name alone does not say what the key is for. */
export function needsValue({ key, lease }: LeasedKey): boolean {
  return isNamedLikeLock(key, lease) || MEMBER_KEY.test(key);
}

/** A key without a slash is its own folder. */
export function folderOf(key: ByteString): ByteString {
  return (key.slice(0, key.lastIndexOf('/') + 1) || key) as ByteString;
}

/** @param values by folder, the value of one of its keys that `needsValue` */
export function classifyLeasedKeys(
  keys: readonly LeasedKey[],
  values: ReadonlyMap<ByteString, string>,
): LeaseUses {
  const uses = keys.map(each => ({ ...each, ...useOf(each, values.get(folderOf(each.key))) }));
  const keysIn = (list: Use['list']): ByteString[] =>
    uses.filter(use => use.list === list).map(({ key }) => key);
  const [locks, leaders] = [keysIn('locks'), keysIn('leaders')];
  const taken = new Set([...locks, ...leaders].flatMap(prefixesOf));
  const freePrefixOf = (key: ByteString): ByteString =>
    prefixesOf(key).find(prefix => !taken.has(prefix)) ?? key;
  return {
    registrations: countPrefixes(keysIn('registrations').map(freePrefixOf)),
    locks: countPrefixes(locks.map(folderOf)),
    leaders: countPrefixes(
      leaders.map(key => key.replace(MEMBER_KEY, '/') as ByteString).map(folderOf),
    ),
    applications: APPLICATIONS.filter(name => uses.some(use => use.application === name)),
  };
}

function useOf({ key, lease }: LeasedKey, value = ''): Use {
  if (isNamedLikeLock(key, lease)) {
    if (key.includes('/core/lock/')) return { list: 'locks', application: 'Vault' };
    const isRegistration = ADDRESS_FIELD.test(value) && !LEADER_KEY.test(key);
    return { list: isRegistration ? 'registrations' : 'locks' };
  }
  if (key.endsWith(`/${lease}`)) return { list: 'registrations', application: 'go-zero' };
  // Patroni attaches the leader key to the lease of whichever member leads.
  if (MEMBER_KEY.test(key) && value.includes('"api_url"'))
    return { list: 'leaders', application: 'Patroni' };
  return { list: LEADER_KEY.test(key) ? 'leaders' : 'registrations' };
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
