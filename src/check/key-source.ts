import { type ByteString, EMPTY_BYTES } from '../base/model/bytes.ts';
import type { KeyFilter } from '../base/model/key-filter.ts';
import type { EtcdClient } from '../etcd/client/etcd-client.ts';
import { leaseTimes } from '../etcd/client/leases.ts';
import { countKeys } from '../etcd/client/prefix.ts';
import type { Pace } from '../etcd/paging/pace.ts';
import type { KeyPage } from '../etcd/paging/page-cursor.ts';
import { pagesAt } from './pages.ts';
import type { RetryBudget } from './retry-budget.ts';
import type { AlignedPair } from './types.ts';

/**
 * The data that a check compares the destination with: the running source, or a snapshot of it.
 * Keys are named as at the destination, after any prefix mapping. `pair` gives the source revision
 * at which to read.
 */
export interface KeySource {
  /** Yields the keys after `after`, in ascending order. With `keysOnly`, values may be empty. */
  pages(after: ByteString, pair: AlignedPair, keysOnly: boolean): AsyncIterable<KeyPage>;
  value(key: ByteString, pair: AlignedPair): Promise<Uint8Array>;
  isLive(lease: bigint): Promise<boolean>;
  /** Returns true when the key's state at the pair's source revision is known. */
  isKnown(key: ByteString, pair: AlignedPair): boolean;
}

interface LiveSourceOptions {
  readonly client: Pick<EtcdClient, 'range' | 'status' | 'memberList' | 'leaseTimeToLive'>;
  readonly filter: KeyFilter;
  /** Source prefixes to scan, in ascending order. */
  readonly prefixes: readonly ByteString[];
  readonly pace: Pace;
  readonly retryBudget: RetryBudget;
}

/** The running source cluster, read at the pair's source revision. */
export class LiveSource implements KeySource {
  readonly #options: LiveSourceOptions;
  readonly #liveLeases = new Map<bigint, boolean>();

  constructor(options: LiveSourceOptions) {
    this.#options = options;
  }

  pages(after: ByteString, pair: AlignedPair, keysOnly: boolean): AsyncIterable<KeyPage> {
    const { filter } = this.#options;
    return pagesAt({
      ...this.#options,
      after: after === '' ? after : filter.unmap(after),
      revision: pair.sourceRevision,
      keysOnly,
      map: key => filter.map(key),
    });
  }

  async value(key: ByteString, pair: AlignedPair): Promise<Uint8Array> {
    const { client, filter, pace, retryBudget } = this.#options;
    return await valueAt(client, filter.unmap(key), pair.sourceRevision, pace, retryBudget);
  }

  /**
   * Counts the keys under the prefixes, including any that the filter excludes. Call it only once:
   * it is expensive for the member.
   */
  async count(pair: AlignedPair): Promise<number> {
    const { client, prefixes } = this.#options;
    let total = 0;
    for (const prefix of prefixes) total += await countKeys(client, prefix, pair.sourceRevision);
    return total;
  }

  async isLive(lease: bigint): Promise<boolean> {
    const { client, retryBudget } = this.#options;
    const known = this.#liveLeases.get(lease);
    if (known !== undefined) return known;
    const { left } = await retryBudget.run('look up a lease', () => leaseTimes(client, lease));
    const isLive = left > 0;
    this.#liveLeases.set(lease, isLive);
    return isLive;
  }

  isKnown(): boolean {
    return true;
  }
}

/** Reads a key's value at a revision. Returns an empty value if the key does not exist. */
export async function valueAt(
  client: Pick<EtcdClient, 'range'>,
  key: ByteString,
  revision: number,
  pace: Pace,
  retryBudget: RetryBudget,
): Promise<Uint8Array> {
  const request = { key: Buffer.from(key, 'latin1'), revision };
  const startedMs = performance.now();
  const response = await retryBudget.run('read a value', () => client.range(request));
  await pace.take(1, performance.now() - startedMs);
  return response.kvs?.[0]?.value ?? EMPTY_BYTES;
}
