import type { Request } from './types.ts';

/** A property that code outside the decoder needs to know about a kind of request. */
type Trait =
  /** A client's change to keys, users or roles, which a promotion counts if it comes too late. */
  | 'write'
  /** Can raise the revision. */
  | 'revises'
  /** An auth query or a login, which passes through raft but changes no persistent state. */
  | 'query'
  /**
   * Valid only in the cluster that committed it, so replica mode sends an empty entry instead. That
   * includes logins, because a duplicate token makes every member panic.
   */
  | 'local'
  /** Requires the root role in every release (needAdminPermission in apply_auth.go). */
  | 'admin'
  /** Refused under a CORRUPT alarm (applierV3Corrupt). */
  | 'corrupt'
  /** Refused under a NOSPACE alarm (applierV3Capped); a transaction only if it costs quota. */
  | 'nospace';

/** Changing which existing kinds are `local` requires a new REWRITE_RULES_VERSION. */
const TRAITS = {
  range: ['corrupt'],
  put: ['write', 'revises', 'corrupt', 'nospace'],
  'delete-range': ['write', 'revises', 'corrupt'],
  txn: ['write', 'revises', 'corrupt', 'nospace'],
  compaction: ['corrupt'],
  'lease-grant': ['corrupt', 'nospace'],
  'lease-revoke': ['revises', 'corrupt'],
  'lease-checkpoint': [],
  alarm: [],
  authenticate: ['query', 'local'],
  'auth-enable': ['write', 'admin'],
  'auth-disable': ['write', 'admin'],
  'auth-status': ['query'],
  'user-add': ['write', 'admin'],
  'user-delete': ['write', 'admin'],
  'user-change-password': ['write', 'admin'],
  'user-grant-role': ['write', 'admin'],
  'user-revoke-role': ['write', 'admin'],
  'user-get': ['query'],
  'user-list': ['query', 'admin'],
  'role-add': ['write', 'admin'],
  'role-delete': ['write', 'admin'],
  'role-grant-permission': ['write', 'admin'],
  'role-revoke-permission': ['write', 'admin'],
  'role-get': ['query'],
  'role-list': ['query', 'admin'],
  'cluster-version-set': ['local'],
  'cluster-member-attr-set': ['local'],
  'downgrade-info-set': ['local'],
  'downgrade-version-test': ['local'],
} as const satisfies Record<Request['kind'], readonly Trait[]>;

/**
 * The kinds that have one of the traits `T`. A `default` branch states with
 * `satisfies KindWith<...>` which kinds it is right for, so that any other new kind fails to compile.
 */
export type KindWith<T extends Trait> = {
  [Kind in Request['kind']]: T & (typeof TRAITS)[Kind][number] extends never ? never : Kind;
}[Request['kind']];

export function kindsWith(trait: Trait): ReadonlySet<Request['kind']> {
  const kinds = Object.keys(TRAITS) as Request['kind'][];
  return new Set(kinds.filter(kind => TRAITS[kind].some(each => each === trait)));
}
