import { SyncerError } from '../../base/errors/errors.ts';
import type { ByteString } from '../../base/model/bytes.ts';

/** The parts of a key that are replicated: its value and its lease (0n for none). */
export interface KeyContent {
  readonly value: Uint8Array;
  readonly lease: bigint;
  /** The mod_revision, if the key was read from a cluster. A mirror does not preserve these three. */
  readonly revision?: number;
  readonly createRevision?: number;
  readonly version?: number;
  /** Set in place of `value` if the result of comparing that is already known. */
  readonly hasWantedValue?: boolean;
}

/** Destination keys in ascending order, with their contents. */
export type KeyPage = readonly (readonly [ByteString, KeyContent])[];

/** Iterates over paged keys, holding one page in memory. */
export class PageCursor {
  readonly #pages: AsyncIterator<KeyPage>;
  #page: KeyPage = [];
  #at = 0;
  #ended = false;
  #last = '' as ByteString;

  constructor(pages: AsyncIterable<KeyPage>) {
    this.#pages = pages[Symbol.asyncIterator]();
  }

  /** The key at the cursor; undefined after the last page, or when `fill` is needed. */
  get current(): KeyPage[number] | undefined {
    return this.#page[this.#at];
  }

  /** False if the current page is exhausted and another may follow. */
  get isFilled(): boolean {
    return this.#ended || this.#at < this.#page.length;
  }

  advance(): void {
    this.#at += 1;
  }

  /**
   * Loads the next page if needed. Throws INTERNAL if the keys are out of order, since missing and
   * extra keys could not be identified then.
   */
  async fill(): Promise<void> {
    while (!this.isFilled) {
      const { done, value } = await this.#pages.next();
      if (done === true) this.#ended = true;
      else {
        this.#requireOrder(value);
        this.#page = value;
        this.#at = 0;
      }
    }
  }

  #requireOrder(page: KeyPage): void {
    for (const [key] of page) {
      if (key <= this.#last)
        throw new SyncerError('INTERNAL', 'the keys to compare are not in ascending order');
      this.#last = key;
    }
  }
}

/**
 * Merge-joins two cursors: calls `visit` for each key in ascending order, with undefined for a side
 * that lacks it. Stops when either cursor needs `fill`, because that side's next keys are not known
 * yet. Returns the last key visited. If both cursors were filled, undefined means that both have
 * ended.
 */
export function mergePages(
  left: PageCursor,
  right: PageCursor,
  visit: (key: ByteString, left: KeyContent | undefined, right: KeyContent | undefined) => void,
): ByteString | undefined {
  let reached: ByteString | undefined;
  while (left.isFilled && right.isFilled) {
    const a = left.current;
    const b = right.current;
    const lower = a === undefined || (b !== undefined && b[0] < a[0]) ? b : a;
    if (lower === undefined) break;
    reached = lower[0];
    const inLeft = a?.[0] === reached ? a[1] : undefined;
    const inRight = b?.[0] === reached ? b[1] : undefined;
    visit(reached, inLeft, inRight);
    if (inLeft !== undefined) left.advance();
    if (inRight !== undefined) right.advance();
  }
  return reached;
}
