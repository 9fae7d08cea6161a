/** With --mode=replica: the direction of replication, and this process's latest switchover. */
export interface SwitchoverStatus {
  /** The number of completed switchovers. */
  readonly count: number;
  /** True if the cluster that is configured as the standby is now the source. */
  readonly reversed: boolean;
  readonly attempt?: SwitchoverAttempt;
}

export interface SwitchoverAttempt {
  /** `claiming` is the point of no return. The last two values are outcomes. */
  readonly step:
    | 'adopting'
    | 'fencing'
    | 'claiming'
    | 'promoting'
    | 'rolling-back'
    | 'completed'
    | 'rolled-back';
  /** The cluster IDs of the source before and after the switchover. */
  readonly from: string;
  readonly to: string;
  /** When this process started or resumed it (ISO 8601). */
  readonly started_at: string;
  /** How long it has been in this step; absent once it has an outcome. */
  readonly step_seconds?: number;
  /** Completes the sentence "waiting for ...". */
  readonly waiting_for?: string;
  /** How long it took; present once it has an outcome. */
  readonly seconds?: number;
  /** Why it was rolled back. */
  readonly error?: { readonly code: string; readonly message: string };
}

/** The plan of a switchover, with the clusters in their current roles. */
export interface SwitchoverCheck {
  readonly source: CheckedCluster;
  readonly standby: CheckedCluster;
  /** The reasons why it cannot start; empty if it can. */
  readonly blockers: readonly string[];
}

interface CheckedCluster {
  readonly cluster_id: string;
  /** The names of its etcd members. */
  readonly members: readonly string[];
  readonly client_urls: readonly string[];
  /** The virtual members that the source will get, or that the standby will lose. */
  readonly virtual_peer_urls: readonly string[];
}
