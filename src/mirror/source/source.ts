import type { ErrorLog } from '../../base/errors/error-log.ts';
import type { SyncerError } from '../../base/errors/errors.ts';
import type { Finding } from '../../base/errors/finding.ts';
import type { Logger } from '../../base/logger.ts';
import type { Metrics, TotalName } from '../../base/metrics.ts';
import type { Applied } from '../../base/model/changes.ts';
import type { Position, SourceKind, Step } from '../../base/model/position.ts';
import type { Config } from '../../config/options.ts';
import type { EtcdClient } from '../../etcd/client/etcd-client.ts';
import type { KeptState } from '../../storage/data-dir/storage.ts';
import type { SourceIdentity } from '../writer/refuse-source.ts';
import type { Checkpoint, HeldItem } from '../writer/types.ts';

/*
 * The interface between a source and everything that consumes it. Each kind of source implements it in rooms of its own,
 * which nobody else imports; the pipeline, promotions, status and checks know only this file.
 *
 * A source says how far it has come (SourceEvents), and is then asked for steps up to there, or for a picture of the
 * whole, which it has put among the pending snapshots before. Read SourceStream first.
 */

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
  /** `stand` has changed. */
  readonly onStand: () => void;
  /** A picture of the whole waits among the pending snapshots. */
  readonly onPicture: () => void;
  /** Nothing more will come. */
  readonly onFailed: (error: SyncerError) => void;
}

/** The source's view of its consumer: the events, and questions about the destination. */
export interface SourceContext extends SourceEvents {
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

/** The source's part of /status; IDs are hex strings. */
export interface SourceStatus {
  readonly cluster_id: string;
  readonly member_id: string;
  readonly leader: string;
  readonly term: number;
  /** Seconds since the source's leader was heard; 0 when nothing is followed. */
  readonly silent_seconds: number;
  /** See SourceStream.heartbeatMs. */
  readonly heartbeat_seconds?: number;
  readonly peers: readonly SourcePeer[];
}

/** A member of the source, and the streams between it and us. */
export interface SourcePeer {
  readonly id: string;
  readonly url: string;
  /** undefined = not known yet. */
  readonly version: string | undefined;
  /** Entries come by a stream that we have dialed. */
  readonly msgappStream: boolean;
  /** All other messages come by a second stream that we have dialed. */
  readonly messageStream: boolean;
  /** The member has dialed us, and is answered on that stream. */
  readonly servedMessageStream: boolean;
  /** Seconds since anything came from the member, heartbeats of the connection included; undefined = never. */
  readonly secondsSinceHeard: number | undefined;
  readonly lastError: string | undefined;
}

/** The outcome of --publish-name. */
export interface PublishStatus {
  readonly state: 'waiting' | 'refused' | 'proposed' | 'published';
  /** The reason of a refusal. */
  readonly reason?: string;
}

/** Parts of /status that some kinds of sources have. */
export interface SourceSections {
  /** With --publish-name. */
  readonly publish?: PublishStatus;
  /**
   * The source has keys of the v2 API, which are not replicated; with how many entries that change some were passed over
   * since the start. undefined = none are known.
   */
  readonly v2_keys?: { readonly writes: number };
  /** With --source=watch. */
  readonly watch?: WatchStatus;
  /** Present with --source=zookeeper. */
  readonly zookeeper?: ZooKeeperStatus;
}

/** The status of a watch: how often it lost events, and what our user may see. */
export interface WatchStatus {
  /** How often all keys were compared since the start because events were missing. */
  readonly comparisons: number;
  /** Our user may see all leases: those without keys, too. */
  readonly all_leases: boolean;
  /** Our user may read users and roles. */
  readonly auth: boolean;
}

/** The status of our copy of a ZooKeeper ensemble. */
export interface ZooKeeperStatus {
  /** A client sees no digests and no ACLs, and counts only the nodes that are replicated. */
  readonly way: 'observer' | 'client';
  readonly nodes: number;
  readonly sessions: number;
  /** Nodes that not everybody may read and write: who may do what is not replicated. */
  readonly closed_nodes: number;
  /** Transactions after which our copy had the digest that the leader sent with them. */
  readonly digests_equal: number;
  /** Transactions after which the leader's digest differed from ours. */
  readonly digest_mismatches: number;
  /** The digests differed after the last transaction: the copy is not proven at the moment. */
  readonly digest_differs: boolean;
  /** Transactions that came without one. */
  readonly without_digest: number;
  /** How many snapshots the ensemble has sent us. */
  readonly snapshots: number;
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

/** A source that is followed, from its start to its end. */
export interface SourceStream {
  readonly kind: SourceKind;
  readonly clusterId: bigint;
  readonly steps: Steps;
  readonly backlog: Backlog;
  /** Last index that has come. */
  readonly received: number;
  /** Last index that may be read. */
  readonly committed: number;
  readonly stand: SourceStand;
  /** Milliseconds since anything was heard of it; undefined = nothing yet. */
  readonly silentMs: number | undefined;
  /** The interval at which an idle source sends something, if its configuration decides that; undefined = 5 s or less. */
  readonly heartbeatMs?: number | undefined;
  /** A picture of the whole is on its way here. */
  readonly isPictureComing: boolean;
  /** The progress of that picture; undefined = none is coming, or its progress is not known. */
  readonly pictureProgress?: PictureProgress | undefined;
  /** Bytes received so far of the snapshot that is on its way, for sources without `pictureProgress`. */
  readonly pictureBytes?: number | undefined;
  /** Bytes that have come from the source. */
  readonly receivedBytes: number;
  readonly status: SourceStatus;
  readonly sections: SourceSections;
  /** The learner's seat that the source is followed on; undefined = none is needed. */
  readonly seat: bigint | undefined;
  /** That seat, once the source's own history is known to have it. */
  readonly provenSeat: bigint | undefined;
  /** Metrics of this kind of source, as totals since the start. */
  readonly totals: readonly (readonly [TotalName, number])[];

