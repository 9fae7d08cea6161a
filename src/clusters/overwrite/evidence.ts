import type { Checkpoint } from '../../checkpoint/types.ts';
import type { ClusterView, PairView } from '../primary/decide.ts';
import type { KnownPromotion } from '../primary/promoted-data.ts';
import type { Answer } from './answer.ts';
import type { HistoryEvidence } from './history.ts';

/* What each kind of overwrite must read from its target, just before it acts. */

/** Evidence whose permit hands out a writer. */
export interface ExaminedCluster {
  /** The ID of the cluster that the evidence was read from. The writer reaches no other. */
  readonly clusterId: bigint;
}

/** `promote --undo`, or a failover during a rehearsal. The target is the promoted standby. */
export interface UndoEvidence extends ExaminedCluster {
  readonly kind: 'undo';
  readonly undoes: 'rehearsal' | 'promotion';
  /**
   * How the promotion or rehearsal that the target has recorded compares with the one to undo.
   * undefined if that record is missing or unreadable.
   */
  readonly recordedPromotion: 'same' | 'other-rehearsal' | 'other-promotion' | undefined;
  /**
   * Replica mode: whether the target still remembers that the promotion removed a virtual member.
   * No client can erase that, and every seeding does. undefined if the responses are inconclusive.
   */
  readonly memberRemoval?: 'present' | 'erased' | undefined;
  /**
   * Replica mode: which undo has added the virtual members that the target lists, if it lists any.
   */
  readonly heldBy?: 'this-undo' | 'another' | undefined;
  /** True if the target's primary record names the target. */
  readonly isPrimary?: boolean | undefined;
}

/** The target is the old source, which is `source` in the pair. */
export interface FailbackEvidence {
  readonly kind: 'failback';
  readonly pair: PairView;
  /**
   * Replica mode: true if the target's term shows that etcd-syncer has been its raft leader since
   * the promotion, so that it has been a standby; undefined if unknown.
   */
  readonly wasLed?: boolean | undefined;
  /** Like `wasLed`, for the promoted cluster. */
  readonly wasPromotedLed?: boolean | undefined;
}

/** A replica's failback also reads the cluster whose data is to replace the target's. */
export interface PromotedDataEvidence {
  readonly kind: 'promoted-data';
  readonly promoted: ClusterView;
  readonly promotion: KnownPromotion;
  /** The highest epoch of any primary record that the service has read; 0 if it has read none. */
  readonly highestEpoch: number;
}

/**
 * A mirror is about to acquire the checkpoint, that is, to rewrite it under its own name. All its
 * later transactions are guarded by that checkpoint, so they need no permit of their own.
 */
export interface AcquireEvidence extends ExaminedCluster {
  readonly kind: 'acquire';
  readonly checkpoint: Checkpoint | undefined;
  /** Set if --on-nonempty would have it replace keys that it has not written. */
  readonly foreignKeys: ForeignKeysEvidence | undefined;
}

export interface ForeignKeysEvidence {
  readonly mode: 'merge' | 'prune';
  /** The target's cluster ID. */
  readonly clusterId: bigint;
  readonly owners: readonly OtherOwner[];
}

/** Replication from another source ID, or a promotion, that has left keys in the replicated ranges. */
export interface OtherOwner {
  readonly sourceId: bigint;
  readonly isPromoted: boolean;
  /** How the owner's prefixes compare with this pair's. */
  readonly keys: 'same' | 'overlapping';
}

/** A mirror is about to make all replicated keys equal to the source's. */
export interface ComparisonEvidence {
  readonly kind: 'comparison';
  /** The checkpoint that the writer has acquired. */
  readonly checkpoint: Checkpoint;
  readonly history: HistoryEvidence;
  readonly majority: Answer;
}

/**
 * A mirror is about to rewrite single keys, for `check --repair` or to restore a key of a
 * replicated service registry that has vanished at the target, although the source still has it.
 */
export interface KeyRepairEvidence {
  readonly kind: 'key-repair';
  readonly checkpoint: Checkpoint | undefined;
  /** False while the target matches no single revision of the source. */
  readonly isConsistent: boolean;
}

/**
 * A mirror's promotion is about to prepare the target for clients, or to look after it. It gives keys
 * new revisions, recreates or revokes leases, and compacts.
 */
export interface PromotionEvidence extends ExaminedCluster {
  readonly kind: 'promotion';
  readonly checkpoint: Checkpoint | undefined;
}

/** `promote --standby-only` is about to compact a standby that rejects every write. */
export interface FullStandbyEvidence extends ExaminedCluster {
  readonly kind: 'full-standby';
  readonly hasAlarm: boolean;
}

