import { ROOT } from '../base/model/auth.ts';
import { type ByteString, utf8ToByteString } from '../base/model/bytes.ts';
import type { AuthState, Permission, Role, User } from '../base/model/changes.ts';
import type { EtcdClient } from '../etcd/client/etcd-client.ts';
import { readAuth } from '../etcd/client/read-auth.ts';
import type { AuthRules } from '../ownership/ownership.ts';
import type { RetryBudget } from './retry-budget.ts';
import type { Difference } from './types.ts';

const TYPES = ['read', 'write', 'readwrite'];

/**
 * Lists how the source's users, their roles and the roles' permissions differ at the destination.
 * Extra users and roles at the destination are not differences (see `foreignAuth`). Passwords are
 * not compared, since they cannot be read. Neither is whether auth is enabled, since that is not
 * always replicated.
 */
export function authDifferences(
  source: AuthState,
  destination: AuthState,
  { ownUser, keptUsers }: AuthRules,
): Difference[] {
  const syncerUser = ownUser === undefined ? undefined : utf8ToByteString(ownUser);
  const kept = new Set(keptUsers.map(utf8ToByteString));
  const found: Difference[] = [];
  for (const user of source.users.values()) {
    if (kept.has(user.name)) continue;
    const replicated = destination.users.get(user.name);
    if (replicated === undefined) found.push(missing('user-missing', user.name));
    else found.push(...roleDifferences(user, replicated, user.name === syncerUser));
  }
  for (const role of source.roles.values()) {
    const replicated = destination.roles.get(role.name);
    if (replicated === undefined) found.push(missing('role-missing', role.name));
    // The root role allows everything. etcd 3.6 and later list that as a permission; earlier
    // versions list none.
    else if (role.name !== ROOT) found.push(...permissionDifferences(role, replicated));
  }
  return found;
}

/** Reads the users and roles of one cluster, with retries. */
export async function readAuthWithRetry(
  client: Pick<EtcdClient, 'userNames' | 'userRoles' | 'roleNames' | 'rolePermissions'>,
  retryBudget: RetryBudget,
): Promise<AuthState> {
  return await retryBudget.run('read users and roles', () => readAuth(client));
}

function missing(kind: 'user-missing' | 'role-missing', subject: ByteString): Difference {
  return { kind, subject, source: 'there' as ByteString, destination: 'missing' as ByteString };
}

function* roleDifferences(
  user: User,
  replicated: User,
  isSyncerUser: boolean,
): Generator<Difference> {
  const difference = (source: string, destination: string): Difference => ({
    kind: 'user-role',
    subject: user.name,
    source: source as ByteString,
    destination: destination as ByteString,
  });
  for (const role of user.roles) {
    // Replication grants etcd-syncer's own user none of the source's roles except root, so the
    // others are not expected.
    const isWanted = !isSyncerUser || role === ROOT;
    if (isWanted && !replicated.roles.includes(role))
      yield difference(`role ${role}`, 'not granted');
  }
  for (const role of replicated.roles) {
    if (!user.roles.includes(role) && !isSyncerUser)
      yield difference('not granted', `role ${role}`);
  }
}

function* permissionDifferences(role: Role, replicated: Role): Generator<Difference> {
  const atSource = new Map(role.permissions.map(permission => [rangeOf(permission), permission]));
  const atDestination = new Map(
    replicated.permissions.map(permission => [rangeOf(permission), permission]),
  );
  for (const range of new Set([...atSource.keys(), ...atDestination.keys()])) {
    const [source, destination] = [
      permissionText(atSource.get(range)),
      permissionText(atDestination.get(range)),
    ];
    if (source !== destination)
      yield { kind: 'permission', subject: role.name, source, destination };
  }
}

function rangeOf({ key, rangeEnd }: Permission): string {
  return JSON.stringify([key, rangeEnd]);
}

/**
 * Formats a permission as "read [a, b)". A range end of one zero byte means the end of the
 * keyspace.
 */
function permissionText(permission: Permission | undefined): ByteString {
  if (permission === undefined) return 'not granted' as ByteString;
  const { permType, key, rangeEnd } = permission;
  const range = rangeEnd === '' ? key : `[${key}, ${rangeEnd === '\0' ? 'end' : rangeEnd})`;
  return `${TYPES[permType] ?? permType} ${range}` as ByteString;
}
