import type { DifferingMember } from '../../clusters/differing-members.ts';
import type { MemberProbe } from '../../clusters/serving.ts';
import type { PromotionIssue } from '../../promotion/issues.ts';
import type { RecordedOptions } from '../../server/operations/promotion-run.ts';
import type { SkipOptions, SkipPlan } from '../../promotion/skip-plan.ts';
import type { SourceRevision } from '../../promotion/source-revision.ts';
import type { PromotionRequest } from '../../promotion/types.ts';
import type { ClientStreams } from '../../download/database-sizes.ts';
import type { AlarmName } from '../../etcd/alarms.ts';
import type { EndReason } from '../core/end-reason.ts';
import type { Problem } from '../core/readiness.ts';
import type { ResetOutcome } from '../seeding/watch-reset.ts';
import type { DirectWrite } from '../session/direct-writes.ts';
import type { PromotedCluster } from './promoted-leases.ts';

export interface Reported {
  /** The revision at the client ports of a source whose entries do not arrive. */
  readonly reportedRevision?: number | undefined;
  /** The last revision that a gateway has seen there. Most failovers pass it anyway. */
  readonly seenRevision?: number | undefined;
}

/** The options that only the data directory keeps for a resumed promotion. */
export type KeptOptions = Pick<
  RecordedOptions,
  'leaseGrace' | 'leaseGracePrefixes' | 'keepWatches'
>;

export interface TransferHooks {
  /** Not called if an earlier process has already transferred the leadership. */
  readonly beforeElection?: ((cluster: PromotedCluster) => Promise<void>) | undefined;
}

/** What is known of the standby and the source at one moment. */
export interface StandbyFacts {
  /** The source's. */
  readonly clusterId: bigint;
  readonly standbyId: bigint;
  /** The peer URLs of the standby's etcd members. */
  readonly members: readonly string[];
  readonly memberCount: number;
  readonly clientUrls: readonly string[];
  readonly differing?: readonly DifferingMember[];
  readonly silentMs: number | undefined;
  /** For how long the learner has listened without a message; Infinity if it has given up. */
  readonly waitingMs: number;
  readonly received: number;
  readonly committed: number;
  /** The last source entry that a majority of the standby has. */
  readonly confirmed: number;
  /** The last source entry that all connected members have. */
  readonly confirmedByAll: number;
  /** Changes while a snapshot for the members is downloaded or sent. */
  readonly snapshotBytes?: number;
  /** True with --forward-writes. */
  readonly forwardsWrites: boolean;
  /** A warning, if a client of the last rehearsal seems to be running still. */
  readonly testClient?: string | undefined;
  /**
   * The standby's revision before revisions were skipped; undefined if this process has skipped
   * none.
   */
  readonly revisionAtEnd: number | undefined;
  /** How many revisions entries and the snapshot have skipped since `revisionAtEnd`. */
  readonly skippedRevisions?: number | undefined;
  /**
   * False while etcd-syncer still needs the source's commit index to campaign, or a majority of the
   * members is disconnected.
   */
  readonly isLeading: boolean;
  /** True if a majority of the members is connected. */
  readonly hasQuorum: boolean;
  /** See `StandbyNode.isPromotionStalled`. */
  readonly isStalled: boolean;
  /** True if the quorum includes a member that needs a new snapshot of the source. */
  readonly lacksSnapshot: boolean;
  /** True if the quorum needs the snapshot on disk, which only a failover may send without the source. */
  readonly awaitsReseeding: boolean;
  /** True if the local log has every source entry that the standby's log refers to. */
  readonly hasCompleteLog: boolean;
  /** True if a majority of the members has all known entries. */
  readonly isMajorityCaughtUp: boolean;
  /** True if, in addition, every connected member has them. */
  readonly areAllCaughtUp: boolean;
  /** True once replication has ended for good, in this process or an earlier one. */
  readonly hasEndedReplication: boolean;
  /** The last source entry that the standby receives; undefined until replication has ended. */
  readonly endedAt: number | undefined;
  /** Why replication ends; undefined until `endReplication`, in this process or an earlier one. */
  readonly endReason: EndReason | undefined;
  /** True if a rehearsal's data was discarded while its clients may have been connected. */
  readonly followsRehearsal: boolean;
  /** Warnings about how that data was discarded. */
  readonly undoNotes?: readonly string[] | undefined;
  readonly resetOutcome: ResetOutcome;
  /** See `PromotionRecord`. */
  readonly jump: number;
  /** The result of the latest readiness check. */
  readonly problems: readonly Problem[];
  /** True once replication has ended with --skip-compaction, in this process or an earlier one. */
  readonly keepsHistory: boolean;
  /** True if the latest check found the source's NOSPACE alarm. */
  readonly isSourceFull?: boolean;
}

