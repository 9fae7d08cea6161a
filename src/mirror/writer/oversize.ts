import { type ByteString, EMPTY_BYTES, toByteString } from '../../base/model/bytes.ts';
import type { TxnLimits } from '../../config/txn-limits.ts';
import type { EtcdClient } from '../../etcd/client/etcd-client.ts';
import type { Ownership } from '../../ownership/ownership.ts';
import type { OversizeEntry } from './planner/batch.ts';
import { type KeyOp, splitOps } from './planner/key-op.ts';
import type { EntryEffects } from './types.ts';

/** Number of keys compared per request. */
const CHUNK_KEYS = 2_000;

type Operations = ReadonlyMap<ByteString, KeyOp>;

interface OversizeOptions {
  readonly client: Pick<EtcdClient, 'range'>;
  readonly limits: TxnLimits;
  readonly measureLimits?: (() => Promise<TxnLimits>) | undefined;
  readonly checkpointKey: ByteString;
}

/**
 * Turns an entry that does not fit into one destination transaction into a sequence of transactions
 * that do. A single transaction preserves the entry's atomicity. Several do not, since a reader can
 * see the first without the last.
 */
export async function splitOversize(
  { entry, batch: { ops } }: OversizeEntry,
  options: OversizeOptions,
  ownership: Ownership,
): Promise<readonly Operations[]> {
  // A range delete that is retried after an outage would also delete keys that others have written
  // in the meantime.
  const range = ownership.keys ? await asRangeDelete(entry, ops, options) : undefined;
  if (range !== undefined) return [range];
  const parts = splitOps(ops, options.limits);
  if (parts.length <= 1 || options.measureLimits === undefined) return parts;
  // A restart resumes after a number of parts, so their size must not depend on a measurement.
  return splitOps(ops, await options.measureLimits()).length === 1 ? [ops] : parts;
}

/**
 * If the entry is a single DeleteRange, returns one range delete to replace its many key deletes.
 * Returns undefined unless the destination holds exactly those keys in the range.
 */
async function asRangeDelete(
  { range }: EntryEffects,
  ops: Operations,
  { client, checkpointKey }: OversizeOptions,
): Promise<Operations | undefined> {
  if (range === undefined) return undefined;
  // A range delete must not remove the checkpoint.
  if (checkpointKey >= range.start && (range.end === undefined || checkpointKey < range.end)) {
    return undefined;
  }
  const rangeEnd = (range.end ?? '\0') as ByteString;
  const keys = [...ops.keys()].sort();
  // Each chunk ends at the first key of the next, so that responses stay small and etcd counts
  // every key only once.
  for (let at = 0; at < keys.length; at += CHUNK_KEYS) {
    const chunk = keys.slice(at, at + CHUNK_KEYS);
    const start = at === 0 ? range.start : (chunk[0] as ByteString);
    const { kvs } = await client.range({
      key: Buffer.from(start, 'latin1'),
      range_end: Buffer.from(keys[at + CHUNK_KEYS] ?? rangeEnd, 'latin1'),
      keys_only: true,
      limit: chunk.length + 1,
    });
    const existing = (kvs ?? []).map(({ key }) => toByteString(key ?? EMPTY_BYTES));
    if (existing.length !== chunk.length || existing.some((key, i) => key !== chunk[i]))
      return undefined;
  }
  return new Map([[range.start, { kind: 'delete', rangeEnd }]]);
}
