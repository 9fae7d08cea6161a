import { type ByteString, fromByteString, prefixEnd } from '../../../base/model/bytes.ts';
import type { AuthState, Permission } from '../../../base/model/changes.ts';
import type { KeyFilter } from '../../../base/model/key-filter.ts';
import { FROM_KEY, type KeyRange, requestRange } from '../../../base/model/ranges.ts';
import { checkpointKey } from '../../../checkpoint/checkpoint.ts';
import { isActive } from '../../../checkpoint/upstream.ts';
import type { EtcdClient } from '../../../etcd/client/etcd-client.ts';
import { readAuth } from '../../../etcd/client/read-auth.ts';
import { type AuthRules, removableAuth } from '../../../ownership/ownership.ts';
import { findPairs, parentPrefixOf } from './other-pairs.ts';

/* Finds out whether a destination also serves tenants that have nothing to do with the pair's source. */

interface TenantSearch {
  readonly client: EtcdClient;
  readonly filter: KeyFilter;
  /** The source's. */
  readonly clusterId: bigint;
  /** The users and roles that may have come from the source. */
  readonly source: AuthState;
  readonly rules: AuthRules;
}

/** True if the destination has a key outside the pair's, or a user of its own for such keys. */
export async function hasOtherTenants(search: TenantSearch): Promise<boolean> {
  const { client, filter, source, rules } = search;
  if (filter.isIdentity) return false;
  const ranges = rangesOutside(filter, await exemptPrefixes(search));
  for (const { start, end = FROM_KEY } of ranges) {
    const range = { key: fromByteString(start), range_end: fromByteString(end) };
    if (await client.firstInRange({ ...range, keys_only: true })) return true;
  }
  const names = await client.userNames();
  if (names.every(name => source.users.has(name))) return false;
  const existing = await readAuth(client);
  const { users, roles } = removableAuth(source, existing, rules);
  return users
    .flatMap(name => existing.users.get(name)?.roles ?? [])
    .filter(name => roles.includes(name))
    .flatMap(name => existing.roles.get(name)?.permissions ?? [])
    .some(permission => ranges.some(range => isWithin(permission, range)));
}

/** etcd-syncer's own keys, and those that other pairs replicate from the same source, with the same users. */
async function exemptPrefixes({ client, filter, clusterId }: TenantSearch): Promise<ByteString[]> {
  const parent = parentPrefixOf(filter.checkpointPrefix);
  const own = checkpointKey(filter.checkpointPrefix, clusterId);
  const siblings = [...(await findPairs(client, clusterId, parent))].flatMap(([key, each]) =>
    key !== own && isActive(each) ? (each.policy.prefix ?? []) : [],
  );
  return [parent, ...siblings];
}

/** Returns the destination's ranges that are neither replicated nor under an exempt prefix. */
export function rangesOutside(filter: KeyFilter, exempt: readonly ByteString[]): KeyRange[] {
  const excluded = filter.selection.excludePrefixes
    .flatMap(prefix => filter.mapRange(prefix, prefixEnd(prefix) ?? FROM_KEY) ?? [])
    .filter(({ key }) => !exempt.some(prefix => key.startsWith(prefix)))
    .flatMap(({ key, rangeEnd }) => requestRange(key, rangeEnd) ?? []);
  const gaps: KeyRange[] = [];
  let start = FROM_KEY;
  for (const prefix of [...filter.destinationPrefixes, ...exempt].sort()) {
    if (prefix > start) gaps.push({ start, end: prefix });
    const end = prefixEnd(prefix);
    if (end === undefined) return [...gaps, ...excluded];
    if (end > start) start = end;
  }
  return [...gaps, { start, end: undefined }, ...excluded];
}

function isWithin({ key, rangeEnd }: Permission, { start, end }: KeyRange): boolean {
  const last = requestRange(key, rangeEnd)?.end;
  return key >= start && (end === undefined || (last !== undefined && last <= end));
}
