import type { SyncerError } from '../base/errors/errors.ts';
import { MAX_CONNECTIONS } from '../base/http/limits.ts';
import type { Member } from '../base/model/changes.ts';
import type { Message } from '../etcd/wire/types.ts';

/** A member of the source as the transport needs it. */
export interface PeerMember {
  readonly id: bigint;
  readonly peerUrls: readonly string[];
}

/** The two kinds of streams between members (etcd rafthttp streamTypeMsgAppV2, streamTypeMessage). */
export type StreamKind = 'msgapp' | 'message';

/** A snapshot that a member is sending us. */
export interface SnapshotTransfer {
  readonly from: bigint;
  readonly receivedBytes: () => number;
  /** Aborted when all of it has come, or the connection has ended. */
  readonly ended: AbortSignal;
  /**
   * Ends the connection, so that the transfer costs the member nothing more. The snapshot counts as refused.
   *
   * @param restMs the least time for which no other snapshot is taken
   */
  breakOff(reason: Error, restMs?: number): void;
}

/** Callbacks from the transport to its owner. Handlers must not throw and must not block. */
export interface TransportEvents {
  /** A raft message from a member of the source, any path (stream or POST). */
  onMessage(message: Message): void;
  /** Part of an append has come: called after each piece but the last. */
  onArriving(): void;
  /** The stream of a member's appends broke: appends in flight on it are lost. */
  onAppendsLost(from: bigint): void;
  /**
   * A snapshot received whole on disk and checked. Resolve = 204, reject = 500. The handler owns the file.
   */
  onSnapshot(message: Message, file: string): Promise<void>;
  /** A member begins to send a snapshot. */
  onSnapshotComing?(transfer: SnapshotTransfer): void;
  /**
   * The last snapshot was taken. Until this resolves the leader is left without the answer to its request, and trims no log
   * meanwhile.
   */
  onSnapshotTaken?(): Promise<void>;
  /**
   * A member's snapshot could not be taken, and none will be for so many milliseconds. It sends the whole database again
   * with the next heartbeat that is answered.
   *
   * @param error undefined for a snapshot that came during the wait of an earlier refusal
   */
  onSnapshotRefused(error: unknown, waitMs: number): void;
  /** A member said that our ID is removed (410 on a stream dial). */
  onRemoved(by: bigint): void;
  /** Another process seems to run with our ID: the streams are replaced again and again. */
  onStolen(): void;
  /**
   * A caller at the peer port was refused or not believed: it is no member, or can't prove to be one. This is already
   * logged, and the same case is reported again only after a while.
   */
  onStranger(error: SyncerError): void;
  /** No member has opened a stream to us, though they try ten times a second: our peer URL does not lead here. */
  onNotDialed(): void;
  /** The version that each member says it runs. */
  onVersions(versions: ReadonlyMap<bigint, string>): void;
  /** The members of the source, we among them, as one of them lists them. */
  onMembers(members: readonly Member[]): void;
}

/** Our identity at the peer port. */
export interface TransportIdentity {
  readonly clusterId: bigint;
  readonly memberId: bigint;
  readonly peerUrls: readonly string[];
}

/** Limits on the memory, disk space and connections that the network may make us use. */
export interface TransportLimits {
  /** Size limit of a message by POST, which anybody may send. Messages on streams that we dial have etcd's own limit. */
  readonly maxMessageBytes: number;
  /** All messages being received by POST together. */
  readonly maxInFlightBytes: number;
  /** Size limit of a snapshot file, however much room the disk has. */
  readonly maxSnapshotBytes: number;
  /** Connections to the peer port at once; a source has a handful of members with about eight each. */
  readonly maxConnections: number;
  /** How long no snapshot is taken after one was refused; doubles with each refusal in a row, up to three times. */
  readonly snapshotRefusalMs: number;
}

export const DEFAULT_LIMITS: TransportLimits = {
  maxMessageBytes: 64 * 1024 * 1024,
  maxInFlightBytes: 128 * 1024 * 1024,
  maxSnapshotBytes: Number.MAX_SAFE_INTEGER,
  maxConnections: MAX_CONNECTIONS,
  snapshotRefusalMs: 30_000,
};

/** Counters for metrics and status; they only grow. */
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
export interface PeerStatus {
  readonly id: bigint;
  readonly url: string;
  readonly version: string | undefined;
  readonly msgappStream: boolean;
  readonly messageStream: boolean;
  readonly servedMessageStream: boolean;
  /** Seconds since anything came on a stream we dialed, link heartbeats included; undefined = never. */
  readonly secondsSinceHeard: number | undefined;
  readonly lastError: string | undefined;
}
