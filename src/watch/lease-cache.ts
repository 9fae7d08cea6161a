import { inParallel } from '../base/util/in-parallel.ts';
import type { EtcdClient } from '../etcd/client/etcd-client.ts';
import { leaseTimes } from '../etcd/client/leases.ts';
import type { LeaseTtl } from './entry-codec.ts';

const LOOKUPS_IN_FLIGHT = 64;

export interface LeaseCacheOptions {
  readonly client: Pick<EtcdClient, 'leaseTimeToLive'>;
  /** Retries an attempt while the source is unavailable. */
  readonly retry: <T>(what: string, attempt: () => Promise<T>) => Promise<T>;
}

/**
 * Caches the TTLs of the source's leases. A watch event carries only the lease ID, so the TTL has
 * to be looked up.
 */
export class LeaseCache {
  readonly #options: LeaseCacheOptions;
  /** TTLs in seconds. */
  readonly #ttls = new Map<bigint, number>();
  /** Leases that are already in the log or the state, and so are known after a restart. */
  readonly #recorded = new Set<bigint>();

  constructor(options: LeaseCacheOptions) {
    this.#options = options;
  }

  /** All known leases, with their TTLs. */
  get all(): Iterable<LeaseTtl> {
    return this.#ttls;
  }

  /** Registers leases that are already in the state or in a pending snapshot. */
  register(leases: Iterable<LeaseTtl>): void {
    for (const [id, ttl] of leases) {
      this.#ttls.set(id, ttl);
      this.#recorded.add(id);
    }
  }

  /**
   * Returns the leases that must be written to the local event log before keys refer to them, and
   * marks them as recorded. Expired leases are skipped: the deletion of their keys follows.
   */
  async unrecorded(ids: ReadonlySet<bigint>): Promise<readonly LeaseTtl[]> {
    const unrecordedIds = [...ids].filter(id => !this.#recorded.has(id));
    if (unrecordedIds.length === 0) return [];
    const unrecorded = await this.ttls(unrecordedIds);
    for (const [id] of unrecorded) this.#recorded.add(id);
    return unrecorded;
  }

  /** Returns the TTLs of these leases, skipping those that the source no longer has. */
  async ttls(ids: Iterable<bigint>): Promise<readonly LeaseTtl[]> {
    const wanted = [...ids];
    const fetched = await this.#lookUp(wanted.filter(id => !this.#ttls.has(id)));
    for (const [id, ttl] of fetched) if (ttl > 0) this.#ttls.set(id, ttl);
    return wanted.flatMap(id => {
      const ttl = this.#ttls.get(id);
      return ttl === undefined ? [] : [[id, ttl] as const];
    });
  }

  /**
   * Looks up the TTLs again. A TTL of 0 means that the lease is gone, and removes it from the
   * cache.
   */
  async refresh(ids: readonly bigint[]): Promise<readonly LeaseTtl[]> {
    const answers = await this.#lookUp(ids);
    for (const [id, ttl] of answers) {
      if (ttl > 0) this.#ttls.set(id, ttl);
      else {
        this.#ttls.delete(id);
        this.#recorded.delete(id);
      }
    }
    return answers;
  }

  /** Looks up the granted TTLs at the source; 0 = the lease is gone. */
  async #lookUp(ids: readonly bigint[]): Promise<readonly LeaseTtl[]> {
    const { client, retry } = this.#options;
    const answers: LeaseTtl[] = [];
    await inParallel(ids, LOOKUPS_IN_FLIGHT, async id => {
      const { granted } = await retry('look up a lease', () => leaseTimes(client, id));
      // Ignore the remaining TTL: an overdue lease survives if the leader changes before revoking
      // it.
      answers.push([id, granted]);
    });
    return answers;
  }
}
