import type { TlsSource } from '../../base/tls/tls.ts';
import type { LearnerMembership } from '../../sources/raft/learner-member.ts';
import type { SourceAccess } from '../../sources/raft/source-access.ts';
import type { Storage } from '../../storage/data-dir/storage.ts';
import type { InstanceInfo } from '../cluster/instance-info.ts';
import type { StandbyCluster } from '../cluster/standby-cluster.ts';
import type { Claim } from '../core/types.ts';
import type { Feed } from '../ha/feed.ts';
import type { TakeoverLink } from '../ha/takeover-link.ts';
import type { Fencer } from '../switchover/fencer.ts';

/** Starts a session at a cluster that a switchover has just fenced, before it has a source. */
export interface Handover {
  readonly claim: Claim;
  readonly fencer: Fencer;
  /**
   * Resolves once the new source is being promoted. undefined if the session only claims, and is
   * then stopped.
   */
  readonly sourceReady: Promise<void> | undefined;
  /** Called after each write of the leader's record, before it takes effect. */
  readonly onRecord: () => Promise<void>;
}

/** What the session of an active instance needs under --ha. */
export interface ActiveInstance {
  /** The won takeover; undefined if the session finishes a promotion, or has a `Handover`. */
  readonly takeover: TakeoverLink | undefined;
  readonly feed: Feed;
  readonly describeInstance: () => InstanceInfo;
  /** See `ActivePeriod.confirmYield`. */
  readonly confirmYield: () => boolean;
}

export interface ReplicaSessionOptions {
  readonly source: SourceAccess;
  /** The TLS identity for the standby, which usually has a different CA than the source. */
  readonly standbyTls: TlsSource;
  readonly storage: Storage;
  readonly learner: LearnerMembership;
  readonly cluster: StandbyCluster;
  /** True to run without a connection to the source, from the local log alone. */
  readonly isOffline: boolean;
  readonly handover?: Handover | undefined;
  readonly ha?: ActiveInstance | undefined;
  /** Aborted to stop the session. */
  readonly signal: AbortSignal;
}
