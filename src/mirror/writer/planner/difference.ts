import type { ByteString } from '../../../base/model/bytes.ts';
import { deleteOf, type KeyOp } from './key-op.ts';
import { type HeldKey, type KeyPage, PageCursor } from './page-cursor.ts';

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
  await before.fill();
  await after.fill();
  while (!before.done || !after.done) {
    const ops: (readonly [ByteString, KeyOp])[] = [];
    let reached = '' as ByteString;
    let compared = 0;
    // Up to the end of the page that ends first: what comes behind it is not known yet.
    while (before.isFilled && after.isFilled) {
      const left = before.current;
      const right = after.current;
      if (left === undefined && right === undefined) break;
      if (right === undefined || (left !== undefined && left[0] < right[0])) {
        const [key, { lease }] = left as KeyPage[number];
        if (mayDelete(key, lease)) ops.push([key, deleteOf(sharesKeys ? lease : undefined)]);
        reached = key;
        before.advance();
        continue;
      }
      const [key, { value, lease }] = right;
      const isHeld = left !== undefined && left[0] === key;
      if (!isHeld || !isSame(left[1], right[1])) {
        const put = { kind: 'put', value, lease } as const;
        ops.push([key, sharesKeys ? { ...put, was: isHeld ? left[1].lease : 0n } : put]);
      }
      if (isHeld) before.advance();
      after.advance();
      reached = key;
      compared += 1;
    }
    if (reached !== '') yield { ops, reached, compared };
    await before.fill();
    await after.fill();
  }
}

function isSame(a: HeldKey, b: HeldKey): boolean {
  return a.lease === b.lease && Buffer.compare(a.value, b.value) === 0;
}
