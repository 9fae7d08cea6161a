import { SyncerError } from '../base/errors/errors.ts';
import type { EtcdClient } from '../etcd/client/etcd-client.ts';

/** For a missing checkpoint: throws DEST_CHECKPOINT_LOST with the cause, if another cluster has answered. */
export function refuseReplacedDestination(
  { formerClusterId }: Pick<EtcdClient, 'formerClusterId'>,
  answeredBy: bigint,
): void {
  if (formerClusterId === undefined || formerClusterId === answeredBy) return;
  const text = `the destination was cluster ${formerClusterId.toString(16)}, but its endpoints now lead to cluster ${answeredBy.toString(16)}, which has no checkpoint of this source`;
  throw new SyncerError('DEST_CHECKPOINT_LOST', text);
}
