import type { SiteName } from '../../kit/sites/addresses.ts';
import type { Cities } from '../applications/cities.ts';
import type { Service } from '../applications/service.ts';
import type { City } from './city.ts';

export const GO_TTL_SECONDS = 10;
const CHURN_MS = 2_000;
/** So many short-lived providers are alive at a time. */
const SHORT_LIVED = 5;

type Registry = 'zookeeper' | 'etcd';

export interface Provider {
  readonly name: string;
  readonly city: City;
  readonly startedMs: number;
  /** Only a Go provider has a process of its own. */
  readonly process: Service | undefined;
}

/** Starts and stops providers of both kinds, and knows which of them are alive. */
export class Providers implements Disposable {
  readonly living = new Set<Provider>();
  readonly dead: Provider[] = [];
  readonly #cities: Cities;
  readonly #expired = new Set<Provider>();
  readonly #shortLived: Provider[] = [];
  #registries: readonly Registry[] = ['zookeeper'];
  #count = 0;
  #churn: NodeJS.Timeout | undefined;
  /** The latest change by the churn. It is rejected if one has failed. */
  #churning: Promise<void> = Promise.resolve();

  constructor(cities: Cities) {
    this.#cities = cities;
  }

  /** The providers that have left the primary's registry while they were alive, however briefly. */
  takeExpired(): Provider[] {
    this.#noteExpired();
    const expired = [...this.#expired];
    this.#expired.clear();
    return expired;
  }

  /** Makes a site the primary. What its registry lost while it was the standby does not count. */
  follow(site: SiteName): void {
    this.#noteExpired();
    this.#cities.primarySite = site;
    this.#cities.primary.registry.dropped.clear();
  }

  /** @param address where a Go provider reaches etcd, if not at its gateway */
  async start(kind: 'java' | 'go', city: City, address?: string): Promise<Provider> {
    this.#count += 1;
    const name = `${kind}-${city.site}-${this.#count}`;
    const process = kind === 'go' ? await city.startGoProvider(address) : undefined;
    if (process) process.send(`${name} ${GO_TTL_SECONDS}`);
    else for (const registry of this.#registries) city.dubbo.send(`join ${registry} ${name}`);
    const provider = { name, city, process, startedMs: performance.now() };
    this.living.add(provider);
    return provider;
  }

  /** Starts one provider of each kind in each city. */
  startIn(cities: readonly City[]): Promise<Provider[]> {
    return Promise.all(cities.flatMap(city => [this.start('java', city), this.start('go', city)]));
  }

  /** A Go provider crashes, and a Java provider shuts down. */
  async stop(provider: Provider): Promise<void> {
    if (!this.#bury(provider)) return;
    const { name, city, process } = provider;
    if (process) await process.kill();
    else for (const registry of this.#registries) city.dubbo.send(`leave ${registry} ${name}`);
  }

  /** For a city whose processes are killed. */
  lose(city: City): void {
    for (const provider of this.living) if (provider.city === city) this.#bury(provider);
  }

  /** Moves the living Java providers, and chooses where new ones register. */
  registerJavaIn(...registries: readonly Registry[]): void {
    const added = registries.filter(each => !this.#registries.includes(each));
    const removed = this.#registries.filter(each => !registries.includes(each));
    for (const { name, city, process } of this.living) {
      if (process) continue;
      for (const registry of added) city.dubbo.send(`join ${registry} ${name}`);
      for (const registry of removed) city.dubbo.send(`leave ${registry} ${name}`);
    }
    this.#registries = registries;
  }

  /** Keeps starting and stopping providers in these cities; in none, if the list is empty. */
  async churnIn(cities: readonly City[]): Promise<void> {
    clearInterval(this.#churn);
    await this.#churning;
    const turns = cities.flatMap(city => (['java', 'go'] as const).map(kind => ({ kind, city })));
    const change = async (): Promise<void> => {
      const turn = turns.shift();
      if (turn === undefined) return;
      turns.push(turn);
      this.#shortLived.push(await this.start(turn.kind, turn.city));
      for (const oldest of this.#shortLived.splice(0, this.#shortLived.length - SHORT_LIVED))
        await this.stop(oldest);
    };
    this.#churn = setInterval(() => {
      this.#churning = this.#churning.then(change);
      // The next call of this method reports the error.
      this.#churning.catch(() => clearInterval(this.#churn));
    }, CHURN_MS);
  }

  [Symbol.dispose](): void {
    clearInterval(this.#churn);
  }

  #bury(provider: Provider): boolean {
    this.#noteExpired();
    if (!this.living.delete(provider)) return false;
    this.dead.push(provider);
    return true;
  }

  #noteExpired(): void {
    const { dropped } = this.#cities.primary.registry;
    for (const each of this.living) if (dropped.has(each.name)) this.#expired.add(each);
    dropped.clear();
  }
}
