import type { PeerState } from '../base/model/peer-state.ts';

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

export type SourcePeer = PeerState<string>;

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
