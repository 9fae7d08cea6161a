import { ROOT } from '../../base/model/auth.ts';
import { type ByteString, utf8ToByteString } from '../../base/model/bytes.ts';
import type { AuthState, Permission, Role, User } from '../../base/model/changes.ts';
import type { EtcdClient } from '../../etcd/client/etcd-client.ts';
import { readAuth } from '../../etcd/client/read-auth.ts';
import { foreignAuth } from '../writer/ownership.ts';
import type { Patience } from './retry-budget.ts';
import type { Difference } from './types.ts';

const TYPES = ['read', 'write', 'readwrite'];

interface AuthRules {
  /** The user that writes to the destination: it and its rights may exist only for that purpose. */
  readonly ownUser: string | undefined;
  /** Users that are the destination's own, whatever the source has of these names: --dest-keep-users. */
  readonly keptUsers: readonly string[];
}

/**
 * Lists the differences in the source's users, their roles, and the roles' permissions at the destination, which may have
 * others beside them (foreignAuth). Passwords can't be read, and switching auth on is not carried over by itself: neither
 * is compared. Pure.
 */
export function authDifferences(
  source: AuthState,
  destination: AuthState,
  { ownUser, keptUsers }: AuthRules,
): Difference[] {
  const own = ownUser === undefined ? undefined : utf8ToByteString(ownUser);
  const kept = new Set(keptUsers.map(utf8ToByteString));
  const found: Difference[] = [];
  for (const user of source.users.values()) {
    if (kept.has(user.name)) continue;
    const there = destination.users.get(user.name);
    if (there === undefined) found.push(missing('user-missing', user.name));
    else found.push(...roleDifferences(user, there, user.name === own));
  }
  for (const role of source.roles.values()) {
    const there = destination.roles.get(role.name);
    if (there === undefined) found.push(missing('role-missing', role.name));
    // The role root allows everything: etcd 3.6 and later list that as a permission, earlier versions list none.
    else if (role.name !== ROOT) found.push(...permissionDifferences(role, there));
  }
  return found;
}

/**
 * Returns the users and roles that only the destination has and an operator may want to remove. Leaves out those it needs
 * itself: root, the user that writes, the kept users, and all their roles. Pure.
 */
export function removableAuth(
  source: AuthState,
  destination: AuthState,
  { ownUser, keptUsers }: AuthRules,
): ReturnType<typeof foreignAuth> {
  const needed = ownUser === undefined ? keptUsers : [ownUser, ...keptUsers];
  const users = new Set([ROOT, ...needed.map(utf8ToByteString)]);
  const roles = new Set([...users].flatMap(name => destination.users.get(name)?.roles ?? []));
  const foreign = foreignAuth(destination, source);
  return {
    users: foreign.users.filter(name => !users.has(name)),
    roles: foreign.roles.filter(name => name !== ROOT && !roles.has(name)),
  };
}

/** Users and roles of one side. Errors: those of the client. */
export async function readAuthOf(
  client: Pick<EtcdClient, 'userNames' | 'userRoles' | 'roleNames' | 'rolePermissions'>,
  patience: Patience,
): Promise<AuthState> {
  return await patience.with('read users and roles', () => readAuth(client));
}

function missing(kind: 'user-missing' | 'role-missing', subject: ByteString): Difference {
  return { kind, subject, source: 'there' as ByteString, destination: 'missing' as ByteString };
}

function* roleDifferences(user: User, there: User, isOwn: boolean): Generator<Difference> {
  const difference = (source: string, destination: string): Difference => ({
    kind: 'user-role',
    subject: user.name,
    source: source as ByteString,
    destination: destination as ByteString,
  });
  for (const role of user.roles) {
    // The user that writes is given no other role of the source's.
    const isWanted = !isOwn || role === ROOT;
    if (isWanted && !there.roles.includes(role)) yield difference(`role ${role}`, 'not granted');
  }
  for (const role of there.roles) {
    if (!user.roles.includes(role) && !isOwn) yield difference('not granted', `role ${role}`);
  }
}

function* permissionDifferences(role: Role, there: Role): Generator<Difference> {
  const left = new Map(role.permissions.map(held => [rangeOf(held), held]));
  const right = new Map(there.permissions.map(held => [rangeOf(held), held]));
  for (const range of new Set([...left.keys(), ...right.keys()])) {
    const [source, destination] = [
      permissionText(left.get(range)),
      permissionText(right.get(range)),
    ];
    if (source !== destination)
      yield { kind: 'permission', subject: role.name, source, destination };
  }
}

function rangeOf({ key, rangeEnd }: Permission): string {
  return JSON.stringify([key, rangeEnd]);
}

/** "read [a, b)"; an end of one zero byte is that of all keys. */
function permissionText(permission: Permission | undefined): ByteString {
  if (permission === undefined) return 'not granted' as ByteString;
  const { permType, key, rangeEnd } = permission;
  const range = rangeEnd === '' ? key : `[${key}, ${rangeEnd === '\0' ? 'end' : rangeEnd})`;
  return `${TYPES[permType] ?? permType} ${range}` as ByteString;
}
