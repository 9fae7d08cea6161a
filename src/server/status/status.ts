import type { RecordedError } from '../../base/errors/error-log.ts';
import type { HeldItem } from '../../base/model/auth.ts';
import type { ModeName } from '../../base/model/configuration.ts';
import type { SourceKind } from '../../base/model/position.ts';
import type { Side } from '../../base/model/side.ts';
import type { NameProblem } from '../../base/net/resolver.ts';
import type { TaskStatus } from '../../base/tasks.ts';
import type { ArchiveStatus } from '../../history/archive/status.ts';
import type { HistoryStatus } from '../../history/record/status.ts';
import type { CopierStatus } from '../../promotion/copier-status.ts';
import type { PromotionOptions } from '../../promotion/options.ts';
import type { Restart, TokenStatus } from '../../promotion/restarts.ts';
import type { Loss, PromotionStatus } from '../../promotion/types.ts';
import type { Verdict } from '../../status/assessment.ts';
import type { AuditStatus, SelfCheckStatus } from '../../status/audit-status.ts';
import type { WriteHoldStatus } from '../../status/cleanup-status.ts';
import type { FailoverStatus } from '../../status/failover-status.ts';
import type { HaStatus } from '../../status/ha-status.ts';
import type { MemberLists } from '../../status/member-list.ts';
import type { OldSourceStatus } from '../../status/old-source-status.ts';
import type { Phase, Progress } from '../../status/phase.ts';
import type { PrimaryStatus } from '../../status/primary-status.ts';
import type { RehearsalStatus, UndoStatus } from '../../status/rehearsal-status.ts';
import type { SaveStatus } from '../../status/save-status.ts';
import type { SkipStatus } from '../../status/skip-status.ts';
import type { ServingSource, SourceSections, SourceStatus } from '../../status/source-status.ts';
import type { FailbackStatus, SwitchoverStatus } from '../../status/switchover-status.ts';
import type { Throughput } from './history.ts';
import type { Overview } from './overview/types.ts';
import type { Stall } from './progress/stall.ts';

/*
 * The JSON of /status, from which the `status` command, the page and most metrics are derived. Its
 * field names are a public interface. Read this file, then verdict.ts.
 */

/**
 * The destination's revision relative to the source's.
 *
 * - high: above any revision that the source has used, or will use for years.
 * - overtaken: above the source's for now, but the source will reach revisions that the destination
 *   has used.
 * - low: not above the source's, so the destination will reuse revisions that the source has used.
 */
export type RevisionState = 'high' | 'overtaken' | 'low';

/** The result of a check; times are ISO 8601. */
export interface CheckStatus {
  readonly at: string;
  readonly keys: number;
  readonly differences: number;
  readonly seconds: number;
  /** Time of a later check that could not be completed. */
  readonly failed_at?: string;
}

export const CONDITION_NAMES = [
  'source',
  'destination',
  'lag',
  'keys',
  'forwarding',
  'filter',
  'revisions',
  'clients',
  'version',
  'promotion',
  'history',
  'auth',
  'takeover',
  'old_source',
  'archive',
] as const;
export type ConditionName = (typeof CONDITION_NAMES)[number];

/** One of the things that a good verdict requires; see conditions.ts. */
export interface Condition {
  readonly name: ConditionName;
  readonly state: 'met' | 'unmet' | 'unknown';
  readonly evidence: string;
  /** Absent if there has been no evidence yet. */
  readonly age_seconds?: number | undefined;
  readonly code?: string | undefined;
}

/** With --mode=replica: the standby's raft group, which etcd-syncer leads. */
interface ReplicaStatus {
  readonly leading: boolean;
  /** True while the source is lost. The members then have no leader, despite `leading`. */
  readonly withholds_heartbeats?: boolean;
  readonly term: number;
  /** The standby's last entry, and the last entry that a majority of its etcd members has. */
  readonly index: number;
  readonly committed: number;
  /**
   * How many hash comparisons between the source and the standby have matched, and when the last
   * one did (ISO 8601).
   */
  readonly compared: number;
  readonly compared_at?: string;
  /** The age of the latest check of the members, which also compares their revisions. */
  readonly checked_seconds?: number | undefined;
  readonly database_bytes?: number | undefined;
  /** The smallest of the members' quotas. */
  readonly quota_bytes?: number | undefined;
  /** Present while the source has a NOSPACE alarm. */
  readonly source_full?: true | undefined;
  /** Present while the source has the write fence, which does not count as that alarm. */
  readonly source_write_fence?: true | undefined;
  /** The watches that are open at the members. */
  readonly watches?: number | undefined;
  /**
   * When a client last wrote directly to the source's endpoints (ISO 8601); undefined = not since
   * replication caught up.
   */
  readonly last_direct_write_at?: string;
  /**
   * The number of leases at the standby, up to ten seconds old; undefined if no member has
   * listed them.
   */
  readonly leases?: number;
  /** Whether the standby's clients can write to the source. */
  readonly forwards_writes: boolean;
  readonly write_hold?: WriteHoldStatus | undefined;
  /** The standby's raft index minus the source's, for the same data. Absent unless replicating. */
  readonly index_gap?: number;
  /** The entries that the source must add before it answers the standby's newest simple token. */
  readonly tokens_ahead?: number;
  /** The --initial-cluster for a member that has lost its disk. */
  readonly initial_cluster: string;
  /** What a failover now would suffer from, worst first. */
  readonly problems: readonly { readonly code: string; readonly text: string }[];
  /** What would stop a promotion without the source, if anything. */
  readonly failover_blocker?: string | undefined;
  readonly members: readonly {
    readonly id: string;
    /**
     * A `ProgressState`, such as `following`, `behind` (needs a snapshot) or `away` (not
     * connected).
     */
    readonly state: string;
    readonly index: number;
    /** The peer URL in use. Absent while the member is unreachable. */
    readonly url?: string | undefined;
    /** Present while `url` is on a fallback path: the URL that is preferred to it. */
    readonly preferred_url?: string | undefined;
    /** True for a learner, and for a second member that has not finished starting. */
    readonly non_voting?: boolean;
    /** Present while a snapshot is being sent to the member. */
    readonly snapshot?: SnapshotProgress;
  }[];
}

