import { createHash } from 'node:crypto';
import { EMPTY_BYTES, fromByteString } from '../../base/model/bytes.ts';
import type { KeyRecord } from '../../base/model/changes.ts';
import { FROM_KEY, type KeyRange, successor } from '../../base/model/ranges.ts';
import type { EtcdClient } from '../../etcd/client/etcd-client.ts';
import { isEtcdError } from '../../etcd/client/grpc-errors.ts';
import { toNumber } from '../../etcd/client/int64.ts';
import { keyRecordOf } from '../../etcd/client/read-key.ts';
import { describeKeys } from '../../etcd/wire/describe.ts';

/** One read of a comparison. Only `count` may cover several keys. */
export interface KeyRead extends KeyRange {
  /** `revisions` leaves out the value, and the lease, which 3.7 returns only with the value. */
  readonly detail: 'count' | 'revisions' | 'all';
  /** In place of the transaction's revision. */
  readonly revision?: number;
}

export interface KeyAnswer {
  /** The member's current revision. */
  readonly revision: number;
  /** One for each read; see `digestOf`. */
  readonly digests: readonly string[];
}

export function isOneKey({ start, end }: KeyRange): boolean {
  return end === successor(start);
}

/** Returns a text that is equal for equal results of a read. It must not be logged. */
export function digestOf({ detail }: KeyRead, count: number, record?: KeyRecord): string {
  if (detail === 'count' || record === undefined) return String(count);
  const revisions = [record.createRevision, record.modRevision, record.version].join();
  if (detail === 'revisions') return revisions;
  return [revisions, record.lease, createHash('sha256').update(record.value).digest('hex')].join();
}

/**
 * Reads keys in one linearizable transaction, which adds nothing to the raft log. So `future` proves
 * that the cluster has not issued `revision` for any entry committed before this call.
 *
 * @param revision 0 for the current one
 */
export async function readKeysAt(
  client: Pick<EtcdClient, 'readRanges'>,
  reads: readonly KeyRead[],
  revision: number,
): Promise<KeyAnswer | 'future' | 'compacted'> {
  const requests = reads.map(read => ({
    key: fromByteString(read.start),
    range_end: isOneKey(read) ? EMPTY_BYTES : fromByteString(read.end ?? FROM_KEY),
    revision: read.revision ?? revision,
    count_only: read.detail === 'count',
    keys_only: read.detail === 'revisions',
  }));
  try {
    const { header, responses } = await client.readRanges(requests);
    const digests = reads.map((read, i) => {
      const result = responses[i]?.response_range;
      if (!result) throw new Error('the response to a transaction lacks one of its results');
      const [kv] = result.kvs ?? [];
      return digestOf(read, toNumber(result.count), kv && keyRecordOf(kv));
    });
    return { revision: toNumber(header?.revision), digests };
  } catch (error) {
    if (isEtcdError(error, 'required revision is a future revision')) return 'future';
    if (isEtcdError(error, 'required revision has been compacted')) return 'compacted';
    throw error;
  }
}

/** Returns the first read whose results differ, if there is one. */
export function findDifferingRead(
  reads: readonly KeyRead[],
  a: readonly string[],
  b: readonly string[],
): KeyRead | undefined {
  return reads.find((_, i) => a[i] !== b[i]);
}

export function describeRead(read: KeyRead): string {
  return isOneKey(read)
    ? `key ${describeKeys(read.start, '')}`
    : `the number of keys in ${describeKeys(read.start, read.end ?? FROM_KEY)}`;
}
