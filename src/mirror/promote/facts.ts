import type { HeldItem } from '../../base/model/auth.ts';
import type { ByteString } from '../../base/model/bytes.ts';
import type { PromotionIssue } from '../../promotion/issues.ts';
import type { RevisionReport } from '../../promotion/types.ts';
import type { TokenStatus } from '../../promotion/restarts.ts';

/** The destination's write rates, per second. */
export interface WriteRates {
  /** Single writes, each of which creates one revision. */
  readonly revisions: number;
  /** Keys written in batches. */
  readonly keys: number;
}

/** The work needed so that no client mistakes a source revision for a destination revision. */
export interface RevisionWork {
  /** Revisions to advance by, at one write each. */
  readonly revisions: number;
  /** Upper bound on the keys that must then be rewritten. */
  readonly keys: number;
  /**
   * True if the destination can still be read at revisions that the source may have used, and so
   * needs compacting.
   */
  readonly hasOldRevisions: boolean;
  /** undefined = not measured, because there is almost no work. */
  readonly rates: WriteRates | undefined;
}

/**
 * What is known about the source and the destination, from which a promotion's blockers and
 * warnings are derived.
 */
export interface ReadinessFacts {
  readonly isSourceAnswering: boolean;
  /**
   * A fixable reason why there is no learner through which to query the source; undefined = there
   * is one, or the source is not responding.
   */
  readonly noLearnerReason?: PromotionIssue | undefined;
  /**
   * Evidence that the source's history has diverged from the destination's, as after a restore;
   * undefined = there is none.
   */
  readonly diverged?: string | undefined;
  /**
   * True if replication is running. Otherwise only local data can reach the destination, unless
   * etcd-syncer first rejoins the source.
   */
  readonly isWriting: boolean;
  /** Client writes that the source committed while the promotion was checking that it is idle. */
  readonly lateWrites: number;
  /** A sample of the keys that those writes changed, if known. */
  readonly lateKeys?: readonly ByteString[];
  /**
   * Milliseconds since the last message from the source; undefined = this process has received
   * none.
   */
  readonly silentMs: number | undefined;
  /**
   * Milliseconds since etcd-syncer was last known to have everything that the source had committed;
   * undefined = unknown.
   */
  readonly msSinceCaughtUp: number | undefined;
  /** Describes the replicated keys that another client has changed at the destination, if any. */
  readonly changedKeys?: string | undefined;
  /** See `SourceStream.isContradicted`. */
  readonly isContradicted?: boolean | undefined;
  /** See `SourceStream.findRefutation`. */
  readonly refutation?: string | undefined;
  /** See `Checkpoint.doubt`. */
  readonly doubt?: string | undefined;
  /** The source's recent commit rate, in entries per second; undefined = unknown. */
  readonly sourceRate?: number | undefined;
  /**
   * The commit index that the source reported when queried, or before it stopped responding; 0 = it
   * reported none.
   */
  readonly sourceCommitted: number;
  /** The last index received from the source. */
  readonly received: number;
  /** The last received index that is known to be committed. */
  readonly committed: number;
  /** The last source index that the destination has confirmed. */
  readonly confirmed: number;
  /**
   * The highest source revision according to the record that a promotion stores when it ends
   * replication; undefined = there is no record yet.
   */
  readonly recordedHighestRevision?: number | undefined;
  /** The index at which replication ended; undefined = it has not ended. */
  readonly endedAt: number | undefined;
  /**
   * Writes that the source accepted between the end of replication and the learner's removal;
   * undefined = unknown.
   */
  readonly missed: number | undefined;
  /** How many of those may be in the pair's scope; undefined = all of them. */
  readonly lost?: number | undefined;
  /** In a dry run, the revision at the client ports of a source that did not answer the learner. */
  readonly reported?: RevisionReport | undefined;
  /** The last source revision that a gateway has seen; 0 = none is known. */
  readonly seenRevision?: number;
  /** In a dry run, `work` together with the writes that pass the reported revision. */
  readonly totalWork?: RevisionWork | undefined;
  /** The source revision that the destination's data corresponds to. */
  readonly revision: number;
  /**
   * False for a source without revisions, in which case the destination's revision is raised only
   * on request.
   */
  readonly hasRevisions?: boolean;
  /** The destination's own revision; 0 = not read yet. */
  readonly destinationRevision: number;
  /**
   * False while the destination has no data from the source, or only part of a snapshot or an
   * entry.
   */
  readonly isConsistent: boolean;
  /** True if an undo is incomplete, and the local data is enough to finish it. */
  readonly canFinishUndo?: boolean;
  /** The work needed to raise the destination's revision above the source's; undefined = not estimated. */
  readonly work?: RevisionWork | undefined;
  /** How long the work after the end of replication took. `msSinceCaughtUp` does not include it. */
  readonly preparationMs?: number;
  /** True if `work` passes all of `unseenRevisions`, although they exceed the usual margin. */
  readonly coversOutage?: boolean;
  /** Set after replication has ended: true if the revision is being raised or has been. */
  readonly isRaised?: boolean;
  /** True while replication retries a write that the destination has not accepted. */
  readonly isWriteFailing?: boolean;
  /** The alarm that makes the destination reject writes, if any. */
  readonly alarm?: PromotionIssue | undefined;
  /** True if the destination user may compact; undefined = not checked. */
  readonly mayCompact?: boolean | undefined;
  /** The number of differences that the comparison found; undefined = no comparison was made. */
  readonly differences: number | undefined;
  /** Auth changes that were not applied to the destination, each with its error code. */
  readonly held: readonly Omit<HeldItem, 'since'>[];
  /** The number of leases whose TTL is higher at the destination than at the source. */
  readonly leasesRaised: number;
  /** The destination's write rates; undefined = not measured. */
  readonly rates?: WriteRates | undefined;
  /** The number of leases that will expire at the destination before --lease-grace has elapsed. */
  readonly leasesCutShort: number;
  readonly tokens?: TokenStatus | undefined;
  readonly lockKeys?: LockKeys | undefined;
  /** True if the search for `lockKeys` has failed. */
  readonly areLocksUnknown?: boolean;
  readonly ephemeralKeys?: KeySample | undefined;
  /** True if the destination holds a rehearsal's data. */
  readonly isInRehearsal?: boolean;
  /** True if the source is another pair's standby, and the copy has the writes of its rehearsal. */
  readonly isSourceRehearsing?: boolean;
  /** True if a rehearsal's test has filled the quota, which the failover will free. */
  readonly isFull?: boolean;
}

export interface KeySample {
  readonly count: number;
  readonly examples: readonly string[];
}

/** The destination's keys that are named like those of etcd's locks and elections. */
export interface LockKeys {
  readonly count: number;
  readonly example: string;
  /** True if one lock or election has several keys. */
  readonly hasWaiters: boolean;
}
