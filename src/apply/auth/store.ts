import { isAdmin, ROOT } from '../../base/model/auth.ts';
import { type ByteString, EMPTY_BYTES } from '../../base/model/bytes.ts';
import type {
  AuthMutation,
  AuthState,
  Change,
  Permission,
  Role,
  User,
} from '../../base/model/changes.ts';
import { FROM_KEY } from '../../base/model/ranges.ts';
import { hasLocalHashMarker, MAX_PASSWORD_BYTES } from '../../etcd/wire/redact-passwords.ts';
import type { Request } from '../../etcd/wire/types.ts';
import { Refusal } from '../refusal.ts';
import type { Semantics } from '../types.ts';
import { goSearch, goSort } from './go-sort.ts';

/*
 * Re-executes committed user and role requests against the local copy of the source's auth store.
 * Each change carries the new `AuthState`, for later permission checks, and a `mutation` that
 * describes the step, so that it can be repeated at the destination. A `Refusal` is thrown where
 * etcd would reject the request.
 */

export type AuthRequest = Extract<
  Request,
  { kind: `auth-${'enable' | 'disable'}` | `user-${string}` | `role-${string}` }
>;

/**
 * Applies a request to the auth store (authStore in auth/store.go). Every change except AuthEnable
 * increments the auth revision. Throws Refusal.
 */
export function applyAuth(request: AuthRequest, auth: AuthState, semantics: Semantics): Change[] {
  switch (request.kind) {
    case 'auth-enable':
      return enable(auth);
    case 'auth-disable':
      return auth.enabled ? toChanges({ ...auth, enabled: false }, { kind: 'disable' }) : [];
    case 'user-add':
      return userAdd(request, auth, semantics);
    case 'user-delete':
      return userDelete(request.name, auth);
    case 'user-change-password':
      return userChangePassword(request, auth, semantics);
    case 'user-grant-role':
      return userGrantRole(request.user, request.role, auth);
    case 'user-revoke-role':
      return userRevokeRole(request.user, request.role, auth);
    case 'role-add':
      return roleAdd(request.name, auth);
    case 'role-delete':
      return roleDelete(request.role, auth);
    case 'role-grant-permission':
      return roleGrant(request, auth, semantics);
    case 'role-revoke-permission':
      return roleRevoke(request, auth);
    case 'user-get':
    case 'user-list':
    case 'role-get':
    case 'role-list':
      return [];
  }
}

function enable(auth: AuthState): Change[] {
  if (auth.enabled) return [];
  const root = auth.users.get(ROOT);
  if (root === undefined) throw new Refusal('root user does not exist');
  if (!isAdmin(root)) throw new Refusal('root user does not have root role');
  // The only mutation that does not increment the revision.
  return [{ kind: 'auth', auth: { ...auth, enabled: true }, mutation: { kind: 'enable' } }];
}

function userAdd(
  request: Extract<Request, { kind: 'user-add' }>,
  auth: AuthState,
  semantics: Semantics,
): Change[] {
  if (request.name === '') throw new Refusal('user name is empty');
  if (auth.users.has(request.name)) throw new Refusal('user name already exists');
  const user: User = {
    name: request.name,
    password: request.noPassword === true ? EMPTY_BYTES : storedPassword(request, semantics),
    roles: [],
    noPassword: request.noPassword ?? false,
  };
  return toChanges(withUser(auth, user), { kind: 'user-add', user });
}

/**
 * Returns the bcrypt hash that members store (selectPassword). From 3.5 on, the entry carries the
 * hash. A 3.4 entry carries the plaintext, which each member hashes with its own salt. etcd-syncer
 * hashes it too, and replaces it with asterisks, before it stores the entry (see
 * `withPasswordHash`). Returns 'unknown' if that hash is missing. Throws Refusal.
 */
function storedPassword(
  {
    password,
    hashedPassword,
  }: { readonly password: Uint8Array; readonly hashedPassword: ByteString },
  { plaintextPasswords, longPasswordRefused }: Semantics,
): Uint8Array | 'unknown' {
  const isHashedLocally = hasLocalHashMarker(password);
  const isHashedByMembers = plaintextPasswords || isHashedLocally || hashedPassword === '';
  if (isHashedByMembers && longPasswordRefused && password.length > MAX_PASSWORD_BYTES) {
    throw new Refusal('password length exceeds 72 bytes');
  }
  if (plaintextPasswords && !isHashedLocally) return 'unknown';
  if (password.length > 0 && hashedPassword === '') return 'unknown';
  return decodeBase64(hashedPassword);
}

function userDelete(name: ByteString, auth: AuthState): Change[] {
  if (auth.enabled && name === ROOT) throw new Refusal('invalid auth management');
  if (!auth.users.has(name)) throw new Refusal('user name not found');
  const users = new Map(auth.users);
  users.delete(name);
  return toChanges({ ...auth, users }, { kind: 'user-delete', name });
}

function userChangePassword(
  request: Extract<Request, { kind: 'user-change-password' }>,
  auth: AuthState,
  semantics: Semantics,
): Change[] {
  const before = auth.users.get(request.name);
  if (before === undefined) throw new Refusal('user name not found');
  const staysPasswordless = before.noPassword === true && !semantics.plaintextPasswords;
  const user = {
    ...before,
    password: staysPasswordless ? EMPTY_BYTES : storedPassword(request, semantics),
  };
  return toChanges(withUser(auth, user), { kind: 'user-change-password', user });
}

