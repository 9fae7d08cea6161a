import type { ByteString } from '../../base/model/bytes.ts';
import type { etcdserverpb as pb } from '../wire/generated/rpc.js';
import type { EtcdClient } from './etcd-client.ts';

/**
 * Reads the ID and revision of the cluster that answers. The read is linearizable: the member has applied all that was
 * committed before. Status has this header too, but some releases give it to the role root alone.
 *
 * @param readable a key that our user may read, whether it exists or not; '' = any
 */
export async function readHeader(
  client: Pick<EtcdClient, 'range'>,
  readable: ByteString,
): Promise<pb.ResponseHeader.$Properties> {
  const key = Buffer.from(readable === '' ? '\0' : readable, 'latin1');
  const { header } = await client.range({ key, count_only: true });
  return header ?? {};
}
