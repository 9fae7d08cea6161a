import type { ByteString } from '../../base/model/bytes.ts';
import { type KeyRange, successor } from '../../base/model/ranges.ts';
import { PageWindow } from './page-window.ts';

const FIRST_PAGE_KEYS = 64;
/** Default target size of a page. */
export const PAGE_BYTES = 1024 * 1024;

interface PagerOptions {
  /** The common prefix of all keys in the range; '' if none is known. */
  readonly prefix: ByteString;
  readonly maxKeys: number;
  /** Target size of a page; defaults to PAGE_BYTES. */
  readonly pageBytes: number | undefined;
}

/** The parts of a range response that the pager needs. */
interface PageSummary {
  /** Number of keys in the requested range, regardless of the limit. */
  readonly count: number;
  /** True when the limit cut the page short. */
  readonly hasMore: boolean;
  /** The number of keys in the page, and their size. */
  readonly keys: number;
  readonly bytes: number;
  /** undefined if the page is empty. */
  readonly first: ByteString | undefined;
  readonly last: ByteString | undefined;
}

/**
 * Chooses the range and the limit of each request in a paged read of a key range. etcd limits a page by count only, so the
 * limit is derived from the size of the previous page. The caller sends the requests.
 */
export class Pager {
  readonly #end: ByteString | undefined;
  readonly #options: PagerOptions;
  readonly #window: PageWindow;
  #next: KeyRange | undefined;
  #limit = FIRST_PAGE_KEYS;
  #attempts = 0;

  constructor({ start, end }: KeyRange, options: PagerOptions) {
    this.#end = end;
    this.#options = options;
    this.#window = new PageWindow(options.prefix);
    this.#next = this.#windowFrom(start);
  }

  /** The range of the next page; undefined once all keys have been read. */
  get next(): KeyRange | undefined {
    return this.#next;
  }

  /** The maximum number of keys to request for the next page. */
  get limit(): number {
    return this.#limit;
  }

  /**
   * Call before each attempt at a page. A retry halves the limit: large values may follow small ones, so the response may
   * have been too large for the client or for its timeout.
   */
  beginAttempt(): void {
    this.#attempts += 1;
    if (this.#attempts > 1) this.shrink(2);
  }

  shrink(factor: number): void {
    this.#limit = Math.ceil(this.#limit / factor);
  }

  /** Moves past the page that was received for `next`. */
  advance({ count, hasMore, keys, bytes, first, last }: PageSummary): void {
    const { maxKeys, pageBytes = PAGE_BYTES } = this.#options;
    const windowEnd = this.#next?.end;
    this.#window.adapt(count, first, last);
    if (hasMore && last !== undefined) this.#next = this.#windowFrom(successor(last));
    else if (windowEnd === undefined || windowEnd === this.#end) this.#next = undefined;
    else this.#next = this.#windowFrom(windowEnd);
    const bytesPerKey = Math.max(1, bytes / Math.max(1, keys));
    const fitting = Math.max(1, Math.floor(pageBytes / bytesPerKey));
    this.#limit = Math.min(maxKeys, 2 * this.#limit, fitting);
    this.#attempts = 0;
  }

  #windowFrom(start: ByteString): KeyRange {
    const end = this.#window.endOf(start) as ByteString | undefined;
    const isInRange = end !== undefined && (this.#end === undefined || end < this.#end);
    return { start, end: isInRange ? end : this.#end };
  }
}
