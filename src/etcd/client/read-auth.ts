import { EMPTY_BYTES, toByteString } from '../../base/model/bytes.ts';
import type { AuthState, Permission, Role, User } from '../../base/model/changes.ts';
import type { etcdserverpb as pb } from '../wire/generated/rpc.js';
import type { EtcdClient } from './etcd-client.ts';

/**
 * The users and roles that the destination has; one that goes while they are read is left out. Passwords can't be read,
 * and whether auth is on is left out: the answer says off. Errors: those of the client.
 */
export async function readAuth(
  client: Pick<EtcdClient, 'userNames' | 'userRoles' | 'roleNames' | 'rolePermissions'>,
): Promise<AuthState> {
  const users = new Map<User['name'], User>();
  for (const name of await client.userNames()) {
    const roles = (await client.userRoles(name))?.toSorted();
    if (roles !== undefined)
      users.set(name, { name, password: 'unknown', roles, noPassword: undefined });
  }
  const roles = new Map<Role['name'], Role>();
  for (const name of await client.roleNames()) {
    const permissions = await client.rolePermissions(name);
    if (permissions !== undefined)
      roles.set(name, { name, permissions: toPermissions(permissions) });
  }
  return { enabled: false, revision: 1, users, roles };
}

/** Permissions as the state has them. */
export function toPermissions(perms: readonly pb.Permission.$Properties[]): Permission[] {
  return perms.map(({ permType, key, range_end: rangeEnd }) => ({
    permType: permType ?? 0,
    key: toByteString(key ?? EMPTY_BYTES),
    rangeEnd: toByteString(rangeEnd ?? EMPTY_BYTES),
  }));
}
