import type { SyncerError } from '../../base/errors/errors.ts';
import type { HeldItem } from '../../base/model/auth.ts';
import type { Applied } from '../../base/model/changes.ts';
import type { Position, SourceEntry, SourceKind } from '../../base/model/position.ts';
import type { Checkpoint } from '../../checkpoint/types.ts';
import type { Progress } from '../../status/phase.ts';
import type { SourceProgress, SourceStats } from '../../status/source-stats.ts';

/* The interface through which mirror mode reads an open source. */

/** The committed entries of a source, as the apply loop reads them. */
export interface SourceEntries<S extends SourceEntry = SourceEntry> {
  /**
   * Returns the entries from index `from` up to `to`, in order. It may return fewer, but at least
   * one. Throws STATE_BEHIND_CHECKPOINT if some are gone for good.
   */
  read(from: number, to: number): Promise<readonly S[]>;
  /**
   * Determines an entry's effects from the state before it, which must not change until this
   * completes. Nearly all entries are decided synchronously, because a promise would cost more than
   * most entries do.
   */
  decide(entry: S): Applied | Promise<Applied>;
  /**
   * Returns the source's changes that no entry carries, if any, relative to the current state. They
   * count as part of the last entry. Called between entries, and after `onSourceProgress`.
   */
  outOfBandChanges?(): Applied | undefined;
  /** Called for an entry that changes only data that is never replicated: etcd's v2 store. */
  skipped?(): void;
  /** For a rehearsal. Without it, the source's leases are polled at --source-endpoints. */
  leaseEnds?(): LeaseEndReader<S>;
  /** For those polls: rejects if the source has been restored or rebuilt. */
  verifyHistory?(): Promise<unknown>;
}

/** Is given the entries after the state in order, while none of them is applied. */
export interface LeaseEndReader<S extends SourceEntry = SourceEntry> {
  /** Returns the leases of the state that the entry ends. */
  endedBy(entry: S): readonly bigint[] | Promise<readonly bigint[]>;
}

/** The events that a source emits while it is followed. */
export interface SourceEvents {
  /** Entries up to this index can be read. */
  readonly onCommitted: (index: number) => void;
  /** `progress` has changed. */
  readonly onSourceProgress: () => void;
  /** A full snapshot was added to the pending snapshots. */
  readonly onSnapshotReady: () => void;
  /** The source has failed, and no more entries will arrive. */
  readonly onFailed: (error: SyncerError) => void;
}

/** The source's view of its consumer: the event handlers, and the state of the destination. */
export interface SourceConsumer extends SourceEvents {
  /** Cancels requests to the source. */
  readonly signal: AbortSignal;
  /** The destination's checkpoint. Undefined until this process has read it at start-up. */
  readonly checkpoint: () => Checkpoint | undefined;
  /**
   * True while this instance is passive. The source is followed only for a takeover, and should
   * skip requests that only a writer needs.
   */
  readonly isPassive: () => boolean;
  /** The changes to users and roles that could not be replicated. */
  readonly held: () => readonly HeldItem[];
  /** Called when `hidesAuth` has become true. */
  readonly onAuthHidden?: () => void;
}

/** The progress of a snapshot that is being read from the source. */
export interface SnapshotReadProgress extends Omit<Progress, 'writes'> {
  /** `reading` counts keys, and `saving` counts the bytes of a database file. */
  readonly step: 'reading' | 'saving';
}

/** The source position at which replication ended. */
export interface ReplicationEnd {
  readonly index: number;
  readonly revision: number;
}

/** The outcome of releasing, for good, whatever the source keeps for etcd-syncer. */
export interface RetireResult {
  /** A message for the operator, including anything that is left to do. */
  readonly text: string;
  /**
   * Number of writes that the source accepted between the end of replication and the release, if
   * known.
   */
  readonly missed: number | undefined;
}

/** What the checkpoint records about a source. */
export interface StreamIdentity {
  readonly kind: SourceKind;
  readonly clusterId: bigint;
  /** The ID of etcd-syncer's own member in the source, if it is one. */
  readonly memberId?: bigint;
  /**
   * True once that member's addition is known to be in the source's log. A source that later knows
   * nothing of the member must then have a different history.
   */
  readonly isMemberProven?: boolean;
}

