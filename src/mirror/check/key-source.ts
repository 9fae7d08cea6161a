import { type ByteString, EMPTY_BYTES } from '../../base/model/bytes.ts';
import type { KeyFilter } from '../../base/model/key-filter.ts';
import type { EtcdClient } from '../../etcd/client/etcd-client.ts';
import { leaseTimes } from '../../etcd/client/leases.ts';
import { countKeys } from '../../etcd/client/prefix.ts';
import type { KeyPage } from '../writer/planner/page-cursor.ts';
import type { Pace } from './pace.ts';
import { pagesAt } from './pages.ts';
import type { Patience } from './retry-budget.ts';
import type { AlignedPair } from './types.ts';

/** The side that the destination is compared with. Keys have their names at the destination. */
export interface KeySource {
  /** Keys behind `after`, ascending; values may be empty when they are not wanted. */
  pages(after: ByteString, pair: AlignedPair, keysOnly: boolean): AsyncIterable<KeyPage>;
  value(key: ByteString, pair: AlignedPair): Promise<Uint8Array>;
  isLive(lease: bigint): Promise<boolean>;
  /** Returns true when the key's state at the pair's source revision is known. */
  isKnown(key: ByteString, pair: AlignedPair): boolean;
}

interface LiveSourceOptions {
  readonly client: Pick<EtcdClient, 'range' | 'status' | 'memberList' | 'leaseTimeToLive'>;
  readonly filter: KeyFilter;
  /** Source prefixes to look under, ascending. */
  readonly prefixes: readonly ByteString[];
  readonly pace: Pace;
  readonly patience: Patience;
}

/** The source cluster, read at the pair's revision. Errors of all methods: those of the client. */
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
    const { client, filter, pace, patience } = this.#options;
    return await valueAt(client, filter.unmap(key), pair.sourceRevision, pace, patience);
  }

  /** Counts the keys under the prefixes, including any that the filter leaves out. Call it once: it loads the member. */
  async count(pair: AlignedPair): Promise<number> {
    const { client, prefixes } = this.#options;
    let total = 0;
    for (const prefix of prefixes) total += await countKeys(client, prefix, pair.sourceRevision);
    return total;
  }

  async isLive(lease: bigint): Promise<boolean> {
    const { client, patience } = this.#options;
    const known = this.#liveLeases.get(lease);
    if (known !== undefined) return known;
    const { left } = await patience.with('look for a lease', () => leaseTimes(client, lease));
    const isLive = left > 0;
    this.#liveLeases.set(lease, isLive);
    return isLive;
  }

  isKnown(): boolean {
    return true;
  }
}

/** The value of a key at a revision; empty where there is no key. Errors: those of the client. */
export async function valueAt(
  client: Pick<EtcdClient, 'range'>,
  key: ByteString,
  revision: number,
  pace: Pace,
  patience: Patience,
): Promise<Uint8Array> {
  const request = { key: Buffer.from(key, 'latin1'), revision };
  const startedMs = performance.now();
  const answer = await patience.with('read a value', () => client.range(request));
  await pace.take(1, performance.now() - startedMs);
  return answer.kvs?.[0]?.value ?? EMPTY_BYTES;
}
