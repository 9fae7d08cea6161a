import type { SyncerError } from '../../base/errors/errors.ts';
import type { Logger } from '../../base/logger.ts';
import type { ByteString } from '../../base/model/bytes.ts';
import type { AuthState } from '../../base/model/changes.ts';
import type { KeyFilter } from '../../base/model/key-filter.ts';
import type { TxnLimits } from '../../config/txn-limits.ts';
import type { EtcdClient } from '../../etcd/client/etcd-client.ts';
import type { Saves } from '../../storage/saves/saves.ts';
import type { AuthWriter } from './auth/auth-writer.ts';
import type { LeaseKeeper } from './leases/lease-keeper.ts';
import type { RecentDeletes } from './recent-deletes.ts';

/** The client, helpers and settings shared by all code that writes to a destination. */
export interface DestinationParts {
  readonly client: EtcdClient;
  readonly leases: LeaseKeeper;
  /** undefined if users and roles are not replicated. */
  readonly auth: AuthWriter | undefined;
  readonly filter: KeyFilter;
  readonly recentDeletes?: RecentDeletes;
  readonly saves: Pick<Saves, 'create' | 'list'>;
  /** Reads the destination's users from its snapshot, because no API returns their password hashes. */
  readonly readUsers?: ((signal: AbortSignal) => Promise<AuthState['users']>) | undefined;
  readonly limits: TxnLimits;
  /** Asks the destination for its limits, which may be higher. Never rejects. */
  readonly measureLimits?: (() => Promise<TxnLimits>) | undefined;
  readonly clusterId: bigint;
  readonly checkpointKey: ByteString;
  /** A random name that identifies this process in the checkpoint. */
  readonly writerName: string;
  readonly logger: Logger;
  /** Called with failures that do not stop the writer, such as a failed compaction. */
  readonly onError?: ((error: SyncerError) => void) | undefined;
}
