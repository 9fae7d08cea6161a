/** The source's part of /status; IDs are hex strings. */
export interface SourceStatus {
  /** True while there is a connection on which changes can arrive. */
  readonly connected: boolean;
  /** 0 until the source is open. */
  readonly cluster_id: string;
  readonly member_id: string;
  readonly leader: string;
  readonly term: number;
  /** Seconds since the last message from the source's leader; 0 while no source is open. */
  readonly silent_seconds: number;
  /** Seconds since everything that the source had committed was last known to have arrived. */
  readonly caught_up_seconds?: number | undefined;
  /** The interval at which an idle source sends a message, if that depends on its configuration. */
  readonly heartbeat_seconds?: number;
  readonly peers: readonly SourcePeer[];
}

/** A source that has a leader and responds at its client ports, while the learner receives nothing. */
export interface ServingSource {
  readonly revision: number;
  /** The IDs of the members that responded. */
  readonly members: readonly string[];
}

/** A member of the source, and the raft streams between it and the learner. */
export interface SourcePeer {
  readonly id: string;
  /** The address in use or, while the member is down, the one that was tried last. */
  readonly url: string;
  /** Present while `url` is on a fallback path: the address that is preferred to it. */
  readonly preferredUrl?: string | undefined;
  /** Present while the member dials the learner at another URL than the first advertised one. */
  readonly dialsFallbackUrl?: string | undefined;
  /** undefined = not known yet. */
  readonly version: string | undefined;
  /** True if the stream that carries entries is open. The learner dials it. */
  readonly msgappStream: boolean;
  /** True if the stream that carries all other messages is open. The learner dials this one too. */
  readonly messageStream: boolean;
  /** True if the member has dialed the learner, which sends its replies on that stream. */
  readonly servedMessageStream: boolean;
  /**
   * Seconds since the last data from the member, including link heartbeats; undefined = none so
   * far.
   */
  readonly secondsSinceHeard: number | undefined;
  readonly lastError: string | undefined;
}

/** The sections of /status that depend on the kind of source. */
export interface SourceSections {
  /**
   * Present if the source is known to have v2 API keys, which are not replicated. `writes` counts
   * the v2 writes skipped since the process started.
   */
  readonly v2_keys?: { readonly writes: number };
  /** With --source=watch. */
  readonly watch?: WatchStatus;
  /** With --source=zookeeper. */
  readonly zookeeper?: ZooKeeperStatus;
}

/** The status of the watch source: how often it lost events, and what the source user may read. */
export interface WatchStatus {
  /** How many times since the process started all keys were compared because events were lost. */
  readonly comparisons: number;
  /** True if the source user can list all leases, including those without keys. */
  readonly all_leases: boolean;
  /** True if the source user can read users and roles. */
  readonly auth: boolean;
  /** Present while the reads of users and roles keep failing: the latest reason. */
  readonly auth_failure?: string | undefined;
}

/** The status of the local copy of a ZooKeeper ensemble's data. */
export interface ZooKeeperStatus {
  /**
   * How etcd-syncer is connected. A client sees no digests or ACLs, and counts only the replicated
   * nodes.
   */
  readonly way: 'observer' | 'client';
  readonly nodes: number;
  readonly sessions: number;
  /** Nodes whose ACL restricts reading or writing. ACLs are not replicated. */
  readonly closed_nodes: number;
  /** Transactions after which the local copy's digest matched the leader's. */
  readonly digests_equal: number;
  /** Transactions after which the local copy's digest differed from the leader's. */
  readonly digest_mismatches: number;
  /**
   * True if the digests differed after the last transaction, so the copy is currently unverified.
   */
  readonly digest_differs: boolean;
  /** Transactions that arrived without a digest. */
  readonly without_digest: number;
  /** The number of snapshots received from the ensemble. */
  readonly snapshots: number;
}

/**
 * Describes the one server that a watch or a ZooKeeper session is connected to. The JSON fields are
 * named after raft's streams, and all report the state of that one connection.
 */
export function singlePeer(
  server: Pick<SourcePeer, 'id' | 'url' | 'preferredUrl' | 'version' | 'secondsSinceHeard'>,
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
