import type { ByteString } from '../../base/model/bytes.ts';
import type { EtcdClient } from './etcd-client.ts';
import { toId, toNumber } from './int64.ts';

export interface ResponseHeader {
  readonly clusterId: bigint;
  readonly memberId: bigint;
  readonly revision: number;
  readonly term: number;
}

/**
 * Reads the cluster's ID and revision. The read is linearizable, so the member has applied
 * everything committed before it. The Status RPC returns the same header, but some releases
 * restrict it to the root role.
 *
 * @param readableKey a key that the user may read, which need not exist; '' if any key will do
 */
export async function readHeader(
  client: Pick<EtcdClient, 'range'>,
  readableKey: ByteString,
): Promise<ResponseHeader> {
  const key = Buffer.from(readableKey === '' ? '\0' : readableKey, 'latin1');
  const { header } = await client.range({ key, count_only: true });
  return {
    clusterId: toId(header?.cluster_id),
    memberId: toId(header?.member_id),
    revision: toNumber(header?.revision),
    term: toNumber(header?.raft_term),
  };
}
