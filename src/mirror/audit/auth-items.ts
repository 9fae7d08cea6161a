import { createHash } from 'node:crypto';
import type { ByteString } from '../../base/model/bytes.ts';
import type { AuthState, Permission } from '../../base/model/changes.ts';
import type { EtcdClient } from '../../etcd/client/etcd-client.ts';
import { hasAuth } from '../../etcd/client/has-auth.ts';
import { readAuth } from '../../etcd/client/read-auth.ts';
import { quote } from '../../etcd/wire/describe.ts';

/** One thing that a client can add to an auth store. */
export type AuthItem =
  | { readonly kind: 'switch'; readonly enabled: boolean }
  | { readonly kind: 'user'; readonly user: ByteString }
  | { readonly kind: 'role'; readonly role: ByteString }
  | { readonly kind: 'grant'; readonly user: ByteString; readonly role: ByteString }
  | { readonly kind: 'permission'; readonly role: ByteString; readonly permission: Permission };

const ACCESS = ['read', 'write', 'readwrite'];

export async function readAuthStore(client: EtcdClient): Promise<AuthState> {
  const enabled = await hasAuth(client);
  return { ...(await readAuth(client)), enabled };
}

/** The switch comes first, because root cannot be removed while auth is enabled. */
export function itemsOf({ enabled, users, roles }: AuthState): AuthItem[] {
  const items: AuthItem[] = [{ kind: 'switch', enabled }];
  for (const [user, { roles: granted }] of users) {
    items.push({ kind: 'user', user });
    for (const role of granted) items.push({ kind: 'grant', user, role });
  }
  for (const [role, { permissions }] of roles) {
    items.push({ kind: 'role', role });
    for (const permission of permissions) items.push({ kind: 'permission', role, permission });
  }
  return items;
}

/** A short identity for stored records, which must fit into one etcd value. */
export function digestOf(item: AuthItem): string {
  const { permType, key, rangeEnd } = item.kind === 'permission' ? item.permission : {};
  const fields = [
    item.kind === 'switch' && item.enabled,
    'user' in item && item.user,
    'role' in item && item.role,
    ...[permType, key, rangeEnd],
  ];
  return createHash('sha256').update(JSON.stringify(fields)).digest('base64').slice(0, 11);
}

export function describeItem(item: AuthItem): string {
  switch (item.kind) {
    case 'switch':
      return `the ${item.enabled ? 'enabling' : 'disabling'} of auth`;
    case 'user':
      return `user ${quote(item.user)}`;
    case 'role':
      return `role ${quote(item.role)}`;
    case 'grant':
      return `role ${quote(item.role)} of user ${quote(item.user)}`;
    case 'permission':
      return `${ACCESS[item.permission.permType]} access of role ${quote(item.role)} at ${quote(item.permission.key)}`;
  }
}
