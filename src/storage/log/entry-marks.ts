import type { Segment } from './segment.ts';

/**
 * Entries between two marks. This roughly bounds the number of unwanted entries that a read must
 * scan.
 */
const MARK_EVERY = 256;

/** The entries from `index` up to the next mark are stored consecutively, starting at `offset`. */
export interface Mark {
  readonly index: number;
  readonly segment: Segment;
  readonly offset: number;
}

/**
 * A sparse index for the log's segment files. Each "mark" gives the file and offset of one entry,
 * and a read scans forward from the nearest one.
 */
export class EntryMarks {
  #list: Mark[] = [];
  #entriesSinceMark = MARK_EVERY;

  /**
   * Sorted by index. An in-flight read may keep this list, because `dropSegments` and `clear`
   * replace it instead of modifying it.
   */
  get list(): readonly Mark[] {
    return this.#list;
  }

  /** Registers `count` entries starting at `first`, stored consecutively at `offset`. */
  add(first: number, count: number, segment: Segment, offset: number): void {
    if (this.#entriesSinceMark >= MARK_EVERY) {
      this.#list.push({ index: first, segment, offset });
      this.#entriesSinceMark = 0;
    }
    this.#entriesSinceMark += count;
  }

  /**
   * Forces a mark for the next entry. Required when it does not directly follow the previous one on
   * disk.
   */
  breakRun(): void {
    this.#entriesSinceMark = MARK_EVERY;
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
    this.#list = this.#list.filter(mark => !segments.includes(mark.segment));
  }

  clear(): void {
    this.#list = [];
    this.breakRun();
  }
}
