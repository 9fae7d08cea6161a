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
 * Reads the ID and revision of the cluster that answers. The read is linearizable: the member has applied all that was
 * committed before. Status has this header too, but some releases give it to the role root alone.
 *
 * @param readable a key that our user may read, whether it exists or not; '' = any
 */
export async function readHeader(
  client: Pick<EtcdClient, 'range'>,
  readable: ByteString,
): Promise<ResponseHeader> {
  const key = Buffer.from(readable === '' ? '\0' : readable, 'latin1');
  const { header } = await client.range({ key, count_only: true });
  return {
    clusterId: toId(header?.cluster_id),
    memberId: toId(header?.member_id),
    revision: toNumber(header?.revision),
    term: toNumber(header?.raft_term),
  };
}
