import type { Config } from '../config/options.ts';
import type { KeptState } from '../data/storage.ts';
import type { SourceIdentity } from '../destination/refuse-source.ts';
import type { Checkpoint, HeldItem } from '../destination/types.ts';
import type { EtcdClient } from '../etcd/etcd-client.ts';
import type { Applied } from '../model/changes.ts';
import type { Position, SourceKind, Step } from '../model/position.ts';
import type { ErrorLog } from '../ops/error-log.ts';
import type { SyncerError } from '../ops/errors.ts';
import type { Finding } from '../ops/finding.ts';
import type { Logger } from '../ops/logger.ts';
import type { Metrics, TotalName } from '../ops/metrics.ts';

/*
 * The port between what we listen to and all that is done with it. Each kind of source implements it in rooms of its own,
 * which nobody else imports; the pipeline, promotions, status and checks know this file.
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
   * What a step did, judged by the state before it, which must not move until that is known. At once for nearly all: a
   * promise for each of them would cost more than most steps do.
   */
  decide(step: S): Applied | Promise<Applied>;
  /**
   * What has changed at the source that no step tells, judged by the state as it is: it goes with the last step.
   * undefined = nothing. Asked between steps, and when `onStand` was called.
   */
  beside?(): Applied | undefined;
}

/** How far the source is by its own word, which may be further than what has come. */
export interface SourceStand {
  /** Last index that it has said to have committed; 0 = it has said nothing yet. */
  readonly index: number;
  /** What it had committed at the question before the last one has not come. */
  readonly isMissing: boolean;
  /** Milliseconds since all that it had committed was known to be here; undefined = never. */
  readonly sinceLevelMs: number | undefined;
  /** Steps a second that it commits, at its highest of late. */
  readonly rate: number;
}

/** What a source tells while it is followed. */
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

/** What a source may ask of those who write what it gives. */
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

/** What waits on our disk for the destination. */
export interface Backlog {
  readonly durableIndex: number;
  readonly sizeBytes: number;
  /** Bytes of the steps behind an index. */
  bytesAfter(index: number): number;
}

/** What /status says of the source; IDs are hex strings. */
export interface SourceStatus {
  readonly cluster_id: string;
  readonly member_id: string;
  readonly leader: string;
  readonly term: number;
  /** Since its leader was heard; 0 when nothing is followed. */
  readonly silent_seconds: number;
  readonly peers: readonly SourcePeer[];
}

/** A member of the source, and what runs between it and us. */
export interface SourcePeer {
  readonly id: string;
  readonly url: string;
  /** undefined = not known yet. */
  readonly version: string | undefined;
  /** Entries come by a stream that we have dialed. */
  readonly msgappStream: boolean;
  /** All other messages do. */
  readonly messageStream: boolean;
  /** It has dialed us, and is answered on that stream. */
  readonly servedMessageStream: boolean;
  /** Since anything came of it, heartbeats of the connection included; undefined = never. */
  readonly secondsSinceHeard: number | undefined;
  readonly lastError: string | undefined;
}

/** What became of --publish-name. */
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

/** What a watch has given and may see. */
export interface WatchStatus {
  /** How often all keys were compared since the start, for events were missing. */
  readonly comparisons: number;
  /** Our user may see all leases: those without keys, too. */
  readonly all_leases: boolean;
  /** Our user may read users and roles. */
  readonly auth: boolean;
}

/** How our copy of a ZooKeeper ensemble is. */
export interface ZooKeeperStatus {
  /** A client sees no digests and no ACLs, and counts only the nodes that are replicated. */
  readonly way: 'observer' | 'client';
  readonly nodes: number;
  readonly sessions: number;
  /** Nodes that not everybody may read and write: who may do what is not replicated. */
  readonly closed_nodes: number;
  /** Transactions after which our copy had the digest that the leader sent with them. */
  readonly digests_equal: number;
  /** Transactions that came without one. */
  readonly without_digest: number;
  /** How many snapshots the ensemble has sent us. */
  readonly snapshots: number;
}

/** How far a picture is that is being read. */
export interface PictureProgress {
  /** Keys are read, or the bytes of a database are saved. */
  readonly step: 'reading' | 'saving';
  /** Where it will stand. */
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

/** What became of our place at a source that is left for good. */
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
  /** A picture of the whole is on its way here. */
  readonly isPictureComing: boolean;
  /** How far it is; undefined = none comes, or nothing tells. */
  readonly pictureProgress?: PictureProgress | undefined;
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
  /** Whether it has the step of this position; for what the destination says to have. */
  holds(position: Position): boolean;
  /**
   * Compares the checkpoint with the source's own history as far as it tells. Errors: SOURCE_HISTORY_DIVERGED; what is
   * found out later is told by `onFailed`.
   */
  meet(checkpoint: Checkpoint): Promise<void>;
  /** The destination has confirmed more, and the state holds it durably: what lies behind may go. */
  confirmed(): Promise<void>;
  /** A step that changes what is never replicated was passed over. */
  leftOut(): void;
  /** An index that was committed when this was called; undefined when the source told none in time. */
  barrier(timeoutMs: number, signal: AbortSignal): Promise<number | undefined>;
  /** Gives up for good what the source keeps for us, where it is there to be told. */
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

/** What a source that nobody follows any more has left in the data directory: for a cut-over without it. */
export interface LeftOver {
  readonly kept: KeptState;
  readonly steps: Steps;
  /** Last index that has come. */
  readonly received: number;
  /** Last index known committed and held here. */
  readonly committed: number;
  /** Last index that the source is known to have committed, whether or not it has come. */
  readonly sourceCommitted: number;
  /** Told what the destination has, which was committed. */
  met(checkpoint: Checkpoint): void;
  /** As SourceStream.giveUp: the source may live, though nobody follows it. */
  giveUp(end: End, signal: AbortSignal): Promise<GivenUp>;
  close(): Promise<void>;
}

/** Opens it. Errors: those of its files. */
export type OpenLeftOver = (options: LeftOverOptions) => Promise<LeftOver>;

export interface LookAtSourceOptions {
  readonly config: Config;
  readonly environment: NodeJS.ProcessEnv;
  readonly logger: Logger;
  readonly signal: AbortSignal;
  /** Listens to see who dials; not while another process of ours does. */
  readonly withInbound: boolean;
}

/** Looks at all that following the source depends on, and changes nothing there. Returns who it is, when it tells. */
export type LookAtSource = (
  options: LookAtSourceOptions,
) => AsyncGenerator<Finding, SourceIdentity | undefined>;

/** What a kind of source brings. */
export interface KindOfSource {
  readonly meet: MeetSource;
  readonly lookAt: LookAtSource;
  readonly openLeftOver: OpenLeftOver;
  /** Puts into the configuration what is left to the source to say. undefined = nothing is. */
  readonly complete?: (
    config: Config,
    environment: NodeJS.ProcessEnv,
    logger: Logger,
  ) => Promise<Config>;
  /**
   * Whether it can go on from what is in the data directory. If not, that is put aside, and the destination is compared.
   * undefined = always.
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

/** Which source answers at the addresses that are configured. Errors: those of a connection, CONFIG_INVALID. */
export type MeetSource = (
  config: Config,
  environment: NodeJS.ProcessEnv,
  logger: Logger,
) => Promise<MetSource>;

export interface MetSource {
  readonly clusterId: bigint;
  /** None where it does not name them to us. */
  readonly memberIds: readonly bigint[];
}
