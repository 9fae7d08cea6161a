import { type ByteString, prefixEnd } from '../../base/model/bytes.ts';

/**
 * A window narrows above MAX_KEYS keys. It widens below MIN_KEYS, which are hardly worth a request.
 */
const MAX_KEYS = 8_000;
const MIN_KEYS = 1_000;
const WIDEN_FACTOR = 16;
const LAST_BYTE = 0xff;

/**
 * Chooses the "window" for each page of a paged read: a key range that holds a few thousand keys.
 * etcd counts all keys in a range regardless of the limit, and locks its index meanwhile, so pages
 * that all extend to the last key take quadratic time.
 *
 * A window's end is its first key, cut to `depth` bytes, with the last byte raised by `width`: from
 * `/pods/abc`, depth 7 and width 2 give `/pods/c`. Both adapt to the key counts in the responses.
 */
export class PageWindow {
  readonly #prefix: ByteString;
  #depth: number;
  #width = 1;
  /** True if the last window covered all remaining keys at its depth. */
  #coversRest = true;

  /** @param prefix the common prefix of all keys to be read */
  constructor(prefix: ByteString) {
    this.#prefix = prefix;
    this.#depth = prefix.length;
  }

  /**
   * Returns the exclusive end of the window that begins at `start`, or undefined if it is
   * unbounded.
   */
  endOf(start: string): string | undefined {
    this.#depth = Math.min(this.#depth, start.length);
    const byteIndex = Math.max(this.#prefix.length, this.#depth - 1);
    const code = start.charCodeAt(byteIndex) + this.#width;
    this.#coversRest = this.#depth <= this.#prefix.length || code > LAST_BYTE;
    const head = start.slice(0, byteIndex) as ByteString;
    return this.#coversRest ? prefixEnd(head) : head + String.fromCharCode(code);
  }

  /**
   * Adapts the window to a response. `count` is the number of keys in the window; `first` and
   * `last` are the page's first and last keys, if any.
   */
  adapt(count: number, first = '', last = ''): void {
    if (count > MAX_KEYS) {
      this.#depth = Math.max(this.#depth + 1, commonPrefixLength(first, last));
      this.#width = 1;
    } else if (count < MIN_KEYS && this.#coversRest) {
      this.#depth = Math.max(this.#prefix.length, this.#depth - 1);
      this.#width = 1;
    } else if (count < MIN_KEYS) this.#width *= WIDEN_FACTOR;
  }
}

function commonPrefixLength(a: string, b: string): number {
  let length = 0;
  while (length < a.length && a[length] === b[length]) length += 1;
  return length;
}
