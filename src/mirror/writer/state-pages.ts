import { type ByteString, prefixEnd } from '../../base/model/bytes.ts';
import type { StateReader } from '../../base/model/changes.ts';
import type { KeyFilter } from '../../base/model/key-filter.ts';
import type { KeyContent, KeyPage } from '../../etcd/paging/page-cursor.ts';

const PAGE_KEYS = 2_000;
const PAGE_BYTES = 1024 * 1024;

/**
 * Yields the keys that the destination should hold, from `state`. They are filtered and renamed,
 * and come in ascending order and in pages of bounded size. A key whose lease no longer exists is
 * reported without a lease.
 *
 * @param after a destination key after which to start; '' starts at the beginning
 * @param prefixes source prefixes, sorted
 */
export async function* statePages(
  state: StateReader,
  filter: KeyFilter,
  after: ByteString,
  prefixes = filter.sourcePrefixes,
): AsyncGenerator<KeyPage> {
  const first = after === '' ? after : (`${filter.unmap(after)}\0` as ByteString);
  const liveLease = liveLeases(state);
  for (const prefix of prefixes) {
    let start: ByteString | undefined = first > prefix ? first : prefix;
    while (start !== undefined) {
      const { page, next } = readPage(state, filter, start, prefixEnd(prefix), liveLease);
      if (page.length > 0) yield page;
      start = next;
    }
  }
}

/** Reads a page synchronously, because a store cursor must not stay open during writes. */
function readPage(
  state: StateReader,
  filter: KeyFilter,
  start: ByteString,
  end: ByteString | undefined,
  liveLease: (id: bigint) => bigint,
): { page: KeyPage; next: ByteString | undefined } {
  const page: (readonly [ByteString, KeyContent])[] = [];
  let bytes = 0;
  let scanned = 0;
  if (end !== undefined && start >= end) return { page, next: undefined };
  for (const [key, { value, lease }] of state.scanKeys(start, end)) {
    scanned += 1;
    const mapped = filter.map(key);
    if (mapped !== undefined) {
      page.push([mapped, { value, lease: liveLease(lease) }]);
      bytes += mapped.length + value.length;
    }
    if (scanned >= PAGE_KEYS || bytes >= PAGE_BYTES)
      return { page, next: `${key}\0` as ByteString };
  }
  return { page, next: undefined };
}

/**
 * Returns a caching function that maps a lease ID to itself, or to 0n if the state does not have
 * the lease.
 */
export function liveLeases(state: StateReader): (id: bigint) => bigint {
  const known = new Map<bigint, bigint>();
  return id => {
    if (id === 0n) return id;
    let live = known.get(id);
    if (live === undefined) {
      live = state.getLease(id) === undefined ? 0n : id;
      known.set(id, live);
    }
    return live;
  };
}