export interface SourceContact {
  /** Milliseconds since the source's last message. Undefined before the first one. */
  readonly silentMs: number | undefined;
  /**
   * The interval at which an idle source sends a message, if its configuration sets that. Undefined
   * means 5 s or less.
   */
  readonly heartbeatMs?: number | undefined;
}

/** A full snapshot that is being received. Each source provides `progress` or `bytes`. */
export interface IncomingSnapshot {
  readonly progress?: SnapshotReadProgress | undefined;
  readonly bytes?: number;
  /** With `bytes`: the figures for the status. Unlike `progress`, it does not change the phase. */
  readonly transfer?: Progress;
}

/** The result of one comparison of the state with the source. */
export type Comparison =
  | { readonly kind: 'same' | 'inconclusive' }
  /** A majority of the source's members differs from the state. */
  | { readonly kind: 'differs'; readonly reason: string }
  /** A member differs, and too few others have answered. Every comparison says so until a majority has. */
  | { readonly kind: 'unconfirmed'; readonly reason: string; readonly waitsFor: string }
  /** Some members differ from the state, but others agree with it. */
  | { readonly kind: 'divided'; readonly reason: string; readonly hasMajority: boolean };

/** A repair can start, or must wait for a majority of the source. */
export type RepairSource =
  | {
      readonly kind: 'ready';
      /** Adds a pending snapshot that is newer than every entry committed before this call. */
      readonly fetchSnapshot: (signal: AbortSignal) => Promise<void>;
    }
  | { readonly kind: 'waiting'; readonly reason: string };

/** For a source whose entries are requests, so that their results are computed and may be wrong. */
export interface SourceModel {
  /** Compares a sample of the state with the source. */
  compare(): Promise<Comparison>;
  /** Never rejects. */
  findRepairSource(): Promise<RepairSource>;
}

/** An open source. */
export interface SourceStream {
  readonly identity: StreamIdentity;
  readonly entries: SourceEntries;
  readonly model?: SourceModel | undefined;
  /** For a source without a model: how its members disagree, while they do. */
  readonly division?: string | undefined;
  /**
   * For such a source: true if, in the last comparison, another member differed from the one that
   * supplies the data, and no majority agreed with the supplier.
   */
  readonly isContradicted?: boolean;
  /**
   * For such a source: says how the member that supplies the data differs from the majority, if it does.
   * The signal limits the wait. Never rejects.
   */
  findRefutation?(signal: AbortSignal): Promise<string | undefined>;
  /** For a source that reads users with a login of its own: see `AccessOptions`. */
  hidesAuth?(): Promise<boolean>;
  /** Last index that can be read. */
  readonly committed: number;
  readonly progress: SourceProgress;
  readonly contact: SourceContact;
  readonly incomingSnapshot: IncomingSnapshot | undefined;
  stats(): SourceStats;

  start(signal: AbortSignal): Promise<void>;
  /** Disconnects, after the consumer's signal was aborted. Idempotent. */
  stop(): Promise<void>;
  /** Returns true if the entry at this position can still be read. */
  holds(position: Position): boolean;
  /**
   * Rejects with SOURCE_HISTORY_DIVERGED if the source no longer has the history that the
   * checkpoint was written from, as after a restore from a backup. Later evidence of that goes to
   * `onFailed`.
   */
  verify(checkpoint: Checkpoint): Promise<void>;
  /**
   * Called when the destination has confirmed more entries. Those up to the state's `durable`
   * position may be dropped. That position advances shortly afterwards without another call, so a
   * source that is waiting for space must poll it.
   */
  confirmed(): Promise<void>;
  /** Returns the source's commit index as of this call, or undefined on timeout. */
  barrier(timeoutMs: number, signal: AbortSignal): Promise<number | undefined>;
  /** Counts the client writes after `index` that may be in the pair's scope. Returns undefined if that is unknown. */
  writesAfter(index: number): Promise<number | undefined>;
  /**
   * After a promotion, releases whatever the source keeps for etcd-syncer, such as its learner, if
   * the source is reachable. If `signal` is aborted, resolves at once with what is known.
   */
  retire(end: ReplicationEnd, signal: AbortSignal): Promise<RetireResult>;
}
