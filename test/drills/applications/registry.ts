// A provider's program reads lines of `NAME TTL`, and keeps each name registered. A consumer's
// program is a View.
import type { SiteName } from '../../kit/sites/addresses.ts';
import type { Application, Client, Place } from './application.ts';
import { Service } from './service.ts';
import { View } from './view.ts';

const SHORT_TTL = 10;

export interface Library {
  readonly name: string;
  /** The TTLs of further providers at the second site, in seconds. */
  readonly longTtls: readonly number[];
  command(place: Place, role: 'provide' | 'consume'): Promise<string[]>;
}

/** Whether the name is one that a provider at this site registers when it starts. */
export function isProviderAt(site: SiteName, name: string): boolean {
  return name.endsWith(`@${site}`);
}

export function providerOf(library: Library): Application {
  return {
    name: `${library.name} provider`,
    restartKinds: ['tokens', 'registrations'],
    create: async place => new Provider(place, library, await library.command(place, 'provide')),
  };
}

export function consumerOf(library: Library): Application {
  return {
    name: `${library.name} consumer`,
    restartKinds: ['tokens', 'watchers', 'revisions'],
    create: async place => new Consumer(place, await library.command(place, 'consume')),
  };
}

/** The arguments with which etcdctl registers a provider without a lease. */
export function registration(name: string): string[] {
  return ['put', `rpc/shop/${name}`, JSON.stringify({ Addr: name })];
}

class Provider extends Service implements Client {
  readonly #place: Place;
  readonly #ttls: ReadonlyMap<string, number>;

  constructor(place: Place, { name, longTtls }: Library, command: readonly string[]) {
    super(place.host, command);
    this.#place = place;
    const { site } = place.host;
    const ttls = [SHORT_TTL, ...(site === 'b' ? longTtls : [])];
    this.#ttls = new Map(ttls.map(ttl => [`${name}-${ttl}s@${site}`, ttl]));
  }

  override async start(): Promise<void> {
    await super.start();
    for (const [name, ttl] of this.#ttls) this.send(`${name} ${ttl}`);
  }

  async challenge(marker: string): Promise<() => Promise<boolean>> {
    this.send(`${marker} ${SHORT_TTL}`);
    const { registry } = this.#place.cities.primary;
    const names = [marker, ...this.#ttls.keys()];
    return async () => names.every(name => registry.providers.includes(name));
  }
}

class Consumer extends View implements Client {
  readonly #place: Place;

  constructor(place: Place, command: readonly string[]) {
    super(place.host, command);
    this.#place = place;
  }

  /** The lists must be equal, so a consumer that has missed an earlier change fails too. */
  async challenge(marker: string): Promise<() => Promise<boolean>> {
    const { cluster, registry } = this.#place.cities.primary;
    await cluster.etcdctl(registration(marker));
    return async () => {
      const missing = [marker, ...registry.providers].filter(
        name => !this.providers.includes(name),
      );
      const stale = this.providers.filter(name => !registry.providers.includes(name));
      if (missing.length + stale.length === 0) return true;
      throw new Error(`it lacks [${missing}], and still lists [${stale}]`);
    };
  }
}
