import type { KeyRange } from '../../../base/model/ranges.ts';
import type { RunContext } from '../../../config/context.ts';
import type { Download } from '../../../download/intact-snapshot.ts';
import type { SaveOptions } from '../../../download/save-snapshot.ts';
import type { LocalState } from '../../../storage/data-dir/storage.ts';
import type { WatchedCluster } from '../../../watch/watched-cluster.ts';
import type { EntryLog } from './entry-log.ts';

/** The client and the files of an open watch source. Its components share this one object. */
export interface WatchResources extends WatchedCluster {
  readonly context: RunContext;
  /** The local copy of the source's data, and the snapshots waiting to be loaded into it. */
  readonly local: LocalState;
  readonly clusterId: bigint;
  /** The watched ranges, sorted and not nested. */
  readonly ranges: readonly KeyRange[];
  /** The events that were received, on disk until the destination has them. */
  readonly log: EntryLog;
  /** Downloads and verifies a member's database. Throws if other members contradict it. */
  readonly saveDatabase: (options: Pick<SaveOptions, 'onProgress' | 'signal'>) => Promise<Download>;
}
