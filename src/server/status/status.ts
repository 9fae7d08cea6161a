import type { ModeName } from '../../base/model/configuration.ts';
import type { PromotionStatus } from '../promotion/types.ts';
import type { HaStatus } from './ha-status.ts';
import type { Throughput } from './history.ts';
import type { Phase, Progress } from './phase.ts';
import type { SourceSections, SourceStatus } from './source-status.ts';
import type { Stall } from './stall.ts';

/*
 * The view of a running process for people and their tools. Read this file, then verdict.ts.
 */

/**
 * How the destination's revision stands to the source's.
 *
 * high: it gives out none that the source has given out, or will in years;
 * overtaken: the source will come to those that it has given out;
 * low: it will give out those that the source has given out.
 */
export type RevisionState = 'high' | 'overtaken' | 'low';

/** How a check ended; times are ISO 8601. */
export interface CheckStatus {
  readonly at: string;
  readonly keys: number;
  readonly differences: number;
  readonly seconds: number;
  /** Time of a later check that could not be completed. */
  readonly failed_at?: string;
}

/** The state of the replication at a glance. */
export interface Verdict {
  readonly state: 'good' | 'warning' | 'bad';
  readonly text: string;
  /** Empty when there is nothing to add. */
  readonly detail: string;
  /** Where the trouble is, if there is any and it is known. */
  readonly side?: 'source' | 'destination' | 'here';
  /** Unless all is good: when it began, ISO 8601. */
  readonly since?: string;
  /** Code of the error behind it, if there is one. */
  readonly code?: string;
  /** Advice on what to do, if any. */
  readonly action?: string;
}

/** With --mode=replica: the standby's own raft, which we lead. */
interface ReplicaStatus {
  readonly leading: boolean;
  readonly term: number;
  /** The standby's last entry, and the last entry that a majority of its real members has. */
  readonly index: number;
  readonly committed: number;
  /** How often the hashes of both sides were compared, and found equal; when last, ISO 8601. */
  readonly compared: number;
  readonly compared_at?: string;
  /** When a client last wrote to the source's own endpoints, ISO 8601; undefined = not since we caught up. */
  readonly last_direct_write_at?: string;
  /** The number of leases at the standby, up to ten seconds ago; undefined = the source has not listed them. */
  readonly leases?: number;
  readonly members: readonly {
    readonly id: string;
    /** following, behind, away ... */
    readonly state: string;
    readonly index: number;
    /** While a snapshot is being sent to it. */
    readonly snapshot?: SnapshotProgress;
  }[];
}

export interface SnapshotProgress {
  readonly sent_bytes: number;
  readonly total_bytes: number;
  readonly seconds_left: number;
}

/** The path of a field of the status that can hold a placeholder. */
export type Figure =
  | `positions.${keyof Status['positions']}`
  | `destination.${'revision' | 'leases' | 'batches' | 'operations' | 'guard_failures' | 'retries' | 'consistent'}`
  | 'lag'
  | 'throughput'
  | 'log_bytes'
  | 'auth_held';

/** The answer of /status; IDs are hex strings. */
export interface Status extends SourceSections {
  readonly version: string;
  /** undefined = the process runs an older release. */
  readonly verdict?: Verdict;
  /** The value of --mode; undefined = the process runs an older release. */
  readonly mode?: ModeName;
  /** The fields that are present only for compatibility: they do not apply here, or are not known yet. */
  readonly unavailable?: readonly Figure[];
  readonly phase: Phase;
  readonly uptime_seconds: number;
  /** With --ha. */
  readonly ha?: HaStatus;
  readonly replica?: ReplicaStatus;
  /** The last promotion that was asked for. */
  readonly promotion?: PromotionStatus;
  /** While a snapshot is being brought to the destination. */
  readonly bootstrap?: Progress;
  /** While the phase is `stalled`. */
  readonly stall?: Stall;
  readonly source: SourceStatus;
  readonly positions: {
    readonly received: number;
    readonly committed: number;
    readonly durable: number;
    readonly resolved: number;
    readonly confirmed: number;
    readonly checkpoint: number;
    readonly source_revision: number;
  };
  /**
   * All zero when everything that is known committed is confirmed, however long ago. `bytes` are those of entries that
   * have come.
   */
  readonly lag: { readonly entries: number; readonly bytes: number; readonly seconds: number };
  /** Over the last ten seconds. */
  readonly throughput: Throughput;
  readonly destination: {
    /** undefined until it is written to. */
    readonly cluster_id: string | undefined;
    readonly endpoint: string;
    /** 0 until it is written to. */
    readonly revision: number;
    /**
     * The destination's revision relative to the source's. Anything but `high` affects clients that keep revisions over a
     * cut-over.
     */
    readonly revision_state: RevisionState | undefined;
    readonly leases: number;
    readonly batches: number;
    readonly operations: number;
    readonly guard_failures: number;
    readonly retries: number;
    readonly consistent: boolean;
    /** Nothing can be written there: the last attempt has failed, or its checkpoint is not claimed yet. */
    readonly blocked: boolean;
  };
  readonly log_bytes: number;
  /** True while no new changes are accepted, because those that wait fill the log or, with ZooKeeper, the queue. */
  readonly log_full?: boolean;
  /** The last check made by --check-interval. */
  readonly check?: CheckStatus;
  readonly auth_held: readonly {
    readonly code: string;
    readonly what: string;
    /** The name to give to `auth settle`. */
    readonly subject: string;
    /** ISO 8601. */
    readonly since: string;
  }[];
  readonly last_errors: readonly {
    readonly at: string;
    readonly code: string;
    readonly message: string;
  }[];
}
