import type { ByteString } from '../base/model/bytes.ts';
import type { AuthMutation, AuthState, Permission, Role, User } from '../base/model/changes.ts';
import type { Deletable } from './auth-scope.ts';

/**
 * Returns the mutations that turn one auth store into another, with additions before deletions.
 * Auth is disabled first and enabled last, because root cannot be removed while it is enabled. A
 * password that is 'unknown' in `before` is set again.
 *
 * @param deletable the users and roles to delete if `after` lacks them. Any others may have been
 *   created at the destination by someone else, and are kept.
 */
export function authDifference(
  before: AuthState,
  after: AuthState,
  deletable: Deletable,
): AuthMutation[] {
  const changes: AuthMutation[] = [];
  if (before.enabled && !after.enabled) changes.push({ kind: 'disable' });
  for (const role of after.roles.values()) changes.push(...roleChanges(before.roles, role));
  for (const user of after.users.values()) changes.push(...userChanges(before.users, user));
  for (const name of before.users.keys()) {
    if (!after.users.has(name) && deletable.users.has(name))
      changes.push({ kind: 'user-delete', name });
  }
  for (const name of before.roles.keys()) {
    if (!after.roles.has(name) && deletable.roles.has(name))
      changes.push({ kind: 'role-delete', name });
  }
  if (!before.enabled && after.enabled) changes.push({ kind: 'enable' });
  return changes;
}

/** Fills in what cannot be read from a cluster, for the users that are known to match `known`. */
export function withPasswordsOf(read: AuthState, known: AuthState['users']): AuthState {
  const users = [...read.users].map(
    ([name, user]) => [name, { ...(known.get(name) ?? user), roles: user.roles }] as const,
  );
  return { ...read, users: new Map(users) };
}

function* roleChanges(roles: ReadonlyMap<ByteString, Role>, role: Role): Generator<AuthMutation> {
  const { name, permissions } = role;
  const before = roles.get(name)?.permissions ?? [];
  if (!roles.has(name)) yield { kind: 'role-add', name };
  for (const permission of permissions) {
    if (before.some(existing => isSamePermission(existing, permission))) continue;
    const { key, rangeEnd } = permission;
    const sameKey = before.filter(existing => existing.key === key);
    // etcd finds only one of several permissions on the same key, so a grant would duplicate the
    // other instead of updating it.
    if (sameKey.length > 1 && sameKey.some(existing => existing.rangeEnd === rangeEnd)) {
      yield { kind: 'role-revoke-permission', name, key, rangeEnd };
    }
    yield { kind: 'role-grant-permission', name, permission };
  }
  for (const { key, rangeEnd } of before) {
    if (!permissions.some(wanted => wanted.key === key && wanted.rangeEnd === rangeEnd)) {
      yield { kind: 'role-revoke-permission', name, key, rangeEnd };
    }
  }
}

function* userChanges(users: ReadonlyMap<ByteString, User>, user: User): Generator<AuthMutation> {
  const { name, roles } = user;
  const existing = users.get(name);
  // etcd cannot convert between a user with a password and one without, so the user is recreated.
  const before = existing !== undefined && isSameKind(existing, user) ? existing : undefined;
  if (existing !== undefined && before === undefined) yield { kind: 'user-delete', name };
  if (before === undefined) yield { kind: 'user-add', user };
  else if (user.noPassword !== true && !hasSamePassword(before, user))
    yield { kind: 'user-change-password', user };
  for (const role of roles) {
    if (before?.roles.includes(role) !== true) yield { kind: 'user-grant-role', user: name, role };
  }
  for (const role of before?.roles ?? []) {
    if (!roles.includes(role)) yield { kind: 'user-revoke-role', user: name, role };
  }
}

function isSamePermission(a: Permission, b: Permission): boolean {
  return a.permType === b.permType && a.key === b.key && a.rangeEnd === b.rangeEnd;
}

/**
 * Returns true if both users have a password, or neither has. The destination does not reveal this,
 * so a user that was read from it is assumed to have one.
 */
function isSameKind(existing: User, user: User): boolean {
  return (existing.noPassword === true) === (user.noPassword === true);
}

function hasSamePassword(before: User, after: User): boolean {
  if (before.password === 'unknown' || after.password === 'unknown') {
    return before.password === after.password;
  }
  return Buffer.compare(before.password, after.password) === 0;
}
