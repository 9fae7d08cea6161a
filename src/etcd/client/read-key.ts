import { type ByteString, EMPTY_BYTES, fromByteString } from '../../base/model/bytes.ts';
import type { KeyRecord } from '../../base/model/changes.ts';
import type { KeyContent } from '../paging/page-cursor.ts';
import type { etcdserverpb as pb } from '../wire/generated/rpc.js';
import type { EtcdClient } from './etcd-client.ts';
import { toBigInt, toNumber } from './int64.ts';

/** Returns undefined if the key does not exist. */
export async function readKey(
  client: Pick<EtcdClient, 'range'>,
  key: ByteString,
): Promise<KeyContent | undefined> {
  const [found] = (await client.range({ key: fromByteString(key) })).kvs;
  if (found === undefined) return undefined;
  const { value, lease, mod_revision } = found;
  return { value: value ?? EMPTY_BYTES, lease: toBigInt(lease), revision: toNumber(mod_revision) };
}

export function keyRecordOf(kv: pb.IKeyValue): KeyRecord {
  return {
    createRevision: toNumber(kv.create_revision),
    modRevision: toNumber(kv.mod_revision),
    version: toNumber(kv.version),
    lease: toBigInt(kv.lease),
    value: kv.value ?? EMPTY_BYTES,
  };
}
