import type { Side } from '../../../base/model/side.ts';
import type { Restart } from '../../../promotion/restarts.ts';
import type { Verdict } from '../../../status/assessment.ts';

/*
 * `overview` in /status: what an operator asks first. Times are ISO 8601, also within the texts.
 * The texts name each cluster by its role.
 */

export interface Answer {
  readonly state: 'good' | 'warning' | 'bad' | 'unknown';
  /** A few words. */
  readonly text: string;
  /** Whole sentences; may be empty. */
  readonly detail: string;
}

export interface Overview {
  /** The cluster that clients should write to. `cluster` is absent if that is unknown or changing. */
  readonly primary: Answer & { readonly cluster?: Side | undefined };
  /** The standby has every write that the primary had committed at `as_of`, if that is present. */
  readonly standby_data: Answer & {
    readonly as_of?: string | undefined;
    /** Present with `as_of`: how many seconds of writes it may lack. That is the lag while it keeps up. */
    readonly age_seconds?: number;
  };
  /** Whether `promote --accept-loss` would make the standby writable now. */
  readonly failover: Answer & {
    readonly answer: 'yes' | 'no' | 'unknown';
    /** The risks in `detail`, as clauses that a passive instance can repeat. */
    readonly risks?: readonly string[] | undefined;
  };
  readonly source: ClusterOverview;
  readonly destination: ClusterOverview;
  readonly link: LinkOverview;
  /** The phase in words. Unlike `phase`, it is never "replicating" while a cluster is down. */
  readonly activity: string;
  /** `verdict`, whose advice also says how to look its code up. */
  readonly verdict: Verdict;
  readonly conditions: readonly ConditionOverview[];
  /** Names each copier, and says what will happen to it. */
  readonly copiers?: readonly string[] | undefined;
}

/** What `status` and the page show first. It is `summary` in /status?summary. */
export interface Summary {
  readonly primary: Answer;
  readonly standby_data: Overview['standby_data'];
  readonly failover: Answer;
  /** With --archive: what a restore from it would give. */
  readonly archive?: Answer | undefined;
  /** Its `action` is the next step, and is absent only if there is nothing to do. */
  readonly verdict: Verdict;
  /** A sentence that may follow the next step. */
  readonly background?: string | undefined;
  /** Those that keep the verdict from being good. */
  readonly conditions: readonly ConditionOverview[];
  /** Only of clients that were found. */
  readonly restarts: readonly Restart[];
}

export interface ConditionOverview {
  readonly name: string;
  readonly state: 'met' | 'unmet' | 'unknown';
  readonly evidence: string;
  /** Present if the verdict or an answer says this. */
  readonly in_verdict?: true;
}

export interface ClusterOverview {
  readonly role: 'primary' | 'standby' | 'old primary' | 'unknown';
  /**
   * What the options and the gateways call it. The fields `source` and `destination` instead follow the
   * current direction.
   */
  readonly configured_as: Side;
  /** Its members' names if they tell it from the other cluster, otherwise an address. */
  readonly name: string;
  readonly cluster_id?: string | undefined;
  /** What is unusual about it, such as "not responding". */
  readonly note?: string | undefined;
  /** Its configured endpoints stand in for them while they are unknown. */
  readonly members: readonly MemberOverview[];
}

export interface MemberOverview {
  /** Its ID if the name is unknown. Absent for an endpoint. */
  readonly name?: string | undefined;
  /** `voter` is a leader or a follower. Absent for an endpoint. */
  readonly role?: 'leader' | 'follower' | 'voter' | 'learner' | undefined;
  readonly state: 'up' | 'catching up' | 'down' | 'unknown';
  readonly url?: string | undefined;
}

/** The path from the source to the destination. */
export interface LinkOverview {
  readonly state: 'flowing' | 'lagging' | 'paused' | 'broken' | 'ended' | 'unknown';
  readonly text: string;
  /** Absent while the lag cannot be measured. */
  readonly lag_seconds?: number | undefined;
  /** How etcd-syncer reads and writes. */
  readonly path: string;
}
