import type { Side } from '../base/model/side.ts';
import type { Restart } from '../promotion/restarts.ts';

/** With --mode=replica: the direction of replication, and this process's latest switchover. */
export interface SwitchoverStatus {
  /** The number of completed switchovers. */
  readonly count: number;
  /** True if the cluster that is configured as the standby is now the source. */
  readonly reversed: boolean;
  readonly attempt?: SwitchoverAttempt;
  /** Present if a switchover has been rolled back since the last reversal. It outlasts a restart. */
  readonly rolled_back?: true;
  /** Present if a switchover is unfinished, but this process is not running it. */
  readonly pending?: true;
  /**
   * Present if the standby was promoted before a switchover had been rolled back. The old source keeps
   * its virtual members until a failback.
   */
  readonly rollback_suspended?: true;
  /** Present after a promotion while no failback is in progress. Under --ha, one instance cannot tell. */
  readonly awaits_failback?: true;
  /** This process's latest failback. Once it is `seeding`, it counts as a switchover. */
  readonly failback?: FailbackStatus;
}

/** What /status says about a switchover and a failback alike. */
export interface AttemptFields {
  /** The cluster IDs of the source before and after the operation. */
  readonly from: string;
  readonly to: string;
  /** ISO 8601. A failback keeps it across restarts. For a switchover, it is when this process started or resumed it. */
  readonly started_at: string;
  /** How long this process has been in this step; absent once it has an outcome. */
  readonly step_seconds?: number;
  /** Completes the sentence "waiting for ...". */
  readonly waiting_for?: string;
  /** Why it was rolled back. */
  readonly error?: { readonly code: string; readonly message: string };
}

export interface SwitchoverAttempt extends AttemptFields {
  /** `claiming` is the point of no return. The last two values are outcomes. */
  readonly step:
    | 'adopting'
    | 'fencing'
    | 'claiming'
    | 'promoting'
    | 'rolling-back'
    | 'completed'
    | 'rolled-back';
  /** What the configuration calls the cluster `to`. Present until it has an outcome. */
  readonly to_configured_as?: Side;
  /** Present at the end of `promoting`, once the new source accepts writes. */
  readonly writes_resumed?: true;
  /** How long it took; present once it has an outcome. */
  readonly seconds?: number;
}

/** What becomes of the writes that reach the old source once it is a standby. */
export interface PlannedForwarding {
  /** Absent in the failback plan of 0.6.0. */
  readonly forwards_writes?: boolean;
  /** Why it may accept credentials that the new source does not. Forwarding is then off by default. */
  readonly extra_access?: string | undefined;
}

/** The plan of a switchover, with the clusters in their current roles. */
export interface SwitchoverCheck extends PlannedForwarding {
  readonly source: CheckedCluster;
  readonly standby: CheckedCluster;
  /** The reasons why it cannot start; empty if it can. */
  readonly blockers: readonly string[];
  /** Problems that do not stop it. */
  readonly warnings: readonly string[];
  /** For clients that move to the new source. Absent before the first survey of the clients. */
  readonly restarts?: readonly Restart[] | undefined;
}

interface CheckedCluster {
  readonly cluster_id: string;
  /** The names of its etcd members. */
  readonly members: readonly string[];
  readonly client_urls: readonly string[];
  /** The virtual members that the source will get, or that the standby will lose. */
  readonly virtual_peer_urls: readonly string[];
  /** For the cluster that becomes the standby: the --initial-cluster that its members then need. */
  readonly initial_cluster?: string;
}

export interface FailbackStatus extends AttemptFields {
  /**
   * Only a replica adopts and fences, and only a mirror permits and reverses. `seeding` is the point of
   * no return. The last two values are outcomes.
   */
  readonly step:
    | 'adopting'
    | 'fencing'
    | 'saving'
    | 'permitting'
    | 'reversing'
    | 'seeding'
    | 'rolling-back'
    | 'completed'
    | 'rolled-back';
  /** Present after `saving`, unless another host has the save. */
  readonly saved?: SavedData | undefined;
  /** Why it is not known whether the data directory has an earlier process's save. */
  readonly save_error?: string;
  /** Present if `error` has stopped it in this step. Repeating the command resumes it. */
  readonly interrupted?: true;
  /** Names the members that did not serve reads when it ended. */
  readonly warning?: string;
  /** The URLs of the other instances that did not follow in the new direction when it ended. */
  readonly absent_instances?: readonly string[];
  /** Present if the rollback has kept the virtual members of an interrupted switchover. */
  readonly fenced?: true;
}

/** What a failback saved of the old source, before it overwrote it. */
export interface SavedData {
  /** On etcd-syncer's host. It holds snapshot.db, changes.jsonl and summary.json. */
  readonly folder: string;
  /** The last revision that both clusters had, and the old source's last one. */
  readonly common_revision: number;
  readonly revision: number;
  /** The number of lines in changes.jsonl. */
  readonly changes: number;
  /** The last revision after the common one that was compacted before it could be saved, if any. */
  readonly compacted_revision?: number | undefined;
  /** The number of leases that only the old source had. */
  readonly leases: number;
  /** The numbers of users and roles that differed between the clusters, apart from passwords. */
  readonly users: number;
  readonly roles: number;
  /** False if a watch that was open at the old source may miss events without an error. */
  readonly cancels_watches: boolean;
  /** True if they get every write since a failover with --skip-compaction. */
  readonly watches_continue?: boolean | undefined;
  /** Absent if the clusters have no common revision, or could not be compared. */
  readonly written_by_both?: WrittenByBoth | undefined;
}

/** The keys that clients wrote at both clusters after the common revision. */
export interface WrittenByBoth {
  readonly count: number;
  /** The first few, with their names at the promoted cluster. `key` is exact only for UTF-8. */
  readonly keys: readonly { readonly key: string; readonly key_base64: string }[];
}

/** The plan of a failback. */
export interface FailbackCheck extends PlannedForwarding {
  readonly old_source: CheckedCluster;
  readonly promoted: CheckedCluster;
  /** As in `SavedData`; absent if unknown. */
  readonly common_revision?: number;
  /** True if the old source was restored or rebuilt. Only the operator can then give a common revision. */
  readonly rebuilt?: boolean;
  readonly revision?: number;
  /** The promoted cluster's current revision; absent if unknown. */
  readonly promoted_revision?: number;
  /** The reasons why it cannot start; empty if it can. */
  readonly blockers: readonly string[];
  /** Problems that do not stop it. */
  readonly warnings: readonly string[];
}

/** The plan of a mirror's failback. Fields that `FailbackCheck` has too mean the same there. */
export interface MirrorFailbackPlan {
  readonly old_source: Pick<CheckedCluster, 'cluster_id' | 'client_urls' | 'initial_cluster'>;
  readonly promoted: MirrorFailbackPlan['old_source'];
  readonly revision: number;
  readonly promoted_revision: number;
  readonly promoted_at: string | undefined;
  readonly common_revision: number | undefined;
  readonly rebuilt?: boolean;
  /** True if an earlier failback has left nothing to save or change. */
  readonly already_prepared: boolean;
  readonly stale_learners: readonly string[];
  readonly blockers: readonly string[];
  readonly warnings: readonly string[];
}
