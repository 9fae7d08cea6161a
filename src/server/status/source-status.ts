import type { SourceKind } from '../../base/model/position.ts';

/** The source's part of /status; IDs are hex strings. */
export interface SourceStatus {
  /** The value of --source; undefined = the process runs an older release. */
  readonly kind?: SourceKind;
  /** True while there is a connection on which changes can arrive; undefined = the process runs an older release. */
  readonly connected?: boolean;
  readonly cluster_id: string;
  readonly member_id: string;
  readonly leader: string;
  readonly term: number;
  /** Seconds since the source's leader was heard; 0 when nothing is followed. */
  readonly silent_seconds: number;
  /** The interval at which an idle source sends something, if its configuration decides that. */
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

/**
 * Describes the one server that a watch or a ZooKeeper session is connected to. The JSON fields are named after raft's
 * streams, and all tell the state of that connection. They are kept for tools that do not read `connected`.
 */
export function singlePeer(
  server: Pick<SourcePeer, 'id' | 'url' | 'version' | 'secondsSinceHeard'>,
  isConnected: boolean,
): SourcePeer {
  return {
    ...server,
    msgappStream: isConnected,
    messageStream: isConnected,
    servedMessageStream: isConnected,
    lastError: undefined,
  };
}
