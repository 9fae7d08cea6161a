import { ROOT } from '../../../base/model/auth.ts';
import type { ByteString } from '../../../base/model/bytes.ts';
import type { AuthMutation, AuthState } from '../../../base/model/changes.ts';
import { readAuth } from '../../../etcd/client/read-auth.ts';
import type { AuthScope } from '../../../ownership/auth-scope.ts';
import { authDifference, withPasswordsOf } from '../../../ownership/auth-difference.ts';
import { isUtf8Name, namesOf } from './auth-subject.ts';
import type { AuthComparison } from './reviews.ts';

type AuthReader = Parameters<typeof readAuth>[0];

interface ScopedOptions {
  readonly client: AuthReader;
  readonly target: AuthScope['target'];
  /** True if the destination's user of that name may be another tenant's. */
  readonly isInReview: boolean;
  /** See `Deletable`. */
  readonly earlier: AuthState | undefined;
}

interface ScopedChanges extends Omit<AuthComparison, 'servesOtherPairs'> {
  readonly changes: readonly AuthMutation[];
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
  scope: AuthScope,
  { client, target, isInReview, earlier }: ScopedOptions,
): Promise<ScopedChanges | undefined> {
  const names = namesOf(mutation);
  const [name] = names;
  if (!scope.isLimited || name === undefined || !names.every(isUtf8Name)) return undefined;
  const isUser = mutation.kind.startsWith('user-');
  // Each user and role takes a request, so only those that the mutation can affect are read.
  const affectsUsers = scope.sharesUsers || mutation.kind === 'role-delete';
  const users = isUser ? [name] : affectsUsers ? undefined : [];
  const rolesOfUser = async (): Promise<readonly ByteString[]> => [
    ...new Set([
      ...((await client.userRoles(name)) ?? []),
      ...(after.users.get(name)?.roles ?? []),
    ]),
  ];
  const roles = scope.sharesUsers ? undefined : isUser ? await rolesOfUser() : [name];
  const source = { ...pickAuth(after, users, roles), enabled: false };
  const others = new Map([...source.users].filter(([each]) => !(isUser && each === name)));
  const existing = withPasswordsOf(await readNamedAuth(client, users, roles), others);
  const endsRoot =
    mutation.kind === 'user-delete' ||
    (mutation.kind === 'user-revoke-role' && mutation.role === ROOT);
  const deletable = {
    users: new Set(mutation.kind === 'user-delete' ? [name] : []),
    roles: new Set(mutation.kind === 'role-delete' ? [name] : []),
    admins: new Set(endsRoot && !isInReview ? [name] : []),
    earlier,
  };
  const wanted = target(existing, source, deletable);
  if (isUser && !scope.sharesUsers) {
    const isShared = scope.isShared(name, existing, source, deletable.admins);
    const [asked, allowed] = [source, wanted].map(each => each.users.get(name)?.roles.length);
    if (!isShared && asked === allowed) return undefined;
  }
  const isRelated = (change: AuthMutation): boolean =>
    scope.sharesUsers ||
    (isUser
      ? change.kind.startsWith('user-')
      : namesOf(change).at(change.kind.startsWith('user-') ? 1 : 0) === name);
  const changes = authDifference(existing, wanted, deletable).filter(isRelated);
  return { changes, existing, source, wanted, deletable };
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
