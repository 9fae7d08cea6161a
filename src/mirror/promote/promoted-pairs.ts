import { type ByteString, EMPTY_BYTES, toByteString } from '../../base/model/bytes.ts';
import { KeyFilter } from '../../base/model/key-filter.ts';
import { tryDecodeCheckpoint } from '../../checkpoint/checkpoint.ts';
import { promotionRecordOf } from '../../checkpoint/stage.ts';
import type { EtcdClient } from '../../etcd/client/etcd-client.ts';
import { unlessEtcdError } from '../../etcd/client/grpc-errors.ts';
import { leaseTimes } from '../../etcd/client/leases.ts';
import { keysUnder } from '../../etcd/client/prefix.ts';

/** Bounds the search for checkpoints, in case they are stored next to application data. */
const MAX_KEYS = 10_000;
/** etcd's clients schedule each keepalive from the TTL in the previous response. */
const CLIENT_KEEPALIVES_PER_TTL = 3;

type Client = Pick<EtcdClient, 'range' | 'leaseTimeToLive'>;

interface PromotedPair {
  readonly filter: KeyFilter;
  /** A lease that was granted when the pair's prefixes opened to clients, and is never renewed. */
  readonly stopwatchLease: bigint | undefined;
}

/**
 * The other pairs of the same source and destination whose prefixes are already open to clients.
 * They no longer renew leases, so the last pair with keys on a lease may restore its TTL.
 */
export class PromotedPairs {
  readonly #client: Client;
  readonly #pairs: readonly PromotedPair[];

  /**
   * Finds the pairs whose --checkpoint-prefix has the same parent as this pair's. A pair that is
   * not found, or may not be read, counts as still replicating.
   */
  static async find(client: Client, own: KeyFilter, ownKey: ByteString): Promise<PromotedPairs> {
    const { checkpointPrefix, sharesKeys: isRegistry } = own;
    const clusterId = ownKey.slice(checkpointPrefix.length);
    const parent = checkpointPrefix.replace(/(?<=\/)[^/]+\/?$/, '') as ByteString;
    const pairs: PromotedPair[] = [];
    for (const key of await listKeys(client, parent)) {
      if (!toByteString(key).endsWith(clusterId)) continue;
      const { kvs } = await client.range({ key });
      const { keys, stopwatchLease } =
        promotionRecordOf(tryDecodeCheckpoint(kvs?.[0]?.value ?? EMPTY_BYTES)) ?? {};
      if (keys === undefined) continue;
      pairs.push({
        filter: new KeyFilter({ ...keys, checkpointPrefix, isRegistry }),
        stopwatchLease,
      });
    }
    return new PromotedPairs(client, pairs);
  }

  constructor(client: Client, pairs: readonly PromotedPair[]) {
    this.#client = client;
    this.#pairs = pairs;
  }

  /** True if this destination key belongs to one of the pairs. */
  covers(key: ByteString): boolean {
    return this.#pairs.some(({ filter }) => filter.isTarget(key));
  }

  /**
   * Returns the seconds that may pass before a lease's owner renews it again. An owner that has
   * already switched has seen the raised TTL, and would be too late for a shorter one. Returns 0 if
   * the lease is known not to have been renewed since any of its keys were opened to clients.
   */
  async keepaliveDelay(id: bigint, keys: readonly ByteString[]): Promise<number> {
    // Read the lease first, so that a slow response can only make the promotion seem earlier.
    const { granted, left } = await leaseTimes(this.#client, id);
    for (const { filter, stopwatchLease } of this.#pairs) {
      if (!keys.some(key => filter.isTarget(key))) continue;
      if (granted - left <= (await this.#secondsOpen(stopwatchLease)))
        return Math.ceil(granted / CLIENT_KEEPALIVES_PER_TTL);
    }
    return 0;
  }

  async #secondsOpen(stopwatchLease: bigint | undefined): Promise<number> {
    if (stopwatchLease === undefined) return Number.POSITIVE_INFINITY;
    const { granted, left } = await leaseTimes(this.#client, stopwatchLease);
    return left > 0 ? granted - left : Number.POSITIVE_INFINITY;
  }
}

async function listKeys(client: Client, prefix: ByteString): Promise<readonly Uint8Array[]> {
  const listing = client.range({ ...keysUnder(prefix), keys_only: true, limit: MAX_KEYS });
  const { kvs } = (await unlessEtcdError('permission denied', listing)) ?? {};
  return (kvs ?? []).map(({ key }) => key ?? EMPTY_BYTES);
}
