import { type ByteString, EMPTY_BYTES, prefixEnd, toByteString } from '../../base/model/bytes.ts';
import type { KeyFilter } from '../../base/model/key-filter.ts';
import { FROM_KEY, successor } from '../../base/model/ranges.ts';
import type { EtcdClient } from '../client/etcd-client.ts';
import { toBigInt, toNumber } from '../client/int64.ts';
import type { etcdserverpb as pb } from '../wire/generated/rpc.js';
import type { KeyPage } from './page-cursor.ts';
import { Pager } from './pager.ts';

const MAX_PAGE_KEYS = 2_000;

/** A request for at most `limit` keys from `key` up to `range_end`. */
export interface PageRequest {
  readonly key: Buffer;
  readonly range_end: Buffer;
  readonly limit: number;
  readonly keys_only: boolean;
}

interface KeyPagesOptions {
  /** Sorted, and none contained in another. '' selects all keys. */
  readonly prefixes: readonly ByteString[];
  /** Reading starts after this key; '' starts at the beginning. */
  readonly after: ByteString;
  /** Omits the values and, from etcd 3.7 on, the leases. */
  readonly keysOnly: boolean;
  readonly pageBytes?: number | undefined;
  /** Requests one page, without retries. It may request fewer keys than `limit`. */
  readonly range: (request: PageRequest) => Promise<pb.RangeResponse>;
  /** Retries an attempt while the server is unavailable. */
  readonly retry: (attempt: () => Promise<pb.RangeResponse>) => Promise<pb.RangeResponse>;
  /** Returns the name under which a key appears in its page, or undefined to skip the key. */
  readonly nameOf: (key: ByteString, found: pb.IKeyValue) => ByteString | undefined;
}

/** Yields a cluster's keys in ascending order, in pages of bounded size. */
export async function* keyPages(options: KeyPagesOptions): AsyncGenerator<KeyPage> {
  for (const prefix of options.prefixes) yield* pagesUnder(prefix, options);
}

async function* pagesUnder(prefix: ByteString, options: KeyPagesOptions): AsyncGenerator<KeyPage> {
  const { after, keysOnly, range, retry, nameOf, pageBytes } = options;
  const end = prefixEnd(prefix);
  let start = prefix === '' ? FROM_KEY : prefix;
  if (after >= start) start = successor(after);
  if (end !== undefined && start >= end) return;
  const pager = new Pager({ start, end }, { prefix, maxKeys: MAX_PAGE_KEYS, pageBytes });
  while (pager.next !== undefined) {
    const keys = {
      key: Buffer.from(pager.next.start, 'latin1'),
      range_end: Buffer.from(pager.next.end ?? FROM_KEY, 'latin1'),
      keys_only: keysOnly,
    };
    const { kvs, more, count } = await retry(() => {
      pager.beginAttempt();
      return range({ ...keys, limit: pager.limit });
    });
    const page: KeyPage[number][] = [];
    let bytes = 0;
    let [first, last]: ByteString[] = [];
    for (const kv of kvs ?? []) {
      const key = toByteString(kv.key ?? EMPTY_BYTES);
      const value = kv.value ?? EMPTY_BYTES;
      first ??= key;
      last = key;
      bytes += key.length + value.length;
      const name = nameOf(key, kv);
      if (name === undefined) continue;
      const content = {
        value,
        lease: toBigInt(kv.lease),
        revision: toNumber(kv.mod_revision),
        createRevision: toNumber(kv.create_revision),
        version: toNumber(kv.version),
      };
      page.push([name, content]);
    }
    if (page.length > 0) yield page;
    pager.advance({
      count: toNumber(count),
      hasMore: more === true,
      keys: kvs?.length ?? 0,
      bytes,
      first,
      last,
    });
  }
}

interface TargetPagesOptions {
  readonly client: Pick<EtcdClient, 'range'>;
  readonly filter: KeyFilter;
  /** Reading starts after this key; '' starts at the beginning. */
  readonly after: ByteString;
  readonly keysOnly: boolean;
  /** Retries a request while the destination is unavailable. */
  readonly retry: <T>(what: string, attempt: () => Promise<T>) => Promise<T>;
}

/**
 * Yields the destination's keys in the replicated ranges, in ascending order and in pages of
 * bounded size.
 */
export function targetPages(options: TargetPagesOptions): AsyncGenerator<KeyPage> {
  const { client, filter, after, keysOnly, retry } = options;
  return keyPages({
    prefixes: filter.destinationPrefixes,
    after,
    keysOnly,
    range: request => client.range(request),
    retry: attempt => retry('read keys', attempt),
    nameOf: key => (filter.isTarget(key) ? key : undefined),
  });
}
