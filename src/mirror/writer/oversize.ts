import { type ByteString, EMPTY_BYTES, toByteString } from '../../base/model/bytes.ts';
import type { TxnLimits } from '../../config/txn-limits.ts';
import type { EtcdClient } from '../../etcd/client/etcd-client.ts';
import type { OversizeEntry } from './planner/batch.ts';
import { type KeyOp, splitOps } from './planner/key-op.ts';
import type { EntryEffects } from './types.ts';

/** Keys that are compared with one request. */
const PIECE_KEYS = 2_000;

type Operations = ReadonlyMap<ByteString, KeyOp>;

interface OversizeOptions {
  readonly client: Pick<EtcdClient, 'range'>;
  readonly limits: TxnLimits;
  readonly checkpointKey: ByteString;
}

/**
 * Splits an entry that does not fit into one transaction of the destination into transactions that do, in order. A
 * single one is as atomic as the entry; several are not, for a reader can see the first without the last. Errors: those
 * of the client, when the destination's keys are read.
 *
 * @param keepsForeign true when keys that only the destination has must stay
 */
export async function partsOf(
  { entry, batch: { ops } }: OversizeEntry,
  options: OversizeOptions,
  keepsForeign: boolean,
): Promise<readonly Operations[]> {
  // A range delete that waits for the destination to come back would delete what others have put there meanwhile.
  const range = keepsForeign ? undefined : await asRangeDelete(entry, ops, options);
  return range === undefined ? splitOps(ops, options.limits) : [range];
}

/** The deletes of a DeleteRange as one operation, if the destination holds exactly their keys in the range. */
async function asRangeDelete(
  { range }: EntryEffects,
  ops: Operations,
  { client, checkpointKey }: OversizeOptions,
): Promise<Operations | undefined> {
  if (range === undefined) return undefined;
  // A range over our own checkpoint can't be one operation.
  if (checkpointKey >= range.start && (range.end === undefined || checkpointKey < range.end)) {
    return undefined;
  }
  const rangeEnd = (range.end ?? '\0') as ByteString;
  const keys = [...ops.keys()].sort();
  // Piece by piece, each up to the next one's first key: an answer stays small, and its keys are counted once.
  for (let at = 0; at < keys.length; at += PIECE_KEYS) {
    const piece = keys.slice(at, at + PIECE_KEYS);
    const start = at === 0 ? range.start : (piece[0] as ByteString);
    const { kvs } = await client.range({
      key: Buffer.from(start, 'latin1'),
      range_end: Buffer.from(keys[at + PIECE_KEYS] ?? rangeEnd, 'latin1'),
      keys_only: true,
      limit: piece.length + 1,
    });
    const held = (kvs ?? []).map(({ key }) => toByteString(key ?? EMPTY_BYTES));
    if (held.length !== piece.length || held.some((key, i) => key !== piece[i])) return undefined;
  }
  return new Map([[range.start, { kind: 'delete', rangeEnd }]]);
}
