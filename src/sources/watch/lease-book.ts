import { inParallel } from '../../base/util/in-parallel.ts';
import type { EtcdClient } from '../../etcd/client/etcd-client.ts';
import { leaseTimes } from '../../etcd/client/leases.ts';
import type { LeaseNews } from './entry-codec.ts';

const LOOKUPS_IN_FLIGHT = 64;

export interface LeaseBookOptions {
  readonly client: Pick<EtcdClient, 'leaseTimeToLive'>;
  /** Repeats an attempt while the source is away. */
  readonly retry: <T>(what: string, attempt: () => Promise<T>) => Promise<T>;
}

/**
 * The known leases of the source. A watch gives only the ID of a key's lease, so the TTL is asked for and remembered.
 * Errors of all methods: those of `retry`.
 */
export class LeaseBook {
  readonly #options: LeaseBookOptions;
  /** TTLs in seconds. */
  readonly #ttls = new Map<bigint, number>();
  /** Leases that our log or the state already has: a restart from there knows them. */
  readonly #told = new Set<bigint>();

  constructor(options: LeaseBookOptions) {
    this.#options = options;
  }

  /** All known leases, with their TTLs. */
  get all(): Iterable<LeaseNews> {
    return this.#ttls;
  }

  /** Notes leases that the state or a pending snapshot already has. */
  know(leases: Iterable<LeaseNews>): void {
    for (const [id, ttl] of leases) {
      this.#ttls.set(id, ttl);
      this.#told.add(id);
    }
  }

  /** Returns the leases that the log must get before keys name them. An ended one is left out: its keys go next. */
  async news(ids: ReadonlySet<bigint>): Promise<readonly LeaseNews[]> {
    const untold = [...ids].filter(id => !this.#told.has(id));
    if (untold.length === 0) return [];
    const news = await this.ttls(untold);
    for (const [id] of news) this.#told.add(id);
    return news;
  }

  /** Returns the TTLs of these leases; a lease that the source no longer has is left out. */
  async ttls(ids: Iterable<bigint>): Promise<readonly LeaseNews[]> {
    const wanted = [...ids];
    const asked = await this.#ask(wanted.filter(id => !this.#ttls.has(id)));
    for (const [id, ttl] of asked) if (ttl > 0) this.#ttls.set(id, ttl);
    return wanted.flatMap(id => {
      const ttl = this.#ttls.get(id);
      return ttl === undefined ? [] : [[id, ttl] as const];
    });
  }

  /** Asks the source for the TTLs of these leases again; 0 = the lease has ended, and is forgotten. */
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

  /** Asks the source for the granted TTLs; 0 = the lease has ended. */
  async #ask(ids: readonly bigint[]): Promise<readonly LeaseNews[]> {
    const { client, retry } = this.#options;
    const answers: LeaseNews[] = [];
    await inParallel(ids, LOOKUPS_IN_FLIGHT, async id => {
      const { granted } = await retry('ask for a lease', () => leaseTimes(client, id));
      // The time left says nothing: a lease that is overdue lives on when the leader changes before it is revoked.
      answers.push([id, granted]);
    });
    return answers;
  }
}
