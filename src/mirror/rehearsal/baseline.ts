import * as z from 'zod';
import { ROOT } from '../../base/model/auth.ts';
import type { ByteString } from '../../base/model/bytes.ts';
import type { AuthState } from '../../base/model/changes.ts';
import type { EtcdClient } from '../../etcd/client/etcd-client.ts';
import { leaseIds } from '../../etcd/client/leases.ts';
import { listLearners, nameItems } from '../audit/additions.ts';
import { type AuthItem, digestOf, itemsOf, readAuthStore } from '../audit/auth-items.ts';
import { LEASE_IDS, type LeftoverRecord } from '../audit/leftover-record.ts';

/** A longer list is omitted, so that the record fits into one request. */
const MAX_LISTED = 10_000;
/** One character per byte. */
const NAMES = z.array(z.string().transform(text => text as ByteString));

/** What the standby had before its clients could add anything. Earlier releases stored only the names. */
export const BASELINE = z.object({
  users: NAMES,
  roles: NAMES,
  enabled: z.boolean().optional(),
  /** The digests of the users' roles and of the roles' permissions. */
  grants: z.array(z.string()).optional(),
  leases: LEASE_IDS.optional(),
  learners: z.array(z.string()).optional(),
});

export type Baseline = z.infer<typeof BASELINE>;

export async function readBaseline(client: EtcdClient): Promise<Baseline> {
  const baseline = baselineOf(await readAuthStore(client), await leaseIds(client));
  return { ...baseline, learners: await listLearners(client) };
}

/** The part of a baseline that outlasts the undo. */
export function knownAt(before: Baseline | undefined): Pick<LeftoverRecord, 'names' | 'learners'> {
  if (before === undefined) return {};
  const names = nameItems(before.users, before.roles).map(digestOf);
  return { names: names.length > MAX_LISTED ? undefined : names, learners: before.learners };
}

export function baselineOf(auth: AuthState, leases: readonly bigint[]): Baseline {
  const grants = itemsOf(auth).filter(({ kind }) => kind === 'grant' || kind === 'permission');
  return {
    users: [...auth.users.keys()],
    roles: [...auth.roles.keys()],
    enabled: auth.enabled,
    grants: grants.length > MAX_LISTED ? undefined : grants.map(digestOf),
    leases: leases.length > MAX_LISTED ? undefined : leases.map(String),
  };
}

/** Omits the grants of a new user and the permissions of a new role, which go with it. */
export function addedSince(before: Baseline, now: AuthState): AuthItem[] {
  const [users, roles] = [new Set(before.users), new Set(before.roles)];
  const grants = before.grants && new Set(before.grants);
  return itemsOf(now).filter(item => {
    if (item.kind === 'switch') return before.enabled === !item.enabled;
    if (item.kind === 'user') return !users.has(item.user);
    if (item.kind === 'role') return !roles.has(item.role);
    const hasOldOwner = item.kind === 'grant' ? users.has(item.user) : roles.has(item.role);
    return hasOldOwner && grants?.has(digestOf(item)) === false;
  });
}

/**
 * Returns the additions that a dedicated standby can do without.
 *
 * @param logins root and etcd-syncer's own user, which are needed if auth ends up enabled
 * @param kept --dest-keep-users
 */
export function removableSince(
  before: Baseline,
  now: AuthState,
  { logins, kept }: Record<'logins' | 'kept', readonly ByteString[]>,
): AuthItem[] {
  const needsLogins = before.enabled !== false;
  const users = new Set(needsLogins ? [...logins, ...kept] : kept);
  const roles = new Set([...users].flatMap(name => now.users.get(name)?.roles ?? []));
  if (needsLogins) roles.add(ROOT);
  return addedSince(before, now).filter(item => {
    // etcd refuses to enable auth without root, and etcd-syncer must not lock itself out.
    if (item.kind === 'switch')
      return item.enabled || logins.every(name => now.users.get(name)?.roles.includes(ROOT));
    return 'user' in item ? !users.has(item.user) : !roles.has(item.role);
  });
}
