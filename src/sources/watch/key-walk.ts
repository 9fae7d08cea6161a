import { type ByteString, sliceToByteString } from '../../base/model/bytes.ts';
import type { KeyRange } from '../../base/model/ranges.ts';
import { isResponseTooLarge } from '../../etcd/client/grpc-errors.ts';
import { KeyValueFields } from '../../etcd/wire/backend.ts';
import { Reader } from '../../etcd/wire/cursor.ts';
import { PAGE_BYTES, Pager } from '../../mirror/writer/pager.ts';
import type { RangePage } from './messages.ts';
import type { RangeReader } from './range-reader.ts';

/** etcd limits a page by count only, and builds it in memory: this bounds what large values after small ones cost it. */
const MOST_KEYS = 1_000;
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
  const { pageBytes } = options;
  const pager = new Pager(range, { prefix: NO_KEY, maxKeys: MOST_KEYS, pageBytes });
  const readNext = () => pager.next && readPage(pager, pager.next, options);
  let next = readNext();
  while (next !== undefined) {
    const page = await next;
    next = readNext();
    // The next round awaits this page and sees its failure; until then that must not count as unhandled.
    next?.catch(() => undefined);
    if (page.rows.length > 0) yield page;
  }
}

/** Reads one page, and advances the pager past it. */
async function readPage(
  pager: Pager,
  range: KeyRange,
  { reader, keysOnly, retry }: KeyWalkOptions,
): Promise<WalkedPage> {
  const isKeysOnly = keysOnly();
  const read = async (): Promise<RangePage> => {
    const { limit } = pager;
    try {
      return await reader.read(range, limit, isKeysOnly, limit > 1 ? MAX_PAGE_BYTES : undefined);
    } catch (error) {
      if (limit === 1 || !isResponseTooLarge(error)) throw error;
      pager.shrink(SHRINK_FACTOR);
      return await read();
    }
  };
  const page = await retry('read keys', () => {
    pager.beginAttempt();
    return read();
  });
  const { rows, isMore, count } = page;
  const [first, last] = [rows[0], rows.at(-1)].map(row => row && keyOf(row));
  const bytes = rows.reduce((sum, { length }) => sum + length, 0);
  pager.advance({ count, isMore, keys: rows.length, bytes, first, last });
  return { ...page, isKeysOnly };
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
