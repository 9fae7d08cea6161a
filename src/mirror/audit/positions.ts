import { type ByteString, fromByteString } from '../../base/model/bytes.ts';
import type { AuditPosition } from '../../checkpoint/types.ts';
import type { EtcdClient } from '../../etcd/client/etcd-client.ts';
import { isEtcdError } from '../../etcd/client/grpc-errors.ts';
import { toNumber } from '../../etcd/client/int64.ts';

/*
 * Each of a pair's transactions puts its checkpoint, so that key's history tells them from other
 * writes.
 */

export interface CheckpointAccess {
  readonly client: EtcdClient;
  readonly checkpointKey: ByteString;
}

export async function readAuditPositions({
  client,
  checkpointKey,
}: CheckpointAccess): Promise<Record<'created' | 'current', AuditPosition>> {
  const { header, kvs } = await client.range({
    key: fromByteString(checkpointKey),
    keys_only: true,
  });
  const [kv] = kvs ?? [];
  return {
    created: { revision: toNumber(kv?.create_revision), version: 1 },
    current: { revision: toNumber(header?.revision), version: toNumber(kv?.version) },
  };
}

export function hasOtherWrites(from: AuditPosition, to: AuditPosition): boolean {
  return to.revision - from.revision !== to.version - from.version;
}

export async function writerOf(
  { client, checkpointKey }: CheckpointAccess,
  revision: number,
): Promise<'pair' | 'other' | 'unknown'> {
  const key = fromByteString(checkpointKey);
  try {
    const { kvs } = await client.range({ key, keys_only: true, revision });
    return toNumber(kvs?.[0]?.mod_revision) === revision ? 'pair' : 'other';
  } catch (error) {
    if (isEtcdError(error, 'required revision has been compacted')) return 'unknown';
    throw error;
  }
}
