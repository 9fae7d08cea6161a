import { type ByteString, prefixEnd } from '../../base/model/bytes.ts';

/**
 * A window narrows above MAX_KEYS keys. It widens below MIN_KEYS, which are hardly worth a request.
 */
const MOST_KEYS = 8_000;
const LEAST_KEYS = 1_000;
const MORE = 16;
const LAST_BYTE = 0xff;

/**
 * Chooses where a page's range ends. etcd counts all keys in a range regardless of the limit, and
 * locks its index meanwhile, so pages that all extend to the last key take quadratic time.
 *
 * A window's end is its first key, cut off at some depth, with the last byte raised by some width.
 * Depth and width adapt to the key counts in the responses.
 */
export class PageWindow {
  readonly #prefix: ByteString;
  #depth: number;
  #width = 1;
  /** True if the last window covered all remaining keys at its depth. */
  #isWhole = true;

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
    const above = Math.max(this.#prefix.length, this.#depth - 1);
    const code = start.charCodeAt(above) + this.#width;
    this.#isWhole = this.#depth <= this.#prefix.length || code > LAST_BYTE;
    const begin = start.slice(0, above) as ByteString;
    return this.#isWhole ? prefixEnd(begin) : begin + String.fromCharCode(code);
  }

  /**
   * Adapts the window to a response. `count` is the number of keys in the window; `first` and
   * `last` are the page's first and last keys, if any.
   */
  seen(count: number, first = '', last = ''): void {
    if (count > MOST_KEYS) {
      this.#depth = Math.max(this.#depth + 1, commonLength(first, last));
      this.#width = 1;
    } else if (count < LEAST_KEYS && this.#isWhole) {
      this.#depth = Math.max(this.#prefix.length, this.#depth - 1);
      this.#width = 1;
    } else if (count < LEAST_KEYS) this.#width *= MORE;
  }
}

function commonLength(a: string, b: string): number {
  let length = 0;
  while (length < a.length && a[length] === b[length]) length += 1;
  return length;
}
