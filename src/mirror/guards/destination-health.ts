import { SyncerError } from '../../base/errors/errors.ts';
import { alarmsIn } from '../../etcd/alarms.ts';
import type { EtcdClient } from '../../etcd/client/etcd-client.ts';
import { unlessEtcdError } from '../../etcd/client/grpc-errors.ts';
import { toId } from '../../etcd/client/int64.ts';
import type { etcdserverpb as pb } from '../../etcd/wire/generated/rpc.js';

/**
 * Throws DEST_NOSPACE, DEST_CORRUPT or DEST_UNREACHABLE if the destination would reject a write.
 * Changes neither its keys nor its revision.
 *
 * @param writableKey a key that the user may write, which need not exist
 */
export async function requireWritable(
  client: Pick<EtcdClient, 'status' | 'testPuts'>,
  writableKey: string,
): Promise<void> {
  const status = await statusIfAllowed(client);
  if (status !== undefined) {
    const fault = faultIn(status);
    if (fault !== undefined) throw fault;
    return;
  }
  await client.testPuts([Buffer.from(writableKey)]);
}

/** Returns undefined if the user lacks permission: some releases require the root role. */
export async function statusIfAllowed(
  client: Pick<EtcdClient, 'status'>,
): Promise<pb.StatusResponse | undefined> {
  return await unlessEtcdError('permission denied', client.status());
}

/** Returns the reason, if any, why a destination with this status rejects writes. */
export function faultIn({
  errors,
  leader,
}: Pick<pb.StatusResponse, 'errors' | 'leader'>): SyncerError | undefined {
  const [alarm] = alarmsIn(errors);
  if (alarm !== undefined) return new SyncerError(`DEST_${alarm}`, errors.join(', '));
  if (toId(leader) === 0n) return new SyncerError('DEST_UNREACHABLE', 'the cluster has no leader');
  return undefined;
}
