import type { ByteString } from '../../../base/model/bytes.ts';
import type { KeyRange } from '../../../base/model/ranges.ts';
import { isResponseTooLarge } from '../../../etcd/client/grpc-errors.ts';
import { PAGE_BYTES, Pager } from '../../../etcd/paging/pager.ts';
import { keyOf, type RangePage } from '../../../watch/messages.ts';
import type { RangeReader } from './range-reader.ts';

/**
 * etcd limits a page only by key count and builds it in memory. This bounds its cost when large
 * values follow small ones.
 */
const MAX_PAGE_KEYS = 1_000;
/**
 * A multi-key page above this size is cancelled as it starts to arrive, and requested again with
 * fewer keys.
 */
const MAX_PAGE_BYTES = 8 * PAGE_BYTES;
/** The key limit is divided by this after a page was too large. */
const SHRINK_FACTOR = 16;
const NO_KEY = '' as ByteString;

export interface KeyWalkOptions {
  readonly reader: RangeReader;
  /** Called for each page; true = omit the values. */
  readonly keysOnly: () => boolean;
  /** Overrides PAGE_BYTES. */
  readonly pageBytes?: number | undefined;
  /** Retries an attempt while the source is unavailable. */
  readonly retry: <T>(what: string, attempt: () => Promise<T>) => Promise<T>;
}

export interface WalkedPage extends RangePage {
  readonly isKeysOnly: boolean;
}

/** Yields all keys of a range in ascending order, in pages of bounded size. Prefetches one page. */
export async function* walkKeys(
  range: KeyRange,
  options: KeyWalkOptions,
): AsyncGenerator<WalkedPage> {
  const { pageBytes } = options;
  const pager = new Pager(range, { prefix: NO_KEY, maxKeys: MAX_PAGE_KEYS, pageBytes });
  const readNext = () => pager.next && readPage(pager, pager.next, options);
  let next = readNext();
  while (next !== undefined) {
    const page = await next;
    next = readNext();
    // The next iteration awaits this page and sees its failure. Until then, it must not be an
    // unhandled rejection.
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
  const { rows, hasMore, count } = page;
  const [first, last] = [rows[0], rows.at(-1)].map(row => row && keyOf(row));
  const bytes = rows.reduce((sum, { length }) => sum + length, 0);
  pager.advance({ count, hasMore, keys: rows.length, bytes, first, last });
  return { ...page, isKeysOnly };
}
