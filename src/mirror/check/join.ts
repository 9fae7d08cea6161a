import type { ByteString } from '../../base/model/bytes.ts';
import type { HeldKey, KeyPage } from '../writer/planner/page-cursor.ts';
import { mergePages, PageCursor } from '../writer/planner/page-cursor.ts';

/** A key with its state on each side, which is undefined where the key is absent. */
export interface Row {
  readonly key: ByteString;
  readonly source: HeldKey | undefined;
  readonly destination: HeldKey | undefined;
}

/** The rows after the previous chunk, up to and including the key `reached`. */
export interface Piece {
  readonly rows: readonly Row[];
  readonly reached: ByteString;
}

/**
 * Merge-joins two streams of keys, both in ascending order of destination key. Holds one page of
 * each in memory.
 */
export async function* join(
  source: AsyncIterable<KeyPage>,
  destination: AsyncIterable<KeyPage>,
): AsyncGenerator<Piece> {
  const left = new PageCursor(source);
  const right = new PageCursor(destination);
  for (;;) {
    await Promise.all([left.fill(), right.fill()]);
    const rows: Row[] = [];
    const reached = mergePages(left, right, (key, source, destination) => {
      rows.push({ key, source, destination });
    });
    if (reached === undefined) return;
    yield { rows, reached };
  }
}