export interface SnapshotProgress {
  readonly sent_bytes: number;
  readonly total_bytes: number;
  /** Absent while the transfer is stalled. */
  readonly seconds_left?: number | undefined;
}

/**
 * What the server knows; IDs are hex strings. A figure that does not apply is absent. Indexes and
 * revisions start at 1, so 0 means that there is none yet.
 *
 * `positions` has the source index of the last entry at each stage: `received` from the source,
 * `committed` by its quorum, `durable` in the local log, `resolved` into key changes, `confirmed`
 * by the destination, and saved in the `checkpoint`.
 *
 * `destination.guard_failures` counts transactions that found an unexpected checkpoint. `auth_held`
 * lists changes to users and roles that were not applied and need an operator.
 */
export interface Status extends SourceSections {
  /** Absent for an installation without a name. */
  readonly name?: string | undefined;
  readonly version: string;
  readonly commit: string;
  /** These four are derived from the other fields: see `AssessedStatus`. */
  readonly overview?: Overview;
  readonly verdict?: Verdict;
  readonly conditions?: readonly Condition[];
  readonly failover?: FailoverStatus;
  /** The clients that a failover would leave in need of a restart. Absent until they have been surveyed. */
  readonly restarts?: readonly Restart[] | undefined;
  /** The data is Kubernetes', and `restarts` says why its TLS settings would not work at the standby. */
  readonly api_servers_rejected?: true;
  readonly revision_skip?: SkipStatus | undefined;
  /** Where --lease-grace does not fit the known leases. */
  readonly grace_warnings?: readonly string[] | undefined;
  /** The grace that this instance keeps up, whichever has promoted. A mirror has it only after a failback. */
  readonly lease_grace?: PromotionStatus['lease_grace'];
  readonly tokens?: TokenStatus | undefined;
  readonly mode: ModeName;
  readonly phase: Phase;
  readonly uptime_seconds: number;
  /** With --ha. */
  readonly ha?: HaStatus;
  /** With --history-retention. */
  readonly history?: HistoryStatus;
  /** With --archive. */
  readonly archive?: ArchiveStatus;
  readonly replica?: ReplicaStatus;
  readonly switchover?: SwitchoverStatus;
  /** This process's latest failback. */
  readonly failback?: FailbackStatus | undefined;
  /**
   * Mirror mode, once there has been a failback: the cluster that is the source, and whether the
   * options name it as the destination.
   */
  readonly direction?: { readonly source: string; readonly reversed: boolean } | undefined;
  /** See `checkpointPrefixHash`. 0.6.0 omits it. */
  readonly checkpoint_prefix_hash?: string;
  /** The options that are stored for a promotion, if there are any. */
  readonly promotion_options?: PromotionOptions;
  /** Why a failover now would compact although those have `skip_compaction`. */
  readonly compacts_for?: Loss;
  /** The most recently requested promotion. */
  readonly promotion?: PromotionStatus;
  /** Present while replica mode makes an ordinary cluster its standby. */
  readonly adoption?: { readonly step: string; readonly waiting_for?: string | undefined };
  readonly rehearsal?: RehearsalStatus | undefined;
  /** Absent if the pair has none, during an operation, and until it has been read. */
  readonly primary_record?: PrimaryStatus | undefined;
  /** The other etcd-syncers that write to the primary. Absent if there are none. */
  readonly copiers?: readonly CopierStatus[] | undefined;
  /** For a copier: the cluster that has replaced its destination as the primary of the other pair. */
  readonly destination_replaced_by?: string | undefined;
  readonly undo?: UndoStatus | undefined;
  /** Replica mode: how the clusters contradict this instance's record of a rehearsal or promotion. */
  readonly outdated?: string | undefined;
  /** Replica mode: the source's peer URLs, while it has the virtual members of a switchover whose record is lost. */
  readonly source_fenced_at?: readonly string[] | undefined;
  /** Present after a promotion, once the old source has been probed. */
  readonly old_source?: OldSourceStatus | undefined;
  /** Present while a snapshot is being copied to the destination. */
  readonly bootstrap?: Progress;
  /** The work that has been running for a second or more, oldest first. Absent if there is none. */
  readonly tasks?: readonly TaskStatus[];
  /** Present while the phase is `stalled`. */
  readonly stall?: Stall;
  readonly member_lists?: MemberLists | undefined;
  /**
   * When the source last had no write that the destination lacks now (ISO 8601). Absent until this
   * process has seen it catch up.
   */
  readonly replicated_at?: string | undefined;
  /** The same for this instance's own copy, from which a failover continues. It survives restarts. */
  readonly caught_up_at?: string | undefined;
  readonly source: SourceStatus & { readonly kind: SourceKind };
  readonly source_serving?: ServingSource;
  readonly positions: {
    readonly received: number;
    readonly committed: number;
    readonly durable?: number;
    readonly resolved?: number;
    readonly confirmed: number;
    readonly checkpoint?: number;
    readonly source_revision: number;
  };
  /**
   * All zero while every entry known to be committed is confirmed, however long the source has been
   * idle. `bytes` counts only entries that have been received.
   */
  readonly lag: { readonly entries: number; readonly bytes: number; readonly seconds: number };
  /** Averaged over the last ten seconds. */
  readonly throughput: Throughput;
  readonly destination: {
    /** undefined until the first write to the destination. */
    readonly cluster_id: string | undefined;
    readonly endpoint: string;
    /** Present while `endpoint` is on a fallback path: the one that is preferred to it. */
    readonly preferred_endpoint?: string | undefined;
    /** 0 until the first write to the destination. */
    readonly revision: number;
    /** Anything other than `high` affects clients that keep revisions across a promotion. */
    readonly revision_state: RevisionState | undefined;
    readonly leases?: number | undefined;
    readonly batches?: number;
    readonly operations?: number;
    readonly guard_failures?: number;
    readonly retries?: number;
    readonly consistent: boolean;
    /**
     * True while nothing can be written: the last attempt failed, or this process has not yet taken
     * ownership of the checkpoint. In replica mode, the standby lacks a quorum or has not elected
     * etcd-syncer.
     */
    readonly blocked: boolean;
    /** Present from a start with --on-nonempty=merge until one with `prune`. */
    readonly merged?: true;
  };
  readonly log_bytes?: number;
  /**
   * True while new changes are refused because the backlog has filled the local log or, with
   * ZooKeeper, the in-memory queue.
   */
  readonly log_full?: boolean;
  /** The last check made by --check-interval. */
  readonly check?: CheckStatus;
  readonly audit?: AuditStatus | undefined;
  readonly self_check?: SelfCheckStatus | undefined;
  /** Mirror mode, once caught up: whether the keys are Kubernetes', and why the prefixes match none. */
  readonly keys?:
    | {
        readonly kubernetes: boolean;
        readonly no_prefix?: true;
        readonly unmatched?: string | undefined;
        /** The prefixes that have matched no key so far. */
        readonly empty_prefixes?: readonly string[] | undefined;
      }
    | undefined;
  /** A mistake in the options that lets replication run, but would disturb a failover. */
  readonly config_error?: string;
  /** The data directory as a place for a promotion's files, as it was `seconds` ago. */
  readonly workspace?:
    | { readonly free_bytes: number; readonly failure?: string; readonly seconds: number }
    | undefined;
  /** Newest first. Absent if there are none. */
  readonly saves?: readonly SaveStatus[] | undefined;
  readonly auth_held: readonly HeldItem[];
  /** The host names whose latest look-up failed. Absent if there are none. */
  readonly dns?: readonly NameProblem[];
  readonly last_errors: readonly (RecordedError & {
    /** Present once replication has recovered from it. */
    readonly resolved?: true;
  })[];
}

/** The body of /status. `conditions` has those that apply in this phase. */
export type AssessedStatus = Status &
  Required<Pick<Status, 'overview' | 'verdict' | 'conditions' | 'failover'>>;

/** True while the cluster that is configured as the destination is the source. */
export function isReversedIn(status: Pick<Status, 'direction' | 'switchover'>): boolean {
  return (status.direction ?? status.switchover)?.reversed === true;
}

/** Returns what the options and the gateways call the cluster that is now on this side of the replication. */
export function configuredName(side: Side, status: Pick<Status, 'direction' | 'switchover'>): Side {
  return (side === 'source') === isReversedIn(status) ? 'destination' : 'source';
}
