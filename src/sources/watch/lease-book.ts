import { inParallel } from '../../base/util/in-parallel.ts';
import type { EtcdClient } from '../../etcd/client/etcd-client.ts';
import { leaseTimes } from '../../etcd/client/leases.ts';
import type { LeaseNews } from './entry-codec.ts';

const LOOKUPS_IN_FLIGHT = 64;

export interface LeaseBookOptions {
  readonly client: Pick<EtcdClient, 'leaseTimeToLive'>;
  /** Retries an attempt while the source is unavailable. */
  readonly retry: <T>(what: string, attempt: () => Promise<T>) => Promise<T>;
}

/**
 * Caches the TTLs of the source's leases. A watch event carries only the lease ID, so the TTL has
 * to be looked up.
 */
export class LeaseBook {
  readonly #options: LeaseBookOptions;
  /** TTLs in seconds. */
  readonly #ttls = new Map<bigint, number>();
  /** Leases that are already in the log or the state, and so are known after a restart. */
  readonly #told = new Set<bigint>();

  constructor(options: LeaseBookOptions) {
    this.#options = options;
  }

  /** All known leases, with their TTLs. */
  get all(): Iterable<LeaseNews> {
    return this.#ttls;
  }

  /** Registers leases that are already in the state or in a pending snapshot. */
  know(leases: Iterable<LeaseNews>): void {
    for (const [id, ttl] of leases) {
      this.#ttls.set(id, ttl);
      this.#told.add(id);
    }
  }

  /**
   * Returns the leases that must be written to the log before keys refer to them, and marks them as
   * recorded. Expired leases are skipped: the deletion of their keys follows.
   */
  async news(ids: ReadonlySet<bigint>): Promise<readonly LeaseNews[]> {
    const untold = [...ids].filter(id => !this.#told.has(id));
    if (untold.length === 0) return [];
    const news = await this.ttls(untold);
    for (const [id] of news) this.#told.add(id);
    return news;
  }

  /** Returns the TTLs of these leases, skipping those that the source no longer has. */
  async ttls(ids: Iterable<bigint>): Promise<readonly LeaseNews[]> {
    const wanted = [...ids];
    const asked = await this.#ask(wanted.filter(id => !this.#ttls.has(id)));
    for (const [id, ttl] of asked) if (ttl > 0) this.#ttls.set(id, ttl);
    return wanted.flatMap(id => {
      const ttl = this.#ttls.get(id);
      return ttl === undefined ? [] : [[id, ttl] as const];
    });
  }

  /**
   * Looks up the TTLs again. A TTL of 0 means that the lease is gone, and removes it from the
   * cache.
   */
  async refresh(ids: readonly bigint[]): Promise<readonly LeaseNews[]> {
    const answers = await this.#ask(ids);
    for (const [id, ttl] of answers) {
      if (ttl > 0) this.#ttls.set(id, ttl);
      else {
        this.#ttls.delete(id);
        this.#told.delete(id);
      }
    }
    return answers;
  }

  /** Looks up the granted TTLs at the source; 0 = the lease is gone. */
  async #ask(ids: readonly bigint[]): Promise<readonly LeaseNews[]> {
    const { client, retry } = this.#options;
    const answers: LeaseNews[] = [];
    await inParallel(ids, LOOKUPS_IN_FLIGHT, async id => {
      const { granted } = await retry('look up a lease', () => leaseTimes(client, id));
      // Ignore the remaining TTL: an overdue lease survives if the leader changes before revoking
      // it.
      answers.push([id, granted]);
    });
    return answers;
  }
}
