import { EMPTY_BYTES, toByteString } from '../../base/model/bytes.ts';
import type { AuthState, Permission, Role, User } from '../../base/model/changes.ts';
import type { etcdserverpb as pb } from '../wire/generated/rpc.js';
import type { EtcdClient } from './etcd-client.ts';

/**
 * Reads a cluster's users and roles, skipping any that are deleted during the read. Passwords
 * cannot be read. Whether auth is enabled is not queried, so `enabled` is always false.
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

/** Converts protobuf permissions to the form used in `AuthState`. */
export function toPermissions(perms: readonly pb.Permission.$Properties[]): Permission[] {
  return perms.map(({ permType, key, range_end: rangeEnd }) => ({
    permType: permType ?? 0,
    key: toByteString(key ?? EMPTY_BYTES),
    rangeEnd: toByteString(rangeEnd ?? EMPTY_BYTES),
  }));
}
