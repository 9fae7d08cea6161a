import type { ByteString } from '../base/model/bytes.ts';
import type { KeySelection } from '../base/model/key-filter.ts';
import type { SourceKind } from '../base/model/position.ts';

/**
 * The value of the checkpoint key at the destination. It records how far replication has got, and
 * is written in the same transaction as the data. It has three parts with different lifetimes:
 *
 * - The position and the `stage` (together, its `Progress`) change with each transaction.
 * - The `policy` changes only when the operator decides so.
 * - The optional fields are what writers have found out. Each can accompany several stages.
 */
export interface Checkpoint extends Progress {
  readonly clusterId: bigint;
  readonly policy: Policy;
  /** The kind of source that `index` and `term` refer to; undefined means raft. */
  readonly source?: SourceKind | undefined;
  /**
   * Identifies the process that wrote it. Each process rewrites the checkpoint under its own name
   * at startup, so that delayed transactions of an earlier one fail.
   */
  readonly writer: string;
  /** Up to where other clients' writes at the destination are known to have left its keys alone. */
  readonly audited?: AuditPosition | undefined;
  /** True once another client has been seen to put a key without a lease into a service registry. */
  readonly hasOtherWriters?: boolean | undefined;
  /** True once the destination has been seen to serve others outside the pair's keys; see AuthScope. */
  readonly hasOtherTenants?: boolean | undefined;
  /** Identifies the pair's leases where others write too; see mirror/writer/leases/lease-series.ts. */
  readonly leaseSeries?: readonly bigint[] | undefined;
  /**
   * The epoch of the record by which the destination was the primary of another pair when this was
   * written; 0 if it had none. A higher one means that it has failed over since.
   */
  readonly primaryEpoch?: number | undefined;
  /** True if the pair writes through another address than a member's own, such as a gateway's. */
  readonly isIndirect?: boolean | undefined;
  /** How many watches the writer keeps open at a destination that has failed over. */
  readonly watches?: number | undefined;
  /**
   * Why replication is halted, if the source's history differs, or may differ, from the
   * destination's.
   */
  readonly diverged?: string | undefined;
  /**
   * Why the destination may differ from the source: an entry's result was computed wrongly, or could
   * not be confirmed. Replication continues, and the next snapshot clears this.
   */
  readonly doubt?: string | undefined;
  readonly differingMembers?: DifferingMemberIds | undefined;
  /**
   * The ID of the cluster that `resync` or `failback` made the source in place of this one. The
   * checkpoint is then superseded, and its stage stays as it was.
   */
  readonly successor?: bigint | undefined;
  /**
   * The member ID of etcd-syncer's learner, once the source's log up to this position contains it.
   * A restored or rebuilt source does not know that member; see `verifyFormerLearner`.
   */
  readonly learnerId?: bigint | undefined;
  /** True from the end of a rehearsal until the destination has the entries received during it. */
  readonly hasBacklog?: boolean | undefined;
  /** Clusters whose changes the source receives through other etcd-syncers; see upstreamOf. */
  readonly upstream?: readonly bigint[] | undefined;
}

/** The destination's members whose data is known to be wrong. The IDs are in hex. */
export interface DifferingMemberIds {
  /** Those that `check` has found. Their revisions may be right. */
  readonly damaged: readonly string[];
  /** Those whose revisions have shown that they lost a write. */
  readonly behind: readonly string[];
}

/** Where the destination is in the source's stream of entries. */
export interface CheckpointPosition {
  readonly index: number;
  readonly term: number;
  /** Source revision after `index`. */
  readonly revision: number;
  /**
   * A recent entry up to `index`, with its request ID; see known-entry.ts. For a watch it
   * is the last revision with events, and their digest. The ID 0 only says that no events have followed.
   */
  readonly known?: KnownEntry | undefined;
  /**
   * If the next entry with effects had to be split, the number of its parts that are already
   * written.
   */
  readonly partsDone: number;
  /**
   * Set while the next entry with effects changes users and roles. That change may be half done,
   * but the keys are consistent.
   */
  readonly isChangingAuth?: true | undefined;
}

/** The part of a checkpoint that a transaction advances. */
export interface Progress extends CheckpointPosition {
  readonly stage: Stage;
}

/**
 * The operator's decisions about the pair. Every field is required, so that code which builds a
 * checkpoint cannot drop one by accident.
 */
export interface Policy {
  /** Hash of the filter that the destination was written with; see filterHash. */
  readonly filter: string | undefined;
  /** With a filter: covers all keys that the pair writes. */
  readonly prefix: ByteString | undefined;
  /**
   * True if users and roles were not replicated, so the destination's are unrelated to the
   * position.
   */
  readonly skipsAuth: boolean;
  /**
   * True after --on-nonempty=merge: keys that the source lacks may belong to other writers, and
   * must be kept.
   */
  readonly keepsForeign: boolean;
  /**
   * When `resync` last accepted a new history of the source, as Unix time in milliseconds;
   * undefined if it never has. It serves as an epoch; see validateHistory.
   */
  readonly history: number | undefined;
  /** True if a failback began this direction, so that the destination has been a primary. */
  readonly followsFailback: boolean;
  /** True if, at that failback, another pair between the same clusters had --auth=skip. */
  readonly servesOtherPairs: boolean;
  /** Hashes of the source's endpoints at that failback. They identify a source that has lost its ID. */
  readonly sourceEndpoints?: readonly string[] | undefined;
}

/** What the destination's keys are, and who may write them. */
export type Stage = Replicating | Seeding | Promoted | Rehearsing;

/** The keys are the source's as of the position. Only replication writes them. */
export interface Replicating {
  readonly kind: 'replicating';
}

