import type { ByteString } from '../../base/model/bytes.ts';
import type { KeyRange } from '../../base/model/ranges.ts';
import type { RunContext } from '../../config/context.ts';
import type { EtcdClient } from '../../etcd/client/etcd-client.ts';
import type { SaveOptions } from '../../mirror/source/save-snapshot.ts';
import type { KeptState } from '../../storage/data-dir/storage.ts';
import type { StepLog } from './entry-log.ts';
import type { RaftPosition } from './history-evidence.ts';
import type { Worth } from './watch-state.ts';

/** The client and the files of an open watch source. Its components share this one object. */
export interface WatchResources {
  readonly context: RunContext;
  readonly kept: KeptState;
  readonly client: EtcdClient;
  readonly clusterId: bigint;
  /** The watched ranges, sorted and not nested. */
  readonly ranges: readonly KeyRange[];
  /** A key that the source user may read; it need not exist. */
  readonly readable: ByteString;
  readonly log: StepLog;
  readonly worth: Worth;
  /** Reads the raft position from a member's /metrics, for users who may not call Status. */
  readonly raftFromMetrics: () => Promise<RaftPosition | undefined>;
  /** Downloads a member's database, and returns the path of the file. */
  readonly saveDatabase: (options: Pick<SaveOptions, 'onProgress' | 'signal'>) => Promise<string>;
}
