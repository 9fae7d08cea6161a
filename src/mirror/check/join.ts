import type { ByteString } from '../../base/model/bytes.ts';
import type { HeldKey, KeyPage } from '../writer/planner/page-cursor.ts';
import { mergePages, PageCursor } from '../writer/planner/page-cursor.ts';

/** A key with what each side holds; undefined = it is not there. */
export interface Row {
  readonly key: ByteString;
  readonly source: HeldKey | undefined;
  readonly destination: HeldKey | undefined;
}

/** All keys up to `reached`, that one included, that were not in an earlier piece. */
export interface Piece {
  readonly rows: readonly Row[];
  readonly reached: ByteString;
}

/**
 * Puts two streams of keys side by side; both ascend by the destination's key. Memory holds a page of each.
 * Pure but for the pages it is given.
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
