import type { ByteString } from '../../../base/model/bytes.ts';
import type { KeyRange } from '../../../base/model/ranges.ts';
import type { Majority } from '../../../clusters/majority/majority.ts';
import type { RunContext } from '../../../config/context.ts';
import type { Download } from '../../../download/intact-snapshot.ts';
import type { SaveOptions } from '../../../download/save-snapshot.ts';
import type { EtcdClient } from '../../../etcd/client/etcd-client.ts';
import type { LocalState } from '../../../storage/data-dir/storage.ts';
import type { EntryLog } from './entry-log.ts';
import type { RaftPosition } from './history-evidence.ts';
import type { WatchState } from './watch-state.ts';

/** The client and the files of an open watch source. Its components share this one object. */
export interface WatchResources {
  readonly context: RunContext;
  /** The local copy of the source's data, and the snapshots waiting to be loaded into it. */
  readonly local: LocalState;
  readonly client: EtcdClient;
  readonly clusterId: bigint;
  readonly majority: Majority;
  /** The watched ranges, sorted and not nested. */
  readonly ranges: readonly KeyRange[];
  /** A key that the source user may read; it need not exist. */
  readonly readableKey: ByteString;
  /** The events that were received, on disk until the destination has them. */
  readonly log: EntryLog;
  /** Whether events are missing, and the evidence for detecting a restore of the source. */
  readonly watchState: WatchState;
  /** Reads the raft position from a member's /metrics, for users who may not call Status. */
  readonly raftFromMetrics: () => Promise<RaftPosition | undefined>;
  /** Downloads and verifies a member's database. Throws if other members contradict it. */
  readonly saveDatabase: (options: Pick<SaveOptions, 'onProgress' | 'signal'>) => Promise<Download>;
}
