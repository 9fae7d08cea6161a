import { type ByteString, fromByteString } from '../../../base/model/bytes.ts';
import type { AuthMutation, AuthState, Role, User } from '../../../base/model/changes.ts';
import { nameText } from './auth-subject.ts';

/* Finds the users and roles that lose something in a series of changes, and formats them for a save. Pure. */

/** In the order of etcd's `Permission.Type`, and named as etcdctl takes them. */
const PERMISSION_TYPES = ['read', 'write', 'readwrite'];

/** The users and roles as they were before the changes. */
export interface ReplacedAuth {
  readonly users: readonly User[];
  readonly roles: readonly Role[];
}

/** A change that only adds to a user or role replaces nothing. */
export function findReplacedAuth(
  existing: AuthState,
  changes: readonly AuthMutation[],
): ReplacedAuth {
  const [users, roles] = [new Set(findLostPasswords(existing, changes)), new Set<ByteString>()];
  for (const change of changes) {
    if (change.kind === 'user-revoke-role') users.add(change.user);
    if (change.kind === 'role-revoke-permission') roles.add(change.name);
    if (change.kind === 'role-grant-permission') {
      // A grant replaces the role's permission for the same range.
      const { key, rangeEnd } = change.permission;
      const before = existing.roles.get(change.name)?.permissions ?? [];
      if (before.some(each => each.key === key && each.rangeEnd === rangeEnd))
        roles.add(change.name);
    }
    if (change.kind === 'role-delete') {
      roles.add(change.name);
      // etcd also takes a deleted role from every user.
      for (const user of existing.users.values())
        if (user.roles.includes(change.name)) users.add(user.name);
    }
  }
  return {
    users: [...users].flatMap(name => existing.users.get(name) ?? []),
    roles: [...roles].flatMap(name => existing.roles.get(name) ?? []),
  };
}

/** Returns the users that are deleted, or that get a password which may differ from their present one. */
export function findLostPasswords(
  existing: AuthState,
  changes: readonly AuthMutation[],
): ByteString[] {
  return changes.flatMap(change => {
    if (change.kind === 'user-delete') return [change.name];
    if (change.kind !== 'user-change-password') return [];
    const { name, password } = change.user;
    const before = existing.users.get(name)?.password ?? 'unknown';
    const isKnown = before !== 'unknown' && password !== 'unknown';
    return isKnown && Buffer.compare(before, password) === 0 ? [] : [name];
  });
}

/** The lines of auth.jsonl. Roles come first, because a user can only be granted an existing one. */
export function authLinesOf({ users, roles }: ReplacedAuth): string[] {
  return [...roles.map(roleFields), ...users.map(userFields)].map(
    fields => `${JSON.stringify(fields)}\n`,
  );
}

function roleFields({ name, permissions }: Role): object {
  return {
    role: nameText(name),
    permissions: permissions.map(({ permType, key, rangeEnd }) => ({
      type: PERMISSION_TYPES[permType],
      key: fromByteString(key).toString(),
      range_end: fromByteString(rangeEnd).toString(),
      key_base64: btoa(key),
      range_end_base64: btoa(rangeEnd),
    })),
  };
}

function userFields({ name, roles, password, noPassword }: User): object {
  const hasHash = password !== 'unknown' && password.length > 0;
  return {
    user: nameText(name),
    roles: roles.map(nameText),
    ...(noPassword && { no_password: true }),
    ...(hasHash && { password_hash_base64: Buffer.from(password).toString('base64') }),
  };
}
