import { etcdError } from '../errors.ts';
import { FROM_KEY, type KeyRange } from '../store/store.ts';
import type { Permission, Role, User } from '../wire/auth.ts';
import type { RaftRequest } from '../wire/raft-request.ts';

/* Users and roles, and the requests that change them: auth/store.go. */

/** The name of both the user and the role. */
export const ROOT = 'root';

/** It is never modified. */
export interface AuthStore {
  readonly isEnabled: boolean;
  readonly revision: number;
  readonly users: ReadonlyMap<string, User>;
  readonly roles: ReadonlyMap<string, Role>;
}

export const NEW_AUTH_STORE: AuthStore = {
  isEnabled: false,
  revision: 1,
  users: new Map(),
  roles: new Map(),
};

type Field<Name extends keyof RaftRequest> = NonNullable<RaftRequest[Name]>;

const CHANGES = {
  authEnable: enable,
  authDisable: auth => (auth.isEnabled ? revised(auth, { isEnabled: false }) : auth),
  userAdd: addUser,
  userDelete: deleteUser,
  userChangePassword: changePassword,
  userGrantRole: grantRole,
  userRevokeRole: revokeRole,
  roleAdd: addRole,
  roleDelete: deleteRole,
  roleGrantPermission: grantPermission,
  roleRevokePermission: revokePermission,
} satisfies { [Name in keyof RaftRequest]?: (auth: AuthStore, request: Field<Name>) => AuthStore };
const CHANGE_NAMES = Object.keys(CHANGES) as (keyof typeof CHANGES)[];

export function changesAuth(request: RaftRequest): boolean {
  return CHANGE_NAMES.some(name => request[name] !== undefined);
}

export function changeAuth(auth: AuthStore, request: RaftRequest): AuthStore {
  const name = CHANGE_NAMES.find(each => request[each] !== undefined);
  return name === undefined ? auth : CHANGES[name](auth, request[name] as never);
}

export function userNamed({ users }: AuthStore, name: string): User {
  const user = users.get(name);
  if (user === undefined) throw etcdError('userNotFound');
  return user;
}

export function roleNamed({ roles }: AuthStore, name: string): Role {
  const role = roles.get(name);
  if (role === undefined) throw etcdError('roleNotFound');
  return role;
}

/** Unlike disabling, this does not raise the revision. */
function enable(auth: AuthStore): AuthStore {
  const root = auth.users.get(ROOT);
  if (root === undefined) throw etcdError('noRootUser');
  if (!root.roles.includes(ROOT)) throw etcdError('noRootRole');
  return { ...auth, isEnabled: true };
}

function addUser(auth: AuthStore, request: Field<'userAdd'>): AuthStore {
  const { name, hashedPassword, options = { noPassword: false } } = request;
  if (name === '') throw etcdError('userEmpty');
  if (auth.users.has(name)) throw etcdError('userExists');
  const hash = options.noPassword ? '' : atob(hashedPassword);
  return withUser(auth, { name, hash, roles: [], options });
}

function deleteUser(auth: AuthStore, { name }: Field<'userDelete'>): AuthStore {
  if (auth.isEnabled && name === ROOT) throw etcdError('invalidAuthManagement');
  const users = new Map(auth.users);
  if (!users.delete(name)) throw etcdError('userNotFound');
  return revised(auth, { users });
}

function changePassword(auth: AuthStore, request: Field<'userChangePassword'>): AuthStore {
  const user = userNamed(auth, request.name);
  const hash = user.options?.noPassword ? '' : atob(request.hashedPassword);
  return withUser(auth, { ...user, hash });
}

function grantRole(auth: AuthStore, { name, role }: Field<'userGrantRole'>): AuthStore {
  const user = userNamed(auth, name);
  if (role !== ROOT && !auth.roles.has(role)) throw etcdError('roleNotFound');
  if (user.roles.includes(role)) return auth;
  return withUser(auth, { ...user, roles: [...user.roles, role].sort() });
}

function revokeRole(auth: AuthStore, { name, role }: Field<'userRevokeRole'>): AuthStore {
  if (auth.isEnabled && name === ROOT && role === ROOT) throw etcdError('invalidAuthManagement');
  const user = userNamed(auth, name);
  if (!user.roles.includes(role)) throw etcdError('roleNotGranted');
  return withUser(auth, withoutRole(user, role));
}

function addRole(auth: AuthStore, { name }: Field<'roleAdd'>): AuthStore {
  if (name === '') throw etcdError('roleEmpty');
  if (auth.roles.has(name)) throw etcdError('roleExists');
  return withRole(auth, { name, permissions: [] });
}

function deleteRole(auth: AuthStore, { name }: Field<'roleDelete'>): AuthStore {
  if (auth.isEnabled && name === ROOT) throw etcdError('invalidAuthManagement');
  const roles = new Map(auth.roles);
  if (!roles.delete(name)) throw etcdError('roleNotFound');
  const users = new Map([...auth.users].map(([key, user]) => [key, withoutRole(user, name)]));
  return revised(auth, { roles, users });
}

/**
 * etcd compares only with the first permission that has the same key, so a role can have a range twice.
 * Go's sort keeps equal keys in order for up to 12 permissions, and the model always does.
 */
function grantPermission(auth: AuthStore, request: Field<'roleGrantPermission'>): AuthStore {
  const { name, permission: granted } = request;
  if (granted === undefined) throw etcdError('permissionNotGiven');
  if (!isValidRange(granted)) throw etcdError('invalidAuthManagement');
  const { permissions } = roleNamed(auth, name);
  const first = permissions.findIndex(({ key }) => key === granted.key);
  if (permissions[first]?.rangeEnd === granted.rangeEnd)
    return withRole(auth, { name, permissions: permissions.with(first, granted) });
  const position = permissions.filter(({ key }) => key <= granted.key).length;
  return withRole(auth, { name, permissions: permissions.toSpliced(position, 0, granted) });
}

function revokePermission(auth: AuthStore, request: Field<'roleRevokePermission'>): AuthStore {
  const { name, permissions } = roleNamed(auth, request.name);
  const isRevoked = ({ key, rangeEnd }: Permission): boolean =>
    key === request.key && rangeEnd === request.rangeEnd;
  if (!permissions.some(isRevoked)) throw etcdError('permissionNotGranted');
  return withRole(auth, { name, permissions: permissions.filter(each => !isRevoked(each)) });
}

function isValidRange({ key, rangeEnd }: KeyRange): boolean {
  return key !== '' && (rangeEnd === '' || rangeEnd === FROM_KEY || key < rangeEnd);
}

function withoutRole(user: User, role: string): User {
  return { ...user, roles: user.roles.filter(each => each !== role) };
}

function withUser(auth: AuthStore, user: User): AuthStore {
  return revised(auth, { users: new Map(auth.users).set(user.name, user) });
}

function withRole(auth: AuthStore, role: Role): AuthStore {
  return revised(auth, { roles: new Map(auth.roles).set(role.name, role) });
}

function revised(auth: AuthStore, changes: Partial<AuthStore>): AuthStore {
  return { ...auth, ...changes, revision: auth.revision + 1 };
}
