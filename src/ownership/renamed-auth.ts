import type { ByteString } from '../base/model/bytes.ts';
import type { AuthMutation, AuthState, Permission, Role } from '../base/model/changes.ts';
import type { KeyFilter } from '../base/model/key-filter.ts';

/*
 * With --dest-prefix, keys have other names at the destination than at the source. Role permissions
 * refer to key ranges, so they must be renamed in the same way.
 */

const READWRITE = 2;

/**
 * Returns the users and roles that the destination should have, with permissions mapped to the
 * destination's key names.
 */
export function renamedAuth(auth: AuthState, filter: KeyFilter): AuthState {
  if (!filter.renames) return auth;
  const roles = new Map<ByteString, Role>();
  for (const [name, role] of auth.roles) {
    const permissions = renamedPermissions(role.permissions, filter);
    const hasOnlyOtherKeys = permissions.length === 0 && role.permissions.length > 0;
    roles.set(name, { name, permissions, ...(hasOnlyOtherKeys && { hasOnlyOtherKeys }) });
  }
  return { ...auth, roles };
}

/**
 * Translates an auth change to the destination's key names. `after` is the resulting state, already
 * renamed. Returns undefined if the change concerns only keys that have no name at the destination.
 */
export function renamedMutation(
  mutation: AuthMutation,
  after: AuthState,
  filter: KeyFilter,
): AuthMutation | undefined {
  const isGrant = mutation.kind === 'role-grant-permission';
  if (!filter.renames || !(isGrant || mutation.kind === 'role-revoke-permission')) return mutation;
  const { name } = mutation;
  const { key, rangeEnd } = isGrant ? mutation.permission : mutation;
  const range = filter.mapRange(key, rangeEnd);
  if (range === undefined) return undefined;
  // Several source permissions may map to one at the destination, which stays until the last of
  // them is revoked.
  const permission = after.roles
    .get(name)
    ?.permissions.find(existing => isSameRange(existing, range));
  return permission === undefined
    ? { kind: 'role-revoke-permission', name, ...range }
    : { kind: 'role-grant-permission', name, permission };
}

/**
 * Renames permissions, and merges those that map to the same range into one with their combined
 * access.
 */
function renamedPermissions(permissions: readonly Permission[], filter: KeyFilter): Permission[] {
  const renamed: Permission[] = [];
  for (const { permType, key, rangeEnd } of permissions) {
    const range = filter.mapRange(key, rangeEnd);
    if (range === undefined) continue;
    const at = renamed.findIndex(existing => isSameRange(existing, range));
    const existing = renamed[at];
    if (existing === undefined) renamed.push({ permType, ...range });
    else if (existing.permType !== permType) renamed[at] = { permType: READWRITE, ...range };
  }
  return renamed;
}

function isSameRange(
  a: Pick<Permission, 'key' | 'rangeEnd'>,
  b: Pick<Permission, 'key' | 'rangeEnd'>,
): boolean {
  return a.key === b.key && a.rangeEnd === b.rangeEnd;
}
