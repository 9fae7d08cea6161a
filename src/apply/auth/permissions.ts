import { isAdmin } from '../../base/model/auth.ts';
import type { ByteString } from '../../base/model/bytes.ts';
import type { AuthState, User } from '../../base/model/changes.ts';
import { FROM_KEY, successor } from '../../base/model/ranges.ts';
import { Refusal } from '../refusal.ts';
import type { Semantics } from '../types.ts';
import { type Interval, IntervalTree } from './interval-tree.ts';

/*
 * A port of etcd's permission checks. Members check permissions when they apply an entry, so the
 * log also holds requests that were denied, and etcd-syncer must deny exactly the same ones. A
 * denial is thrown as a `Refusal`.
 */

/** The sender of a request, as recorded in the header by the member that received it. */
export interface Caller {
  readonly username: ByteString;
  readonly authRevision: number;
}

const READ = 0;
const WRITE = 1;
const READWRITE = 2;

type Access = 'read' | 'write';

/**
 * Checks access to a key range (authStore.isOpPermitted). The auth revision is checked for every
 * user, including root. Throws Refusal.
 *
 * @param rangeEnd as in a request: '' for the single key, '\0' for all keys from `key` on
 */
export function checkAccess(
  auth: AuthState,
  caller: Caller,
  key: ByteString,
  rangeEnd: ByteString,
  access: Access,
  semantics: Pick<Semantics, 'permissionsSortedByEnd'>,
): void {
  if (!auth.enabled) return;
  if (caller.authRevision === 0) throw new Refusal('user name is empty');
  if (caller.authRevision < auth.revision) throw new Refusal('revision of auth store is old');
  const user = auth.users.get(caller.username);
  if (user === undefined) throw new Refusal('permission denied');
  if (isAdmin(user)) return;
  if (!covers(auth, user, key, rangeEnd, access, semantics.permissionsSortedByEnd))
    throw new Refusal('permission denied');
}

/**
 * Checks for the root role (authStore.IsAdminPermitted), ignoring the auth revision. Throws
 * Refusal.
 */
export function checkAdmin(auth: AuthState, caller: Caller): void {
  if (!auth.enabled) return;
  if (caller.username === '') throw new Refusal('user name is empty');
  const user = auth.users.get(caller.username);
  if (user === undefined || !isAdmin(user)) throw new Refusal('permission denied');
}

export function callerIsAdmin(auth: AuthState, caller: Caller): boolean {
  const user = auth.users.get(caller.username);
  return user !== undefined && isAdmin(user);
}

/** A user's read and write permissions, merged across all its roles. */
interface MergedPermissions {
  readonly read: IntervalTree;
  readonly write: IntervalTree;
}

/**
 * Cached per immutable version of the auth state, much as etcd keeps its rangePermCache between
 * mutations.
 */
type MergedByUser = WeakMap<AuthState, Map<ByteString, MergedPermissions>>;
const MERGED: MergedByUser = new WeakMap();
const MERGED_SORTED_BY_END: MergedByUser = new WeakMap();

function mergedPermissions(auth: AuthState, user: User, sortsByEnd: boolean): MergedPermissions {
  const cache = sortsByEnd ? MERGED_SORTED_BY_END : MERGED;
  let byUser = cache.get(auth);
  if (byUser === undefined) {
    byUser = new Map();
    cache.set(auth, byUser);
  }
  let merged = byUser.get(user.name);
  if (merged === undefined) {
    merged = merge(auth, user, sortsByEnd);
    byUser.set(user.name, merged);
  }
  return merged;
}

/**
 * Merges roles in the user's order and permissions in each role's order, skipping roles that do not
 * exist (getMergedPerms in range_perm_cache.go).
 */
function merge(auth: AuthState, user: User, sortsByEnd: boolean): MergedPermissions {
  const read = new IntervalTree(sortsByEnd);
  const write = new IntervalTree(sortsByEnd);
  for (const name of user.roles) {
    for (const { permType, key, rangeEnd } of auth.roles.get(name)?.permissions ?? []) {
      const interval = rangeEnd === '' ? point(key) : { begin: key, end: toBound(rangeEnd) };
      if (permType === READ || permType === READWRITE) read.insert(interval);
      if (permType === WRITE || permType === READWRITE) write.insert(interval);
    }
  }
  return { read, write };
}

/**
 * True if the user's roles grant this access to the key or to the whole range (checkKeyPoint and
 * checkKeyInterval in range_perm_cache.go).
 */
function covers(
  auth: AuthState,
  user: User,
  key: ByteString,
  rangeEnd: ByteString,
  access: Access,
  sortsByEnd: boolean,
): boolean {
  const tree = mergedPermissions(auth, user, sortsByEnd)[access];
  if (rangeEnd === '') return tree.intersects(point(key));
  return tree.contains({ begin: key, end: toBound(rangeEnd) });
}

function point(key: ByteString): Interval {
  return { begin: key, end: successor(key) };
}

/**
 * Converts a range end to an interval bound. Infinity is a single zero byte in a request, and '' in
 * a bound.
 */
function toBound(rangeEnd: ByteString): ByteString {
  return rangeEnd === FROM_KEY ? ('' as ByteString) : rangeEnd;
}