  /** Follows the source from now on. Errors: those of its kind. */
  start(signal: AbortSignal): Promise<void>;
  /** Lets go of the source and of what is open, after the context's signal is aborted. A second call does nothing. */
  stop(): Promise<void>;
  /** True when the source still holds the step at this position. Asked for the destination's checkpoint. */
  holds(position: Position): boolean;
  /**
   * Compares the checkpoint with the source's own history as far as it tells. Errors: SOURCE_HISTORY_DIVERGED; what is
   * found out later is told by `onFailed`.
   */
  meet(checkpoint: Checkpoint): Promise<void>;
  /**
   * Called when the destination has confirmed more: steps up to the state's `durable` may be dropped. That position
   * follows a moment later, without a call, so a source that waits for room has to look again by itself.
   */
  confirmed(): Promise<void>;
  /** A step that changes what is never replicated was passed over. */
  leftOut(): void;
  /** An index that was committed when this was called; undefined when the source told none in time. */
  barrier(timeoutMs: number, signal: AbortSignal): Promise<number | undefined>;
  /** Gives up for good whatever the source keeps for us, if the source can be reached. */
  giveUp(end: End, signal: AbortSignal): Promise<GivenUp>;
  /** Steps behind `index` with which clients wrote to the source; undefined = not known. */
  writesAfter(index: number): Promise<number | undefined>;
}

export interface LeftOverOptions {
  readonly config: Config;
  readonly environment: NodeJS.ProcessEnv;
  readonly logger: Logger;
  readonly clusterId: bigint;
  /** Client of the destination. */
  readonly client: EtcdClient;
}

/** The data that a source no longer followed has left in the data directory, for a cut-over without the source. */
export interface LeftOver {
  readonly kept: KeptState;
  readonly steps: Steps;
  /** Last index that has come. */
  readonly received: number;
  /** Last index known committed and held here. */
  readonly committed: number;
  /** Last index that the source is known to have committed, whether or not it has come. */
  readonly sourceCommitted: number;
  /** Called with the destination's checkpoint: all entries up to it were committed. */
  met(checkpoint: Checkpoint): void;
  /** Works like SourceStream.giveUp: the source may be alive, though nobody follows it. */
  giveUp(end: End, signal: AbortSignal): Promise<GivenUp>;
  close(): Promise<void>;
}

/** Opens the left-over data. Errors: those of its files. */
export type OpenLeftOver = (options: LeftOverOptions) => Promise<LeftOver>;

export interface LookAtSourceOptions {
  readonly config: Config;
  readonly environment: NodeJS.ProcessEnv;
  readonly logger: Logger;
  readonly signal: AbortSignal;
  /** Open our ports to see who dials; false when `run` itself listens on them. */
  readonly withInbound: boolean;
}

/** Returns true when a server of the source answers at the configured addresses. Errors: those of passwords and TLS files. */
export type IsAnswering = (options: Omit<LookAtSourceOptions, 'withInbound'>) => Promise<boolean>;

/**
 * Checks all that following the source depends on, and changes nothing there. Returns the source's identity, if it
 * answers.
 */
export type LookAtSource = (
  options: LookAtSourceOptions,
) => AsyncGenerator<Finding, SourceIdentity | undefined>;

/** The functions that implement one kind of source. */
export interface KindOfSource {
  readonly meet: MeetSource;
  readonly lookAt: LookAtSource;
  readonly isAnswering: IsAnswering;
  readonly openLeftOver: OpenLeftOver;
  /** Fills in the parts of the configuration that have to be asked of the source. undefined = there are none. */
  readonly complete?: (
    config: Config,
    environment: NodeJS.ProcessEnv,
    logger: Logger,
  ) => Promise<Config>;
  /**
   * Returns true when this kind can resume from the data directory. If not, the directory is emptied, and the destination
   * is compared. undefined = it always can.
   */
  readonly canGoOn?: (config: Config) => Promise<boolean>;
  /** undefined = it is followed on a seat, which is taken first. */
  readonly open?: OpenSource;
}

/** A kind that is followed without a seat. */
export type SeatlessKind = KindOfSource & Required<Pick<KindOfSource, 'open'>>;

export interface OpenSourceOptions {
  readonly config: Config;
  readonly environment: NodeJS.ProcessEnv;
  readonly logger: Logger;
  readonly errors: ErrorLog;
  readonly metrics: Metrics;
}

/** Opens what a source needs on our disk and in the network. Errors: those of its log and its client. */
export type OpenSource = (
  options: OpenSourceOptions,
  clusterId: bigint,
  kept: KeptState,
) => Promise<OpenedSource>;

export interface OpenedSource {
  /** Begins to follow it. */
  readonly open: (context: SourceContext) => SourceStream;
  readonly close: () => void;
}

/** Identifies the source that answers at the configured addresses. Errors: those of a connection, CONFIG_INVALID. */
export type MeetSource = (
  config: Config,
  environment: NodeJS.ProcessEnv,
  logger: Logger,
) => Promise<MetSource>;

export interface MetSource {
  readonly clusterId: bigint;
  /** Empty when the source does not name its members to us. */
  readonly memberIds: readonly bigint[];
}
