import type { ByteString } from './bytes.ts';
import type { AuthState, User } from './changes.ts';

/** Approximate bytes of one user or role in the map that holds all of them. */
const NAME_BYTES = 64;

/** A new auth store: off, nobody in it, revision 1 (auth/store.go NewAuthStore). */
export const NEW_AUTH_STATE: AuthState = {
  enabled: false,
  revision: 1,
  users: new Map(),
  roles: new Map(),
};

/** Estimates the bytes that each change of a user or a role allocates: a change copies the maps. */
export function authBytes({ users, roles }: AuthState): number {
  return NAME_BYTES * (users.size + roles.size);
}

export const ROOT = 'root' as ByteString;

/** The root role counts by its name alone; the role itself need not exist. */
export function isAdmin(user: User): boolean {
  return user.roles.includes(ROOT);
}
