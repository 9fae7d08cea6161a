import { type ByteString, sliceToByteString } from '../../base/model/bytes.ts';
import { type KeyRange, successor } from '../../base/model/ranges.ts';
import { isResponseTooLarge } from '../../etcd/client/grpc-errors.ts';
import { KeyValueFields } from '../../etcd/wire/backend.ts';
import { Reader } from '../../etcd/wire/cursor.ts';
import { PageWindow } from '../../mirror/writer/page-window.ts';
import type { RangePage } from './messages.ts';
import type { RangeReader } from './range-reader.ts';

/** etcd limits a page by count only, and builds it in memory: this bounds what large values after small ones cost it. */
const MOST_KEYS = 1_000;
const FIRST_KEYS = 64;
/** Target size of a page. Pages are asked for by count, which is derived from the size of the last page. */
const PAGE_BYTES = 1024 * 1024;
/** A page of several keys that exceeds this is cancelled at its first bytes, and requested again with fewer keys. */
const MAX_PAGE_BYTES = 8 * PAGE_BYTES;
const SHRINK_FACTOR = 16;
const NO_KEY = '' as ByteString;

export interface KeyWalkOptions {
  readonly reader: RangeReader;
  /** Called for each page; true = values are not wanted. */
  readonly keysOnly: () => boolean;
  /** Replaces PAGE_BYTES. */
  readonly pageBytes?: number | undefined;
  /** Repeats an attempt while the source is away. */
  readonly retry: <T>(what: string, attempt: () => Promise<T>) => Promise<T>;
}

export interface WalkedPage extends RangePage {
  readonly isKeysOnly: boolean;
}

/**
 * Yields all keys of a range, ascending, in pages of bounded size: each is asked for while the caller is busy with the
 * one before. Errors: those of `retry`.
 */
export async function* keyWalk(
  range: KeyRange,
  options: KeyWalkOptions,
): AsyncGenerator<WalkedPage> {
  const walk = new Walk(range, options);
  let next = walk.page();
  while (next !== undefined) {
    const page = await next;
    next = walk.page();
    // The next round awaits this page and sees its failure; until then that must not count as unhandled.
    next?.catch(() => undefined);
    if (page.rows.length > 0) yield page;
  }
}

class Walk {
  readonly #range: KeyRange;
  readonly #options: KeyWalkOptions;
  readonly #window = new PageWindow(NO_KEY);
  #start: ByteString | undefined;
  #limit = FIRST_KEYS;

  constructor(range: KeyRange, options: KeyWalkOptions) {
    this.#range = range;
    this.#options = options;
    this.#start = range.start;
  }

  /** Asks for the next page; undefined = there is none. Call it only after the previous page has come. */
  page(): Promise<WalkedPage> | undefined {
    return this.#start === undefined ? undefined : this.#read(this.#start);
  }

  async #read(start: ByteString): Promise<WalkedPage> {
    const { reader, keysOnly, retry, pageBytes = PAGE_BYTES } = this.#options;
    const end = this.#windowEnd(start);
    let asked = this.#limit;
    let attempts = 0;
    const isKeysOnly = keysOnly();
    const read = async (): Promise<RangePage> => {
      try {
        const maxBytes = asked > 1 ? MAX_PAGE_BYTES : undefined;
        return await reader.read({ start, end }, asked, isKeysOnly, maxBytes);
      } catch (error) {
        if (asked === 1 || !isResponseTooLarge(error)) throw error;
        asked = Math.ceil(asked / SHRINK_FACTOR);
        return await read();
      }
    };
    const page = await retry('read keys', () => {
      attempts += 1;
      // The source may have needed longer than our timeout to build the page.
      if (attempts > 1) asked = Math.ceil(asked / 2);
      return read();
    });
    const { rows, isMore, count } = page;
    const last = rows.at(-1);
    const lastKey = last === undefined ? NO_KEY : keyOf(last);
    this.#window.seen(count, rows[0] === undefined ? NO_KEY : keyOf(rows[0]), lastKey);
    if (isMore && last !== undefined) this.#start = successor(lastKey);
    else this.#start = end === this.#range.end ? undefined : end;
    const bytes = rows.reduce((sum, { length }) => sum + length, 0);
    const perKey = Math.max(1, bytes / Math.max(1, rows.length));
    this.#limit = Math.min(MOST_KEYS, 2 * asked, Math.max(1, Math.floor(pageBytes / perKey)));
    return { ...page, isKeysOnly };
  }

  #windowEnd(start: ByteString): ByteString | undefined {
    const { end } = this.#range;
    const windowEnd = this.#window.endOf(start) as ByteString | undefined;
    if (windowEnd === undefined || (end !== undefined && windowEnd >= end)) return end;
    return windowEnd;
  }
}

/** Used again for each row. */
const fields = new KeyValueFields();

/** The fields of a row, valid until the next call. Errors: WireError. */
export function fieldsOf(row: Uint8Array): KeyValueFields {
  fields.read(new Reader(row));
  return fields;
}

export function keyOf(row: Uint8Array): ByteString {
  const { keyStart, keyEnd } = fieldsOf(row);
  return sliceToByteString(row, keyStart, keyEnd);
}
