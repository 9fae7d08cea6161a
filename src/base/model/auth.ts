import type { ByteString } from './bytes.ts';
import type { AuthState, User } from './changes.ts';

/** Approximate size of one entry in the map of users or roles. */
const MAP_ENTRY_BYTES = 64;

/** The state of a new auth store (auth/store.go NewAuthStore). */
export const NEW_AUTH_STATE: AuthState = {
  enabled: false,
  revision: 1,
  users: new Map(),
  roles: new Map(),
};

/**
 * Estimates the memory that one change to a user or role allocates. Every change copies the maps.
 */
export function authBytes({ users, roles }: AuthState): number {
  return MAP_ENTRY_BYTES * (users.size + roles.size);
}

export const ROOT = 'root' as ByteString;
/** The user that `init` gives the gateways, and the common name of their certificates unless it has a password. */
export const GATEWAY_USER = 'etcd-syncer-gateway';

/** As in etcd, having a role named root is enough: the role itself need not exist. */
export function isAdmin(user: User): boolean {
  return user.roles.includes(ROOT);
}

/**
 * A change to users or roles that could not be replicated, in its stored form; see held-auth.ts.
 */
export interface HeldItem {
  readonly code: 'AUTH_HELD' | 'AUTH_PASSWORD_UNKNOWN';
  readonly what: string;
  /** The user or role, in the form that `auth settle` takes to mark the change as resolved. */
  readonly subject: string;
  /** ISO 8601. */
  readonly since: string;
}
