import type { Entry } from '../../etcd/wire/types.ts';
import type { EntryRun } from './entry-run.ts';

/**
 * Caches the log's newest entries, up to a size limit, as runs: encoded groups of consecutive
 * entries from one term. Entries that are not on disk yet are never evicted.
 */
export class EntryCache {
  readonly #maxBytes: number;
  /** The slots of evicted runs are emptied at once, and removed in bulk. */
  #runs: (EntryRun | undefined)[] = [];
  /** Array offset of the oldest run that was not evicted. */
  #firstOffset = 0;
  #bytes = 0;

  constructor(maxBytes: number) {
    this.#maxBytes = maxBytes;
  }

  get firstIndex(): number | undefined {
    return this.#runs[this.#firstOffset]?.first;
  }

  push(run: EntryRun): void {
    this.#runs.push(run);
    this.#bytes += cost(run);
  }

  /** Drops `index` and all later entries. */
  truncateFrom(index: number): void {
    while (this.#runs.length > this.#firstOffset) {
      const last = this.#runs.at(-1) as EntryRun;
      if (last.last < index) return;
      this.#runs.pop();
      this.#bytes -= cost(last);
      if (last.first < index) this.push(last.before(index));
    }
  }

  /** Evicts the oldest runs while the cache is over its limit, but none above `writtenIndex`. */
  evict(writtenIndex: number): void {
    while (this.#bytes > this.#maxBytes) {
      const first = this.#runs[this.#firstOffset];
      if (first === undefined || first.last > writtenIndex) break;
      this.#bytes -= cost(first);
      this.#runs[this.#firstOffset] = undefined;
      this.#firstOffset += 1;
    }
    if (this.#firstOffset * 2 > this.#runs.length) {
      this.#runs = this.#runs.slice(this.#firstOffset);
      this.#firstOffset = 0;
    }
  }

  /** Returns entries from..to, or undefined if `from` is not cached and must be read from disk. */
  read(from: number, to: number, maxBytes: number): Entry[] | undefined {
    const first = this.firstIndex;
    if (first === undefined || from < first) return undefined;
    const entries: Entry[] = [];
    let bytes = 0;
    for (let at = this.#offsetOf(from); at < this.#runs.length && bytes < maxBytes; at += 1) {
      const run = this.#runs[at] as EntryRun;
      if (run.first > to) break;
      bytes += run.read(from, to, maxBytes - bytes, entries);
    }
    return entries.length === 0 ? undefined : entries;
  }

  clear(): void {
    this.#runs = [];
    this.#firstOffset = 0;
    this.#bytes = 0;
  }

  /** Returns the array offset of the first run that contains `index` or starts after it. */
  #offsetOf(index: number): number {
    let low = this.#firstOffset;
    let high = this.#runs.length;
    while (low < high) {
      const middle = (low + high) >>> 1;
      if ((this.#runs[middle] as EntryRun).last < index) low = middle + 1;
      else high = middle;
    }
    return low;
  }
}

/** The approximate memory use of a run, including its object. */
function cost(run: EntryRun): number {
  return run.bytes + 96;
}
