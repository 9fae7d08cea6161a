import type { ByteString } from '../../base/model/bytes.ts';

/**
 * Decides whether requests that change something may go out: those of a replica that lost leadership must not. A
 * transaction would fail by its guard anyway; leases, users, roles and compactions have no guard.
 */
export interface WriteGate {
  /** Errors: DEST_FENCED when somebody else leads; DEST_UNREACHABLE while it is not known who does. */
  check(): void;
  /** How long leadership lasts without another word of the destination, in milliseconds. */
  readonly remainingMs: number;
}

/** A key that exists with this create revision as long as we lead. */
export interface Fence {
  readonly key: ByteString;
  readonly createRevision: number;
}

/** Calls of the v3 API, as far as we make them, that change nothing. */
const READS: ReadonlySet<string> = new Set([
  'KV/Range',
  'Lease/LeaseTimeToLive',
  'Lease/LeaseLeases',
  'Cluster/MemberList',
  'Maintenance/Status',
  'Auth/Authenticate',
  'Auth/AuthStatus',
  'Auth/UserGet',
  'Auth/UserList',
  'Auth/RoleGet',
  'Auth/RoleList',
]);

export function isRead(method: string): boolean {
  return READS.has(method);
}
