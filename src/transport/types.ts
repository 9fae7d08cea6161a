import type { SyncerError } from '../base/errors/errors.ts';
import { MAX_CONNECTIONS } from '../base/http/limits.ts';
import type { Member } from '../base/model/changes.ts';
import type { PeerState } from '../base/model/peer-state.ts';
import type { Message } from '../etcd/wire/types.ts';

/** The part of a source member that the transport needs. */
export interface PeerMember {
  readonly id: bigint;
  readonly peerUrls: readonly string[];
}

export interface PeerResponse {
  readonly status: number;
  readonly clusterId: string | undefined;
  readonly body: Buffer;
}

/** The part of `PeerHttp` that is needed to find a member's URL. */
export interface PeerRequests {
  get(url: string, headers?: Record<string, string>): Promise<PeerResponse>;
  post(url: string, headers: Record<string, string>, body: Uint8Array): Promise<PeerResponse>;
}

/**
 * The two kinds of stream between members (etcd rafthttp streamTypeMsgAppV2, streamTypeMessage).
 */
export type StreamKind = 'msgapp' | 'message';

/** A snapshot that is being received from a member. */
export interface SnapshotTransfer {
  readonly from: bigint;
  readonly receivedBytes: () => number;
  /** Fires once the whole snapshot has arrived or the connection has closed. */
  readonly ended: AbortSignal;
  /**
   * Closes the connection, so that the transfer puts no more load on the member. The snapshot
   * counts as refused.
   *
   * @param backoffMs minimum time before another snapshot is accepted
   */
  abort(reason: Error, backoffMs?: number): void;
  /**
   * Passes each part of the database to `observer`. Nothing more is read until its promise resolves,
   * and that time does not count as a stall.
   */
  observe(observer: SnapshotObserver): void;
  /** Tells the member that the snapshot has arrived, without reading the rest. */
  dismiss(): Promise<void>;
}

export type SnapshotObserver = (chunk: {
  readonly message: Message;
  readonly data: Uint8Array;
  /** Of the database so far. */
  readonly bytes: number;
  /** As the database's first page says; 0 if not known yet. */
  readonly totalBytes: number;
  /** Time spent waiting for the network since the previous chunk. */
  readonly waitedMs: number;
}) => Promise<void>;

/**
 * Callbacks from the learner's peer transport (etcd's rafthttp protocol) to the raft source, which
 * owns it. Handlers must not throw and must not block.
 */
export interface TransportEvents {
  /** A raft message from a member of the source, received by stream or POST. */
  onMessage(message: Message): void;
  /** Part of an append has arrived. Called for each chunk except the last. */
  onPartialAppend(): void;
  /** A member's msgapp stream broke, so the appends in flight on it are lost. */
  onAppendsLost(from: bigint): void;
  /**
   * A snapshot is completely on disk and has passed the basic checks. The handler owns the file.
   * The member gets 204 if the promise resolves, and 500 if it rejects.
   */
  onSnapshot(message: Message, file: string): Promise<void>;
  /** A member has started sending a snapshot. */
  onSnapshotStarted?(transfer: SnapshotTransfer): void;
  /**
   * The snapshot was accepted. The response to the leader is held until this resolves, and the
   * leader does not compact its log in the meantime.
   */
  onSnapshotAccepted?(): Promise<void>;
  /**
   * A member's snapshot was refused, and no other will be accepted for `waitMs`. The member resends
   * the whole database as soon as a heartbeat is answered.
   *
   * @param error undefined if the snapshot arrived during the backoff from an earlier refusal
   */
  onSnapshotRefused(error: unknown, waitMs: number): void;
  /** A member reported that this ID was removed from the cluster (410 when dialing a stream). */
  onRemoved(by: bigint): void;
  /** Another process appears to be using this member ID: the streams keep being replaced. */
  onDuplicateId(): void;
  /**
   * A client of the peer port was rejected because it is not a member, or cannot prove that it is.
   * The error has already been logged, and repeats are rate-limited.
   */
  onUntrustedPeer(error: SyncerError): void;
  /**
   * No member has opened a stream, although members retry ten times a second. The advertised peer
   * URL does not reach this process.
   */
  onNotDialed(): void;
  /** The version that each member reports. */
  onVersions(versions: ReadonlyMap<bigint, string>): void;
  /** The source's members, including this learner, as listed by one of them. */
  onMembers(members: readonly Member[]): void;
}

/** This node's identity in the peer protocol. */
export interface TransportIdentity {
  readonly clusterId: bigint;
  readonly memberId: bigint;
  readonly peerUrls: readonly string[];
}

/** Limits on the memory, disk space and connections that remote clients can consume. */
export interface TransportLimits {
  /**
   * Maximum size of a POSTed message, which any client can send. Messages on dialed streams have
   * etcd's own limit.
   */
  readonly maxMessageBytes: number;
  /** Maximum total size of the POSTed messages being received at once. */
  readonly maxInFlightBytes: number;
  /** Maximum size of a snapshot file, regardless of free disk space. */
  readonly maxSnapshotBytes: number;
  /**
   * Maximum concurrent connections to the peer port. A source has a handful of members, with about
   * eight each.
   */
  readonly maxConnections: number;
  /**
   * How long snapshots are refused after a failure. Doubles with each consecutive refusal, up to
   * eight times this value.
   */
  readonly snapshotRefusalMs: number;
}

export const DEFAULT_LIMITS: TransportLimits = {
  maxMessageBytes: 64 * 1024 * 1024,
  maxInFlightBytes: 128 * 1024 * 1024,
  maxSnapshotBytes: Number.MAX_SAFE_INTEGER,
  maxConnections: MAX_CONNECTIONS,
  snapshotRefusalMs: 30_000,
};

/** Monotonic counters for metrics and status. */
export interface TransportStats {
  receivedBytes: number;
  receivedMessages: number;
  sentMessages: number;
  droppedMessages: number;
  dials: number;
  lostStreams: number;
  refusedRequests: number;
}

/** State of one peer, for status. */
export type PeerStatus = PeerState<bigint>;

export function newTransportStats(): TransportStats {
  return {
    receivedBytes: 0,
    receivedMessages: 0,
    sentMessages: 0,
    droppedMessages: 0,
    dials: 0,
    lostStreams: 0,
    refusedRequests: 0,
  };
}
