import { setTimeout as sleep } from 'node:timers/promises';
import type { SiteName } from '../../kit/sites/addresses.ts';
import type { Cities } from '../applications/cities.ts';
import type { View } from '../applications/view.ts';
import type { Findings } from '../findings.ts';
import type { City } from './city.ts';
import { GRACE_SECONDS } from './operator.ts';
import { GO_TTL_SECONDS, type Provider, type Providers } from './providers.ts';

const LIMIT_MS = 30_000;
const POLL_MS = 250;
const LIST_WITH_LEASES = ['get', '/dubbo/', '--prefix', '--write-out=fields'];
/** A dead owner's lease lasts this long after a promotion. */
const INHERITED_MS = (GRACE_SECONDS + GO_TTL_SECONDS) * 1_000;

export interface Scope {
  /** Selects the providers that the registry must list if they are alive. It must list no others. */
  readonly lists?: (provider: Provider) => boolean;
  /** Selects the consumers that must see the new providers. */
  readonly asks?: (consumer: string) => boolean;
}

/** Compares the registry and the consumers with the providers that are alive. */
export class Checks {
  readonly #cities: Cities;
  readonly #providers: Providers;
  readonly #findings: Findings;
  readonly #run: string;
  #promotedMs = Number.NEGATIVE_INFINITY;
  #lastProbes: readonly Provider[] = [];

  constructor(cities: Cities, providers: Providers, findings: Findings, run: string) {
    this.#cities = cities;
    this.#providers = providers;
    this.#findings = findings;
    this.#run = run;
  }

  /** Runs the commands that make a site the primary. No provider may expire there meanwhile. */
  async promoting(site: SiteName, commands: () => Promise<unknown>): Promise<void> {
    this.#providers.follow(site);
    await commands();
    this.#promotedMs = performance.now();
  }

  untilGraceHasEnded(): Promise<void> {
    return sleep(Math.max(0, this.#promotedMs + INHERITED_MS - performance.now()));
  }

  /** Replaces the previous step's new providers with others, and waits until all has settled. */
  async after(step: string, cities: readonly City[], scope: Scope = {}): Promise<void> {
    const { lists = () => true, asks = () => true } = scope;
    const providers = this.#providers;
    const startedMs = performance.now();
    for (const probe of this.#lastProbes) await providers.stop(probe);
    this.#lastProbes = await providers.startIn(cities);
    const probes = this.#lastProbes.filter(lists);
    const living = [...providers.living].filter(lists);
    const unlisted = [...providers.living].filter(each => !lists(each));
    const gone = [...providers.dead.filter(each => !this.#hasGrace(each)), ...unlisted];
    const consumers = cities.flatMap(city => [...city.consumers]).filter(([name]) => asks(name));
    const { cluster, registry } = this.#cities.primary;
    const findDifferences = (): string[] => [
      ...missingIn(
        registry,
        living.filter(each => providers.living.has(each)),
      ).map(name => `the primary lacks ${name}`),
      ...gone
        .filter(({ name }) => registry.providers.includes(name))
        .map(({ name }) => `the primary lists ${name}`),
      ...consumers.flatMap(([consumer, view]) =>
        missingIn(view, probes).map(name => `the ${consumer} lacks ${name}`),
      ),
    ];
    while (findDifferences().length > 0 && performance.now() - startedMs < LIMIT_MS)
      await sleep(POLL_MS);

    const title = `${this.#run}: ${step}`;
    const differences = findDifferences();
    const seconds = ((performance.now() - startedMs) / 1_000).toFixed(1);
    const shown =
      differences.join('; ') ||
      `${living.length} providers and ${consumers.length} consumers, after ${seconds} s`;
    console.error(`    ${title}: ${shown}`);
    this.#findings.check(`${title}: settled within 30 s`, differences.length === 0, shown);
    const expired = providers
      .takeExpired()
      .filter(lists)
      .map(({ name }) => name);
    this.#findings.none(`${title}: living providers that expired`, expired);
    // The values and leases show which client has written each key.
    if (differences.length > 0) console.error(await cluster.etcdctl(LIST_WITH_LEASES));
    for (const [name, view] of consumers)
      if (missingIn(view, probes).length > 0) console.error(`${name}: ${view.logTail}`);
  }

  /** The grace cannot tell a dead Go provider from one that is still reconnecting. */
  #hasGrace({ process, startedMs }: Provider): boolean {
    const isInherited = process !== undefined && startedMs < this.#promotedMs;
    return isInherited && performance.now() < this.#promotedMs + INHERITED_MS;
  }
}

function missingIn(view: View, providers: readonly Provider[]): string[] {
  return providers.map(({ name }) => name).filter(name => !view.providers.includes(name));
}
