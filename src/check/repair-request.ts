/* What `check --repair` and the service send each other. */

export const REPAIR_PATH = '/v1/repair';
/** Maximum items per request. Replication pauses during a repair. */
export const MAX_REPAIRS = 200;

/** The body of a repair request. Keys and names are in base64, lease IDs in hex. */
export interface RepairBody {
  readonly cluster_id: string;
  readonly keys: readonly string[];
  readonly leases: readonly string[];
  readonly users: readonly string[];
  readonly roles: readonly string[];
  /** True if an earlier request of the same command has begun the save. */
  readonly continues?: boolean;
}

/**
 * The body of a repair response: counts of what was done. `right` counts items that needed no
 * repair, and `kept` those that were left alone because they belong to another writer.
 */
export interface RepairResponse {
  readonly puts: number;
  readonly deletes: number;
  readonly leases_granted: number;
  readonly leases_renewed: number;
  readonly leases_revoked: number;
  readonly auth: number;
  readonly right: number;
  readonly kept: number;
  /** The folder with what the repair has replaced, if anything. */
  readonly saved?: string | undefined;
}
