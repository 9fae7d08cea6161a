import type { ByteString } from '../../../base/model/bytes.ts';
import { deleteOf, type KeyOp } from './key-op.ts';
import { type HeldKey, type KeyPage, mergePages, PageCursor } from './page-cursor.ts';

/** A piece of the difference: `ops` make the destination right up to `reached`, that key included. */
export interface DifferencePiece {
  readonly ops: readonly (readonly [ByteString, KeyOp])[];
  readonly reached: ByteString;
  /** Keys of the target that this piece covers. */
  readonly compared: number;
}

/**
 * Yields the operations that turn `held` into `wanted`: puts for keys that are missing or differ in value or lease,
 * deletes for keys that are not wanted. Both sides ascend by key; memory holds a page of each. Pure but for the pages
 * it is given. Errors: INTERNAL when a side does not ascend.
 *
 * @param mayDelete false keeps a key that is not wanted
 * @param sharesKeys true = each operation names the lease that it expects its key to have: see `was` of KeyOp
 */
export async function* difference(
  held: AsyncIterable<KeyPage>,
  wanted: AsyncIterable<KeyPage>,
  mayDelete: (key: ByteString, lease: bigint) => boolean,
  sharesKeys = false,
): AsyncGenerator<DifferencePiece> {
  const before = new PageCursor(held);
  const after = new PageCursor(wanted);
  for (;;) {
    await before.fill();
    await after.fill();
    const ops: (readonly [ByteString, KeyOp])[] = [];
    let compared = 0;
    const reached = mergePages(before, after, (key, current, target) => {
      if (target !== undefined) {
        compared += 1;
        if (current !== undefined && isSame(current, target)) return;
        const put = { kind: 'put', value: target.value, lease: target.lease } as const;
        ops.push([key, sharesKeys ? { ...put, was: current?.lease ?? 0n } : put]);
      } else if (current !== undefined && mayDelete(key, current.lease)) {
        ops.push([key, deleteOf(sharesKeys ? current.lease : undefined)]);
      }
    });
    if (reached === undefined) return;
    yield { ops, reached, compared };
  }
}

function isSame(a: HeldKey, b: HeldKey): boolean {
  return a.lease === b.lease && Buffer.compare(a.value, b.value) === 0;
}
