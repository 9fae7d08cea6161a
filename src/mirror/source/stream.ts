import type { SyncerError } from '../../base/errors/errors.ts';
import type { TotalName } from '../../base/metrics.ts';
import type { Applied } from '../../base/model/changes.ts';
import type { Position, SourceKind, Step } from '../../base/model/position.ts';
import type { SourceSections, SourceStatus } from '../../server/status/source-status.ts';
import type { Checkpoint, HeldItem } from '../writer/types.ts';

/** The committed steps of a source, as the apply loop takes them. */
export interface Steps<S extends Step = Step> {
  /**
   * The steps from index `from` up to `to`, in order, or the first ones of them; at least one. Errors:
   * STATE_BEHIND_CHECKPOINT when some are gone for good.
   */
  read(from: number, to: number): Promise<readonly S[]>;
  /**
   * Works out what a step did, from the state before it, which must not move until then. Nearly all steps are decided
   * synchronously: a promise for each would cost more than most steps do.
   */
  decide(step: S): Applied | Promise<Applied>;
  /**
   * Returns changes at the source that no step carries, relative to the current state; they count as part of the last
   * step. undefined = none. Called between steps, and after `onStand`.
   */
  beside?(): Applied | undefined;
  /** Called for a step that changes only what is never replicated. */
  skipped?(): void;
}

/** The position that the source itself reports, which may be beyond what has arrived. */
export interface SourceStand {
  /** Last index that it has said to have committed; 0 = it has said nothing yet. */
  readonly index: number;
  /** True when steps that were committed at the previous question have still not come. */
  readonly isMissing: boolean;
  /** Milliseconds since all that it had committed was known to be here; undefined = never. */
  readonly sinceLevelMs: number | undefined;
  /** The recent peak of steps a second that the source commits. */
  readonly rate: number;
}

/** The events that a source emits while it is followed. */
export interface SourceEvents {
  /** Steps up to this index may be read. */
  readonly onCommitted: (index: number) => void;
  /** `progress` has changed. */
  readonly onStand: () => void;
  /** A picture of the whole waits among the pending snapshots. */
  readonly onPicture: () => void;
  /** Nothing more will come. */
  readonly onFailed: (error: SyncerError) => void;
}

/** The source's view of its consumer: the events, and questions about the destination. */
export interface SourceConsumer extends SourceEvents {
  /** Ends questions to the source. */
  readonly signal: AbortSignal;
  /** The destination's checkpoint; undefined until it is claimed. */
  readonly checkpoint: () => Checkpoint | undefined;
  /** Another replica writes: the source is followed to take over, and asked for nothing that only a writer needs. */
  readonly isStandingBy: () => boolean;
  /** The destination has all that was committed before we came. */
  readonly isCaughtUp: () => boolean;
  /** Changes of users and roles that were not carried over. */
  readonly held: () => readonly HeldItem[];
}

/** The steps that wait here for the destination. */
export interface Backlog {
  readonly durableIndex: number;
  readonly sizeBytes: number;
  /** Bytes of the steps behind an index. */
  bytesAfter(index: number): number;
}

/** The progress of a picture (a full copy of the source's data) that is being read. */
export interface PictureProgress {
  /** Keys are read, or the bytes of a database are saved. */
  readonly step: 'reading' | 'saving';
  /** The index that the picture will have. */
  readonly index: number;
  readonly done: number;
  /** 0 = not known yet. */
  readonly total: number;
  readonly seconds: number;
}

/** Where replication has ended, by the source's counting. */
export interface End {
  readonly index: number;
  readonly revision: number;
}

/** The outcome of giving up our place at a source for good. */
export interface GivenUp {
  /** For people, with what is left to do. */
  readonly text: string;
  /** Writes that the source took after the end and before we were gone; undefined = not known. */
  readonly missed: number | undefined;
}

/** What the checkpoint records of a source. */
export interface StreamIdentity {
  readonly kind: SourceKind;
  readonly clusterId: bigint;
  /** The ID of etcd-syncer's own member in the source, if it is one. */
  readonly memberId?: bigint;
  /** True once the source's history contains that member, which then identifies the history. */
  readonly isMemberProven?: boolean;
}

export interface SourceContact {
  /** Since the last message of the source; undefined = there was none yet. */
  readonly silentMs: number | undefined;
  /** The interval at which an idle source sends something, if its configuration decides that; undefined = 5 s or less. */
  readonly heartbeatMs?: number | undefined;
}

/** A full snapshot that is being received. Each source knows one of the two measures. */
export interface IncomingSnapshot {
  readonly progress?: PictureProgress | undefined;
  readonly bytes?: number;
}

/** Figures for the status and the metrics. */
export interface SourceStats {
  /** The last index that has arrived. */
  readonly received: number;
  readonly receivedBytes: number;
  readonly backlog: Backlog;
  /** True while the source is not read because the backlog has reached its size limit. */
  readonly isBacklogFull: boolean;
  readonly status: SourceStatus;
  readonly sections: SourceSections;
  /** Counters of this kind of source, as totals since the start. */
  readonly totals: readonly (readonly [TotalName, number])[];
}

/** An open source. */
export interface SourceStream {
  readonly identity: StreamIdentity;
  readonly steps: Steps;
  /** The last index that may be read. */
  readonly committed: number;
  readonly progress: SourceStand;
  readonly contact: SourceContact;
  readonly incomingSnapshot: IncomingSnapshot | undefined;
  stats(): SourceStats;

  start(signal: AbortSignal): Promise<void>;
  /** Disconnects, after the consumer's signal was aborted. A second call does nothing. */
  stop(): Promise<void>;
  /** True when the entry at this position can still be read. */
  holds(position: Position): boolean;
  /** Rejects with SOURCE_HISTORY_DIVERGED when the checkpoint is of another history. Later evidence goes to `onFailed`. */
  verify(checkpoint: Checkpoint): Promise<void>;
  /**
   * Called when the destination has confirmed more: entries up to the state's `durable` may be dropped. That position
   * follows a moment later, without a call, so a source that waits for room has to check again by itself.
   */
  confirmed(): Promise<void>;
  /** Returns an index that was committed when this was called; undefined when the source did not answer in time. */
  barrier(timeoutMs: number, signal: AbortSignal): Promise<number | undefined>;
  /** Counts the clients' writes after `index`; undefined = not known. */
  writesAfter(index: number): Promise<number | undefined>;
  /** After a promotion, releases whatever the source keeps for etcd-syncer, if it can be reached. */
  retire(end: End, signal: AbortSignal): Promise<GivenUp>;
}
