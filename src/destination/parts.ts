import type { AuthWriter } from '../auth/auth-writer.ts';
import type { EtcdClient } from '../etcd/etcd-client.ts';
import type { ByteString } from '../model/bytes.ts';
import type { Logger } from '../ops/logger.ts';
import type { LeaseKeeper } from './lease-keeper.ts';
import type { KeyFilter } from './planner/filter.ts';
import type { TxnLimits } from './planner/limits.ts';

/** A destination, and what all that writes there works with. */
export interface DestinationParts {
  readonly client: EtcdClient;
  readonly leases: LeaseKeeper;
  /** undefined = changes of users and roles stay here. */
  readonly auth: AuthWriter | undefined;
  readonly filter: KeyFilter;
  readonly limits: TxnLimits;
  readonly clusterId: bigint;
  readonly checkpointKey: ByteString;
  /** Names this process in the checkpoint. */
  readonly writerName: string;
  readonly logger: Logger;
}
