import type { ByteString } from '../../base/model/bytes.ts';

/**
 * Under --ha, several etcd-syncer instances run and only the active one may write to the
 * destination. The gate blocks mutating requests from an instance that is no longer active. Its
 * transactions would fail their compares anyway, but lease, user, role and compaction requests
 * cannot carry a compare.
 */
export interface WriteGate {
  /**
   * Throws DEST_FENCED if another instance is active, or DEST_UNREACHABLE while it is unknown which
   * one is.
   */
  check(): void;
  /**
   * How long this instance stays active without a further response from the destination, in
   * milliseconds.
   */
  readonly remainingMs: number;
}

/**
 * A key at the destination that exists with this create revision for as long as this instance is
 * active. A transaction that compares it fails once another instance has taken over.
 */
export interface Fence {
  readonly key: ByteString;
  readonly createRevision: number;
}

/** The read-only methods among the v3 calls that etcd-syncer makes. */
const READS: ReadonlySet<string> = new Set([
  'KV/Range',
  'Lease/LeaseTimeToLive',
  'Lease/LeaseLeases',
  'Cluster/MemberList',
  'Maintenance/Status',
  // Only ever with the action VALIDATE.
  'Maintenance/Downgrade',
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