/**
 * The keys match no single revision of the source. Either a snapshot is being written or, if the
 * progress record's index is not beyond the checkpoint's, data may be missing and everything must
 * be compared.
 */
export interface Seeding {
  readonly kind: 'seeding';
  readonly progress: SeedingProgress;
  /**
   * The destination revision up to which `failback` has saved the destination's own data, which may
   * therefore be overwritten.
   */
  readonly savedRevision?: number | undefined;
  /** With `savedRevision`: the CRC-32 of the saved snapshot's file, which identifies it. */
  readonly savedCrc?: number | undefined;
}

/** A destination revision, and the checkpoint key's version then. Revision 0 demands a comparison. */
export interface AuditPosition {
  readonly revision: number;
  readonly version: number;
}

export interface KnownEntry {
  readonly index: number;
  readonly id: bigint;
}

/**
 * The stages in which the destination belongs to its clients, and nothing is replicated to it. Both
 * are stored as `promoted`, in different formats.
 */
export type PromotionRecord = Promoted | Rehearsing;

/** Replication has ended, and the destination is the primary. */
export interface Promoted extends PromotionRecordFields {
  readonly kind: 'promoted';
}

/** The source is still the primary. The learner stays, and the clients' writes will be discarded. */
export interface Rehearsing extends PromotionRecordFields {
  readonly kind: 'rehearsing';
}

export type OpenedCheckpoint = Checkpoint & { readonly stage: PromotionRecord };
export type RehearsalCheckpoint = Checkpoint & { readonly stage: Rehearsing };

/** The progress of a promotion or a rehearsal, from which another process can resume it. */
export interface PromotionRecordFields {
  /** When replication ended, as Unix time in milliseconds. */
  readonly atMs: number;
  /**
   * True once the destination is known to have every write that the source acknowledged before the
   * learner was removed.
   */
  readonly isComplete: boolean;
  /** The highest revision that the source may have issued, as far as is known. */
  readonly highestRevision: number;
  /**
   * When the destination was opened to clients, as Unix time in milliseconds; undefined until then.
   * Lease lifetimes count from this moment.
   */
  readonly openMs: number | undefined;
  /** The destination's revision at that moment. Later writes are its clients'. */
  readonly openRevision?: number | undefined;
  /**
   * A lease used as a stopwatch: it is granted when the destination is opened to clients and never
   * renewed, so its remaining TTL gives the time since then without trusting a wall clock.
   */
  readonly stopwatchLease?: bigint | undefined;
  /** The prefixes that were opened to clients, for other pairs that share leases with this one. */
  readonly keys?: KeySelection | undefined;
  /** If set, the destination's revision is raised above this before it is opened to clients. */
  readonly bumpTo: number | undefined;
  /** Present after a failover from a source that was in use, and may still be. */
  readonly outage?: RecordedOutage | undefined;
  /** True with --skip-compaction. */
  readonly keepsHistory?: boolean | undefined;
  /** Seconds added to each lease's TTL, to give its owner time to switch to the destination. */
  readonly leaseGrace: number;
  /** Limits the grace to leases with a key under one of these. */
  readonly leaseGracePrefixes?: readonly string[] | undefined;
  /**
   * Time limit in seconds for recreating leases before the destination is opened to clients;
   * undefined means the default.
   */
  readonly leaseLimit?: number | undefined;
  /** True once the leases that no client renewed in time have been revoked. */
  readonly areLeasesSettled: boolean;
  /** The seeding that was unfinished when the operator forced the promotion. */
  readonly interrupted?: Seeding | undefined;
}

/** What a process that resumes a failover needs to bring `bumpTo` up to date. */
export interface RecordedOutage {
  /** When replication was last caught up, as Unix time in milliseconds. */
  readonly caughtUpMs: number;
  /** The source's peak rate until then, in entries per second. */
  readonly sourceRate: number;
  /** The request's --bump-limit, in seconds. */
  readonly bumpLimit: number;
}

/**
 * The progress of seeding, that is, of writing a snapshot to the destination. `index` and `term`
 * are the snapshot's.
 */
export interface SeedingProgress {
  readonly index: number;
  readonly term: number;
  /** Destination keys up to and including this one match the snapshot; '' if none do yet. */
  readonly reached: ByteString;
  /**
   * What the snapshot is compared with: the local copy of the source as of the checkpoint, or the
   * keys read from the destination.
   */
  readonly base: 'state' | 'destination';
  /** True after `promote --undo`, when unknown leases are those of the standby's clients. */
  readonly undo?: boolean | undefined;
  /** With `undo`: the clients' writes that the undo has dealt with, which the comparison does not save. */
  readonly discarded?: DiscardedWrites | undefined;
  /** Keys that were not written after this destination revision match the source's at `index`. */
  readonly since?: number | undefined;
  /**
   * Set after a destination failover: the revision of the new primary's record. That cluster may
   * lack writes that the former one had confirmed, and have keys that the source has deleted. This
   * object is stored as it is, so the field keeps its released name.
   */
  readonly succession?: number | undefined;
  /** True if --on-nonempty has asked for the comparison, which may replace other writers' keys. */
  readonly foreign?: boolean | undefined;
  /** True while the destination may have a rehearsal's writes, which no save must pass off as lost. */
  readonly rehearsed?: boolean | undefined;
  /** After `resync`: the source's revision that the destination had reached in its former history. */
  readonly formerRevision?: number | undefined;
}

/** A range of the destination's revisions. */
export interface DiscardedWrites {
  readonly after: number;
  /** undefined if a test's later writes are discarded too. */
  readonly upTo?: number | undefined;
}
