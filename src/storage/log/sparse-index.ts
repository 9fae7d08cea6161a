import type { Segment } from './segment.ts';

/**
 * Entries and bytes between two points. These roughly bound the unwanted entries that a read must
 * scan.
 */
const MARK_EVERY = 256;
const MARK_BYTES = 64 * 1024;

/** The entries from `index` up to the next point are stored consecutively, starting at `offset`. */
export interface IndexPoint {
  readonly index: number;
  readonly segment: Segment;
  readonly offset: number;
  /** True if its entries directly follow those of the previous point, in the same segment. */
  readonly isContiguous: boolean;
}

/**
 * Returns the position of the point at which a read that starts at `points[at]` ends: the first one
 * after entry `to` or `maxBytes`, or after a gap in the file. It may be `points.length`.
 */
export function endOfRead(
  points: readonly IndexPoint[],
  at: number,
  to: number,
  maxBytes: number,
): number {
  const limit = (points[at]?.offset ?? 0) + maxBytes;
  let end = at + 1;
  for (let point = points[end]; point?.isContiguous === true; point = points[++end]) {
    if (point.index > to || point.offset >= limit) break;
  }
  return end;
}

/**
 * A sparse index for the log's segment files. Each point gives the file and offset of one entry,
 * and a read scans forward from the nearest one.
 */
export class SparseIndex {
  #list: IndexPoint[] = [];
  #entriesSinceMark = 0;
  #isContiguous = false;

  /**
   * Sorted by index. An in-flight read may keep this list, because `dropSegments` and `clear`
   * replace it instead of modifying it.
   */
  get list(): readonly IndexPoint[] {
    return this.#list;
  }

  /** Registers `count` entries starting at `first`, stored consecutively at `offset`. */
  add(first: number, count: number, segment: Segment, offset: number): void {
    const last = this.#list.at(-1);
    const isContiguous = this.#isContiguous && last?.segment === segment;
    if (
      !isContiguous ||
      this.#entriesSinceMark >= MARK_EVERY ||
      offset - last.offset >= MARK_BYTES
    ) {
      this.#list.push({ index: first, segment, offset, isContiguous });
      this.#entriesSinceMark = 0;
      this.#isContiguous = true;
    }
    this.#entriesSinceMark += count;
  }

  /**
   * Forces a point for the next entry. Required when it does not directly follow the previous one on
   * disk.
   */
  breakRun(): void {
    this.#isContiguous = false;
  }

  /**
   * Drops `index` and all later entries. They remain in the file, and their replacements are
   * written after them.
   */
  truncateFrom(index: number): void {
    while ((this.#list.at(-1)?.index ?? -1) >= index) this.#list.pop();
    this.breakRun();
  }

  dropSegments(segments: readonly Segment[]): void {
    this.#list = this.#list.filter(point => !segments.includes(point.segment));
  }

  clear(): void {
    this.#list = [];
    this.breakRun();
  }
}
