import { setTimeout as sleep } from 'node:timers/promises';
import { SITE_NAMES, type SiteName } from '../../kit/sites/addresses.ts';
import type { Application, Client, Route } from './application.ts';
import type { Cities } from './cities.ts';
import type { Group } from './groups.ts';
import { grpcProxy, routeThrough } from './grpc-proxy.ts';
import type { Programs } from './programs.ts';

const POLL_MS = 500;
const START_MS = 180_000;

export interface Deployed {
  /** The same in every run of a group. */
  readonly name: string;
  readonly application: Application;
  readonly site: SiteName;
  readonly route: Route;
  readonly client: Client;
}

/** For each client, the seconds until it worked, or that it worked only after a restart. */
export type Recovery = ReadonlyMap<Deployed, number | 'restart'>;

export function isNearby({ route }: Deployed): boolean {
  return route === 'nearby' || route === 'nearby proxy';
}

/** A group's clients at both sites. */
export class Fleet implements AsyncDisposable {
  readonly all: Deployed[] = [];
  readonly #log: (text: string) => void;
  #markers = 0;
  #isDisposed = false;

  constructor(log: (text: string) => void) {
    this.#log = log;
  }

  async deploy(group: Group, cities: Cities, programs: Programs): Promise<void> {
    for (const site of SITE_NAMES) {
      for (const [application, ...routes] of group.clients) {
        for (const route of routes) {
          const client = await application.create({
            cities,
            programs,
            host: cities.hosts[site],
            route,
          });
          const name = `${application.name} at ${site} (${route})`;
          this.all.push({ name, application, site, route, client });
        }
      }
    }
  }

  at(site: SiteName): Deployed[] {
    return this.all.filter(each => each.site === site);
  }

  /** Starts the clients, proxies first, and waits until they work. */
  async start(clients: readonly Deployed[]): Promise<void> {
    const proxies = clients.filter(({ application }) => application === grpcProxy);
    for (const batch of [proxies, clients.filter(each => !proxies.includes(each))])
      await Promise.all(batch.map(each => this.#start(each)));
  }

  /** Starts the clients that are not running, whether or not they can work yet. */
  async launch(clients: readonly Deployed[]): Promise<void> {
    for (const { client } of clients) if (!client.isRunning) await client.start();
  }

  async kill(clients: readonly Deployed[]): Promise<void> {
    await Promise.all(clients.map(({ client }) => client.kill()));
  }

  /** Gives the clients time to work again, and restarts those that do not, with their proxies. */
  async recover(
    clients: readonly Deployed[],
    timeoutMs: number,
    sinceMs = performance.now(),
  ): Promise<Recovery> {
    const recovery = new Map<Deployed, number | 'restart'>(clients.map(each => [each, 'restart']));
    await Promise.all(
      clients.map(async each => {
        if (await this.#works(each, timeoutMs))
          recovery.set(each, (performance.now() - sinceMs) / 1_000);
      }),
    );
    const failed = clients.filter(each => recovery.get(each) === 'restart');
    const restarts = this.all.filter(each =>
      failed.some(other => other === each || isProxyOf(other, each)),
    );
    for (const each of restarts) recovery.set(each, 'restart');
    await this.kill(restarts);
    await this.start(restarts);
    return recovery;
  }

  [Symbol.asyncDispose](): Promise<void> {
    this.#isDisposed = true;
    return this.kill(this.all);
  }

  /** Like a supervisor, it starts a client again that exits before it has worked. */
  async #start(deployed: Deployed): Promise<void> {
    const deadline = performance.now() + START_MS;
    while (performance.now() < deadline && !this.#isDisposed) {
      await this.launch([deployed]);
      if (await this.#works(deployed, deadline - performance.now())) return;
    }
    throw new Error(`${deployed.name} does not work after a start`);
  }

  async #works({ name, client }: Deployed, timeoutMs: number): Promise<boolean> {
    const deadline = performance.now() + timeoutMs;
    this.#markers += 1;
    const probe = await client.challenge(`m${this.#markers}`);
    let reason: unknown = 'its work has not reached the primary';
    while (client.isRunning && performance.now() < deadline) {
      try {
        if (await probe()) return true;
      } catch (error) {
        reason = error;
      }
      await sleep(POLL_MS);
    }
    if (!this.#isDisposed)
      this.#log(
        `${name} does not work: ${client.isRunning ? reason : 'it has exited'}\n${client.logTail}`,
      );
    return false;
  }
}

function isProxyOf(client: Deployed, { application, site, route }: Deployed): boolean {
  return application === grpcProxy && site === client.site && routeThrough(route) === client.route;
}
