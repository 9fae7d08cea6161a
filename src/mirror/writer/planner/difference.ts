import type { ByteString } from '../../../base/model/bytes.ts';
import {
  type KeyContent,
  type KeyPage,
  mergePages,
  PageCursor,
} from '../../../etcd/paging/page-cursor.ts';
import { deleteOf, type KeyOp } from './key-op.ts';

/** An operation, and what its key has until then. */
export type KeyChange = readonly [key: ByteString, op: KeyOp, previous: KeyContent | undefined];

/** One chunk of a difference. `ops` bring the destination up to date through the key `reached`. */
export interface DifferenceChunk {
  readonly ops: readonly KeyChange[];
  readonly reached: ByteString;
  /** Number of wanted keys that this chunk covers. */
  readonly compared: number;
}

/**
 * Yields the operations that turn `existing` into `wanted`: puts for keys that are missing or
 * differ in value or lease, and deletes for keys that are not wanted. Both inputs must be sorted by
 * key. Only one page of each is in memory at a time.
 *
 * @param mayDelete returns false to keep an unwanted key
 * @param sharesKeys true if the destination's own clients may write the same keys, as in a service
 *   registry. Each operation is then conditional on its key's current lease; see `expectedLease` in
 *   KeyOp.
 */
export async function* difference(
  existing: AsyncIterable<KeyPage>,
  wanted: AsyncIterable<KeyPage>,
  mayDelete: (key: ByteString, current: KeyContent) => boolean,
  sharesKeys = false,
): AsyncGenerator<DifferenceChunk> {
  const before = new PageCursor(existing);
  const after = new PageCursor(wanted);
  for (;;) {
    await before.fill();
    await after.fill();
    const ops: KeyChange[] = [];
    let compared = 0;
    const reached = mergePages(before, after, (key, current, target) => {
      if (target !== undefined) {
        compared += 1;
        if (current !== undefined && isSame(current, target)) return;
        const put = { kind: 'put', value: target.value, lease: target.lease } as const;
        const op = sharesKeys ? { ...put, expectedLease: current?.lease ?? 0n } : put;
        ops.push([key, op, current]);
      } else if (current !== undefined && mayDelete(key, current)) {
        ops.push([key, deleteOf(sharesKeys ? current.lease : undefined), current]);
      }
    });
    if (reached === undefined) return;
    yield { ops, reached, compared };
  }
}

function isSame(a: KeyContent, b: KeyContent): boolean {
  return a.lease === b.lease && (a.hasWantedValue ?? Buffer.compare(a.value, b.value) === 0);
}