/** Keys at the promoted cluster are about to get new revisions, which corrects their watchers. */
export interface KeyRewriteEvidence extends ExaminedCluster {
  readonly kind: 'key-rewrite';
  readonly isPrimary: boolean;
}

/** `undo` is about to carry out its plan. Each write is guarded by the revision that the plan has read. */
export interface PlanEvidence extends ExaminedCluster {
  readonly kind: 'plan';
  /** Why the planned keys may not belong to this cluster's clients, as at a standby. */
  readonly roleProblem: string | undefined;
}

/** `leave --delete-keys` is about to delete the keys that a mirror has written. */
export interface DeleteCopyEvidence extends ExaminedCluster {
  readonly kind: 'delete-copy';
  readonly checkpoint: Checkpoint;
  /** The name of an instance that is still replicating, if there is one. */
  readonly instance: string | undefined;
}

/** The target is a mirror's destination. */
export interface ResyncEvidence {
  readonly kind: 'resync';
  /** True if the target has this pair's checkpoint, without a promotion. */
  readonly isFollowing: boolean;
  /** True if the primary record names the target, or the data directory records its promotion. */
  readonly isPrimary: boolean;
  /** True if the operator has typed the target's cluster ID, which overrules a promotion. */
  readonly isNamed?: boolean;
}

/** The target has replaced a copier's destination as the primary, so clients are using it. */
export interface DestinationFailoverEvidence {
  readonly kind: 'destination-failover';
  /** The copier's latest checkpoint; undefined if neither the target nor the data directory has one. */
  readonly checkpoint: Checkpoint | undefined;
}

/** The target is an ordinary cluster that is about to be fenced, and is `destination` in the pair. */
export interface AdoptionEvidence {
  readonly kind: 'adoption';
  readonly pair: PairView;
}

/** An adoption is about to fence the cluster. Only one process can reserve it. */
export interface ReservationEvidence {
  readonly kind: 'reservation';
  /** True if this process holds the reservation. */
  readonly isHeld: boolean;
}

/** An adoption has read the fenced cluster's snapshot, and is about to let a session seed it. */
export interface AdoptedDataEvidence {
  readonly kind: 'adopted-data';
  /** A description of the snapshot's data, for messages; undefined if it is empty. */
  readonly contents: string | undefined;
  readonly isSaved: boolean;
}

/** An adoption that an earlier process left at its point of no return. */
export interface ResumedAdoptionEvidence {
  readonly kind: 'resumed-adoption';
  /** Whether the target is still as that process left it; undefined if it does not respond. */
  readonly isFenced: boolean | undefined;
}

/** A snapshot of the source for members of a replica's standby. Every adoption and failback ends with one. */
export interface SeedingEvidence {
  readonly kind: 'seeding';
  readonly history: HistoryEvidence;
  readonly majority: Answer;
}

/**
 * A failover is about to cancel the client watches at a replica's standby, by sending its members a
 * snapshot of their own data. This is unrelated to --source=watch.
 */
export interface WatchResetEvidence {
  readonly kind: 'watch-reset';
  /** The last entry of the standby's log that the snapshot includes. */
  readonly snapshotIndex: number;
  /** The last entry that may have changed data. Only the process that has saved the snapshot knows it. */
  readonly lastWriteIndex?: number;
  /** The index at which the members install it, once that is decided. */
  readonly resetIndex?: number | undefined;
}

/** A learner is about to supply entries to a standby that got its data through another one. */
export interface NewLearnerEvidence {
  readonly kind: 'new-learner';
  readonly history: HistoryEvidence;
}

/** The self-check has found a difference, and is about to fetch the snapshot that repairs a mirror. */
export interface RepairEvidence {
  readonly kind: 'repair';
  /** Whether a majority agrees with the member that showed the difference. Yes for --reference-member. */
  readonly majority: Answer;
}

export type Evidence =
  | UndoEvidence
  | FailbackEvidence
  | PromotedDataEvidence
  | AcquireEvidence
  | ComparisonEvidence
  | KeyRepairEvidence
  | PromotionEvidence
  | FullStandbyEvidence
  | KeyRewriteEvidence
  | PlanEvidence
  | DeleteCopyEvidence
  | ResyncEvidence
  | DestinationFailoverEvidence
  | AdoptionEvidence
  | ReservationEvidence
  | AdoptedDataEvidence
  | ResumedAdoptionEvidence
  | WatchResetEvidence
  | SeedingEvidence
  | NewLearnerEvidence
  | RepairEvidence;
