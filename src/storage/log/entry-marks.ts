import type { Segment } from './segment.ts';

/** Entries between two marks; a read scans at most about this many entries that nobody asked for. */
const MARK_EVERY = 256;

/** Entries from `index` up to the next mark lie one behind the other from `offset` on. */
export interface Mark {
  readonly index: number;
  readonly segment: Segment;
  readonly offset: number;
}

/** Where the entries of the log lie on disk. */
export class EntryMarks {
  #list: Mark[] = [];
  #sinceLast = MARK_EVERY;

  /**
   * Ascending by index. A read under way may keep this list: `dropSegments` and `clear` replace it instead of changing
   * it.
   */
  get list(): readonly Mark[] {
    return this.#list;
  }

  /** Takes `count` entries from `first` on, which lie one behind the other at `offset`. */
  add(first: number, count: number, segment: Segment, offset: number): void {
    if (this.#sinceLast >= MARK_EVERY) {
      this.#list.push({ index: first, segment, offset });
      this.#sinceLast = 0;
    }
    this.#sinceLast += count;
  }

  /** The next entry gets a mark of its own, as it must when it does not lie right behind the last one. */
  breakRun(): void {
    this.#sinceLast = MARK_EVERY;
  }

  /** Drops `index` and everything behind it; in the file, what follows lies behind what was dropped. */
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
