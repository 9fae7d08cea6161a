import type { ByteString } from '../../base/model/bytes.ts';
import type { KeyContent, KeyPage } from './page-cursor.ts';
import { mergePages, PageCursor } from './page-cursor.ts';

/** A key with its state on each side, which is undefined where the key is absent. */
export interface JoinedRow {
  readonly key: ByteString;
  readonly source: KeyContent | undefined;
  readonly destination: KeyContent | undefined;
}

/** The rows after the previous chunk, up to and including the key `reached`. */
export interface JoinedChunk {
  readonly rows: readonly JoinedRow[];
  readonly reached: ByteString;
}

/**
 * Merge-joins two streams of keys, both in ascending order of destination key. Holds one page of
 * each in memory.
 */
export async function* join(
  source: AsyncIterable<KeyPage>,
  destination: AsyncIterable<KeyPage>,
): AsyncGenerator<JoinedChunk> {
  const left = new PageCursor(source);
  const right = new PageCursor(destination);
  for (;;) {
    await Promise.all([left.fill(), right.fill()]);
    const rows: JoinedRow[] = [];
    const reached = mergePages(left, right, (key, source, destination) => {
      rows.push({ key, source, destination });
    });
    if (reached === undefined) return;
    yield { rows, reached };
  }
}
