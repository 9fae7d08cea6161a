import type { ByteString } from '../base/model/bytes.ts';
import type { Majority } from '../clusters/majority/majority.ts';
import type { EtcdClient } from '../etcd/client/etcd-client.ts';
import type { RaftPosition } from './history-evidence.ts';
import type { WatchState } from './watch-state.ts';

/** The connection to a watched cluster, and what has been received from it. */
export interface WatchedCluster {
  readonly client: EtcdClient;
  readonly majority: Majority;
  /** A key that the source user may read; it need not exist. */
  readonly readableKey: ByteString;
  /** `last` is the revision up to which events have been received. */
  readonly log: { readonly last: number };
  /** Whether events are missing, and the evidence for detecting a restore of the source. */
  readonly watchState: WatchState;
  /** Reads the raft position from a member's /metrics, for users who may not call Status. */
  readonly raftFromMetrics: () => Promise<RaftPosition | undefined>;
}