/**
 * What a promotion does to the standby and the source. The methods are listed in the
 * order in which they are called. A "direct write" is one that a client sent to the source itself,
 * rather than through the standby with --forward-writes.
 */
export interface Promotable {
  /** Read them again after each `await`. */
  facts(): StandbyFacts;
  /** See `detectKubernetes`. */
  hasKubernetesData(signal: AbortSignal): Promise<boolean>;
  /** See `checkStandbyCompaction`. */
  checkCompaction(signal: AbortSignal): Promise<readonly string[]>;
  /** See `Announcement.prepare`. */
  prepareAnnouncement(): Promise<void>;
  /** Stores what a later failback or a resumed promotion needs, as far as it is known. Never rejects. */
  prepareFailback(options?: KeptOptions): Promise<void>;
  /** Returns what `prepareFailback` has stored. Never rejects. */
  keptOptions(): Promise<KeptOptions>;
  /**
   * Checks that a rehearsal could be undone, and saves its base unless this is a dry run. Returns
   * warnings, or rejects with the blocker.
   */
  prepareRehearsal(
    isDryRun: boolean,
    signal: AbortSignal,
  ): Promise<readonly (PromotionIssue | string)[]>;
  /** Throws PROMOTE_SOURCE_WRITTEN if clients write through the standby. */
  requireNoForwarding(): void;
  readIndex(timeoutMs: number, signal: AbortSignal): Promise<number | undefined>;
  /** True if most of the source's voters respond at their peer ports in time. Never rejects. */
  isSourceRunning(timeoutMs: number, signal: AbortSignal): Promise<boolean>;
  /** Counts the direct writes to the source after `index`; undefined if they cannot be counted. */
  writesAfter(index: number): Promise<number | undefined>;
  lastDirectWrite(): Promise<DirectWrite | undefined>;
  clientStreams(): Promise<ClientStreams>;
  /** See `Readiness.recheck`. */
  checkReady(signal: AbortSignal): Promise<readonly Problem[]>;
  /** See `Readiness.prove`. */
  proveReady(signal: AbortSignal): Promise<readonly Problem[]>;
  sourceRevision(): Promise<number>;
  trackSourceRevision(): Pick<SourceRevision, 'read'> & Disposable;
  /** If their client ports are unreachable, members have to read all their keys to answer this. */
  standbyRevision(signal?: AbortSignal): Promise<number>;
  /** See `findStandbyAlarms`. */
  findAlarms(signal: AbortSignal): Promise<readonly AlarmName[] | undefined>;
  /**
   * Resolves when the positions or the members' progress may have changed, or after the timeout.
   */
  waitForProgress(timeoutMs: number, signal: AbortSignal): Promise<void>;
  holdWrites(): void;
  /** Also gives up a rehearsal's base. */
  releaseWrites(): void;
  /** Returns what a failover would skip now. */
  planSkip(options: SkipOptions & Reported, signal: AbortSignal): Promise<SkipPlan>;
  /**
   * @param isSourceLost true if the source may have issued revisions that were never replicated.
   *   They will be skipped, and the plan is returned.
   */
  endReplication(
    isSourceLost: boolean,
    signal: AbortSignal,
    options?: Pick<PromotionRequest, 'keepWatches' | 'skipCompaction' | 'rehearsal'> & Reported,
  ): Promise<SkipPlan | undefined>;
  /** Resolves once a real member leads, and the virtual members have been removed. */
  transferLeadership(signal: AbortSignal, hooks?: TransferHooks): Promise<void>;
  /** For the members that were not known to serve at the end of `transferLeadership`. */
  stragglerProbes(): readonly MemberProbe[];
  /** See `estimateLostRevisions`. */
  lostRevisions(): Promise<number>;
  /** Warns if the primary record is closed to clients. Never rejects. */
  checkAnnouncement(): Promise<readonly PromotionIssue[]>;
  /** See `Announcement.withdraw`. */
  withdrawAnnouncement(): Promise<void>;
  /**
   * Removes the learner from the source and marks the promotion as complete. Returns false if the
   * removal was not confirmed.
   */
  removeLearner(timeoutMs: number, signal: AbortSignal): Promise<boolean>;
  /** The last step of a rehearsal, which keeps the learner. */
  markComplete(): Promise<void>;
}