function userGrantRole(name: ByteString, role: ByteString, auth: AuthState): Change[] {
  const user = auth.users.get(name);
  if (user === undefined) throw new Refusal('user name not found');
  if (role !== ROOT && !auth.roles.has(role)) throw new Refusal('role name not found');
  if (user.roles.includes(role)) return [];
  const roles = [...user.roles, role].sort((a, b) => (a < b ? -1 : 1));
  return toChanges(withUser(auth, { ...user, roles }), {
    kind: 'user-grant-role',
    user: name,
    role,
  });
}

function userRevokeRole(name: ByteString, role: ByteString, auth: AuthState): Change[] {
  if (auth.enabled && name === ROOT && role === ROOT) throw new Refusal('invalid auth management');
  const user = auth.users.get(name);
  if (user === undefined) throw new Refusal('user name not found');
  if (!user.roles.includes(role)) throw new Refusal('role is not granted to the user');
  const roles = user.roles.filter(existing => existing !== role);
  return toChanges(withUser(auth, { ...user, roles }), {
    kind: 'user-revoke-role',
    user: name,
    role,
  });
}

function roleAdd(name: ByteString, auth: AuthState): Change[] {
  if (name === '') throw new Refusal('role name is empty');
  if (auth.roles.has(name)) throw new Refusal('role name already exists');
  return toChanges(withRole(auth, { name, permissions: [] }), { kind: 'role-add', name });
}

function roleDelete(name: ByteString, auth: AuthState): Change[] {
  if (auth.enabled && name === ROOT) throw new Refusal('invalid auth management');
  if (!auth.roles.has(name)) throw new Refusal('role name not found');
  const roles = new Map(auth.roles);
  roles.delete(name);
  const users = new Map(auth.users);
  for (const [key, user] of users) {
    if (user.roles.includes(name)) {
      users.set(key, { ...user, roles: user.roles.filter(existing => existing !== name) });
    }
  }
  return toChanges({ ...auth, roles, users }, { kind: 'role-delete', name });
}

function roleGrant(
  request: Extract<Request, { kind: 'role-grant-permission' }>,
  auth: AuthState,
  semantics: Semantics,
): Change[] {
  const { name, permission } = request;
  if (permission === undefined) throw new Refusal('permission not given');
  if (semantics.invalidPermissionRefused && !isValidRange(permission)) {
    throw new Refusal('permission range is invalid');
  }
  const role = auth.roles.get(name);
  if (role === undefined) throw new Refusal('role name not found');
  const permissions = withPermission(role.permissions, permission, semantics);
  const after = withRole(auth, { name, permissions });
  return toChanges(after, { kind: 'role-grant-permission', name, permission });
}

/**
 * Returns the permissions after a grant (RoleGrantPermission). Only the first permission whose key
 * is not less than the new key is examined. If its key and end match, its type is replaced.
 * Otherwise the new permission is appended, even if a later one has the same key and end, and the
 * list is sorted by key alone.
 */
function withPermission(
  permissions: readonly Permission[],
  added: Permission,
  { goVersion }: Semantics,
): readonly Permission[] {
  const at = goSearch(permissions.length, i => (permissions[i] as Permission).key >= added.key);
  const found = permissions[at];
  if (found !== undefined && found.key === added.key && found.rangeEnd === added.rangeEnd) {
    return permissions.with(at, { ...found, permType: added.permType });
  }
  const grown = [...permissions, added];
  goSort(grown, (a, b) => a.key < b.key, goVersion);
  return grown;
}

function isValidRange({ key, rangeEnd }: Permission): boolean {
  if (key === '') return false;
  return rangeEnd === '' || rangeEnd === FROM_KEY || rangeEnd > key;
}

/** Removes every copy of the permission, since `withPermission` can create duplicates. */
function roleRevoke(
  request: Extract<Request, { kind: 'role-revoke-permission' }>,
  auth: AuthState,
): Change[] {
  const { role: name, key, rangeEnd } = request;
  const role = auth.roles.get(name);
  if (role === undefined) throw new Refusal('role name not found');
  const permissions = role.permissions.filter(
    existing => existing.key !== key || existing.rangeEnd !== rangeEnd,
  );
  if (permissions.length === role.permissions.length) {
    throw new Refusal('permission is not granted to the role');
  }
  const after = withRole(auth, { name, permissions });
  return toChanges(after, { kind: 'role-revoke-permission', name, key, rangeEnd });
}

function withUser(auth: AuthState, user: User): AuthState {
  return { ...auth, users: new Map(auth.users).set(user.name, user) };
}

function withRole(auth: AuthState, role: Role): AuthState {
  return { ...auth, roles: new Map(auth.roles).set(role.name, role) };
}

/** Returns the change to a new auth state, and increments its revision. */
function toChanges(auth: AuthState, mutation: AuthMutation): Change[] {
  return [{ kind: 'auth', auth: { ...auth, revision: auth.revision + 1 }, mutation }];
}

/**
 * Decodes like Go's base64.StdEncoding: padding required, strict alphabet, line breaks ignored.
 * Throws Refusal where etcd would fail.
 */
function decodeBase64(text: string): Uint8Array {
  const clean = text.replaceAll(/[\r\n]/g, '');
  if (clean.length % 4 !== 0 || !/^[A-Za-z0-9+/]*={0,2}$/.test(clean)) {
    throw new Refusal('password hash is not base64');
  }
  return Uint8Array.from(atob(clean), char => char.charCodeAt(0));
}
