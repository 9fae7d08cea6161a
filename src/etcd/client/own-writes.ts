import { SyncerError } from '../../base/errors/errors.ts';
import { type ByteString, EMPTY_BYTES, prefixEnd, toByteString } from '../../base/model/bytes.ts';
import { Reader } from '../wire/cursor.ts';

/* What an ordinary client may write: the keys under --checkpoint-prefix, and etcd-syncer's own leases. */

declare const ownLease: unique symbol;

/** The ID of a lease that etcd-syncer has granted for its own use, such as an election. */
export type OwnLease = bigint & { readonly [ownLease]: true };

export const NO_LEASE = 0n as OwnLease;

/** A put, or a deletion of one key or of a range. */
interface Write {
  readonly key?: Uint8Array | null | undefined;
  readonly range_end?: Uint8Array | null | undefined;
}

/** TxnRequest: 2 success, 3 failure. */
const BRANCH_TAGS = [0x12, 0x1a];
/** RequestOp: 2 put, 3 delete_range, 4 txn. */
const [PUT_TAG, DELETE_TAG, TXN_TAG] = [0x12, 0x1a, 0x22];
/** Both requests have the key in field 1. Field 2 is a deletion's range_end, and a put's value. */
const [KEY_TAG, RANGE_END_TAG] = [0x0a, 0x12];

/**
 * Throws INTERNAL unless every write stays under the prefix.
 *
 * @param prefix undefined for a client that only reads
 */
export function requireOwnKeys(writes: Iterable<Write>, prefix: ByteString | undefined): void {
  for (const write of writes)
    if (prefix === undefined || !isUnder(write, prefix))
      throw new SyncerError('INTERNAL', "refused to change clients' keys without a permit");
}

/** Lists the puts and deletions in both branches of an encoded TxnRequest, at any depth. */
export function* writesIn(txn: Uint8Array): Generator<Write> {
  for (const [, op] of fieldsOf(txn, BRANCH_TAGS))
    for (const [tag, request] of fieldsOf(op, [PUT_TAG, DELETE_TAG, TXN_TAG])) {
      if (tag === TXN_TAG) yield* writesIn(request);
      else {
        const fields = new Map(fieldsOf(request, [KEY_TAG, RANGE_END_TAG]));
        const range_end = tag === DELETE_TAG ? fields.get(RANGE_END_TAG) : undefined;
        yield { key: fields.get(KEY_TAG), range_end };
      }
    }
}

function isUnder({ key, range_end }: Write, prefix: ByteString): boolean {
  if (!toByteString(key ?? EMPTY_BYTES).startsWith(prefix)) return false;
  const [end, limit] = [toByteString(range_end ?? EMPTY_BYTES), prefixEnd(prefix)];
  // To etcd, the end "\0" means all later keys.
  return limit === undefined || (end !== '\0' && end <= limit);
}

function* fieldsOf(message: Uint8Array, tags: readonly number[]): Generator<[number, Uint8Array]> {
  const reader = new Reader(message);
  while (!reader.done) {
    const tag = reader.tag();
    if (tags.includes(tag)) yield [tag, reader.slice()];
    else reader.skip(tag);
  }
}
