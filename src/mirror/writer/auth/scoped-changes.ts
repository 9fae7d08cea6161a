import type { ByteString } from '../../../base/model/bytes.ts';
import type { AuthMutation, AuthState } from '../../../base/model/changes.ts';
import { readAuth } from '../../../etcd/client/read-auth.ts';
import type { AuthScope } from '../planner/auth-scope.ts';
import { authDifference, withPasswordsOf } from './auth-difference.ts';
import { isUtf8Name, namesOf } from './auth-subject.ts';

type AuthReader = Parameters<typeof readAuth>[0];

interface ScopedChanges {
  readonly changes: readonly AuthMutation[];
  readonly wanted: AuthState;
  /** True if the mutation also concerns other tenants, and is left out; see `AuthScope.isShared`. */
  readonly isShared: boolean;
}

/**
 * Works out what one of the source's mutations means within a limited scope, which depends on what
 * else the destination has. Returns undefined if the mutation applies as it is.
 *
 * @param after the source's users and roles after the mutation
 */
export async function scopedChanges(
  mutation: AuthMutation,
  after: AuthState,
  scope: AuthScope | undefined,
  client: AuthReader,
): Promise<ScopedChanges | undefined> {
  const names = namesOf(mutation);
  const [name] = names;
  // Enabling or disabling auth would affect every tenant.
  if (name === undefined && scope?.sharesUsers)
    return { changes: [], wanted: after, isShared: true };
  if (!scope?.isLimited || name === undefined || !names.every(isUtf8Name)) return undefined;
  const isUser = mutation.kind.startsWith('user-');
  if (isUser && !scope.sharesUsers) return undefined;
  // Each user and role takes a request, so only those that the mutation can affect are read.
  const affectsUsers = scope.sharesUsers || mutation.kind === 'role-delete';
  const users = isUser ? [name] : affectsUsers ? undefined : [];
  const roles = scope.sharesUsers ? undefined : [name];
  const source = { ...pickAuth(after, users, roles), enabled: false };
  const others = new Map([...source.users].filter(([each]) => !(isUser && each === name)));
  const existing = withPasswordsOf(await readNamedAuth(client, users, roles), others);
  const deletable = {
    users: new Set(mutation.kind === 'user-delete' ? [name] : []),
    roles: new Set(mutation.kind === 'role-delete' ? [name] : []),
  };
  const wanted = scope.target(existing, source, deletable);
  const isRelated = (change: AuthMutation): boolean =>
    scope.sharesUsers || namesOf(change).at(-1) === name;
  return {
    changes: authDifference(existing, wanted, deletable).filter(isRelated),
    wanted,
    isShared: isUser && scope.isShared(name, existing, source),
  };
}

/** A list that is undefined selects all. Members from 3.7 on refuse names that are not valid UTF-8. */
export function readNamedAuth(
  client: AuthReader,
  users: readonly ByteString[] | undefined,
  roles: readonly ByteString[] | undefined,
): Promise<AuthState> {
  return readAuth({
    userNames: async () => (users ?? (await client.userNames())).filter(isUtf8Name),
    userRoles: name => client.userRoles(name),
    roleNames: async () => (roles ?? (await client.roleNames())).filter(isUtf8Name),
    rolePermissions: name => client.rolePermissions(name),
  });
}

/** A list that is undefined selects all. */
export function pickAuth(
  auth: AuthState,
  users: readonly ByteString[] | undefined,
  roles: readonly ByteString[] | undefined,
): AuthState {
  const pick = <T>(all: ReadonlyMap<ByteString, T>, names: readonly ByteString[] | undefined) =>
    new Map([...all].filter(([name]) => names?.includes(name) ?? true));
  return { ...auth, users: pick(auth.users, users), roles: pick(auth.roles, roles) };
}
