import { mkdtempSync } from 'node:fs';
import { delimiter, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import type { SiteName } from '../../kit/sites/addresses.ts';
import { until } from '../../kit/until.ts';
import { clientClasses, dubboJars, JAVA } from '../../mirror/sources/zookeeper/kit/jars.ts';
import type { Place, Route } from '../applications/application.ts';
import { type Cities, GATEWAY_PORT } from '../applications/cities.ts';
import { grpcProxy } from '../applications/grpc-proxy.ts';
import { SMALL_JVM } from '../applications/jetcd.ts';
import { settingsAt } from '../applications/manual.ts';
import type { Programs } from '../applications/programs.ts';
import { Service } from '../applications/service.ts';
import { View } from '../applications/view.ts';
import { HAPROXY } from '../gateway/programs.ts';

const SOURCE = fileURLToPath(new URL('Shop.java', import.meta.url));
const SESSION_MS = 15_000;
/** The manual's port, and another for the tunnel to the city's own members. */
const TUNNEL_PORTS = { gateway: 12379, nearby: 12380 } as const;
const GATEWAY = `127.0.0.1:${GATEWAY_PORT}`;

export async function dubboClassPath(): Promise<string> {
  const jars = await dubboJars();
  return [join(jars, '*'), await clientClasses(jars, SOURCE)].join(delimiter);
}

export interface Shared {
  readonly cities: Cities;
  readonly programs: Programs;
  readonly classPath: string;
}

/** Starts the applications on one site's host, and kills them together. */
export class City implements AsyncDisposable {
  readonly site: SiteName;
  /** By their names in the findings. */
  readonly consumers = new Map<string, View>();
  readonly #shared: Shared;
  readonly #zooKeeper: string;
  readonly #processes: Pick<Service, 'kill'>[] = [];
  #readers: Pick<Service, 'kill'>[] = [];
  #dubbo: Service | undefined;

  /** @param zooKeeperHosts the addresses of the ZooKeeper servers at this site */
  constructor(shared: Shared, site: SiteName, zooKeeperHosts: readonly string[]) {
    this.site = site;
    this.#shared = shared;
    const [first, ...others] = zooKeeperHosts.map(host => `${host}:2181`);
    const backup = others.length > 0 ? `&backup=${others}` : '';
    this.#zooKeeper = `zookeeper://${first}?timeout=30000&zk.session.expire=${SESSION_MS}${backup}`;
  }

  /** The process of all Java providers here. See Shop.java. */
  get dubbo(): Service {
    if (this.#dubbo?.isRunning) return this.#dubbo;
    throw new Error(`Dubbo does not run at ${this.site}: ${this.#dubbo?.logTail}`);
  }

  async startDubbo(): Promise<void> {
    await this.#start(this.#tunnel('gateway'));
    const command = this.#java('provide', 'gateway', this.#zooKeeper);
    this.#dubbo = await this.#start(new Service(this.#place('gateway').host, command));
  }

  /** @param address of etcd */
  startGoProvider(address: string = GATEWAY): Promise<Service> {
    return this.#start(new Service(this.#place('gateway').host, this.#go('provide', address)));
  }

  async startGatewayConsumer(): Promise<void> {
    await this.#consume('Go consumer behind the gateway', this.#go('consume', GATEWAY));
  }

  /** Starts or restarts the consumers that read the city's own cluster, proxies first. */
  async startReaders(): Promise<void> {
    await Promise.all(this.#readers.map(each => each.kill()));
    const place = this.#place('nearby');
    const proxy = place.cities.addressOf(place.host, 'nearby proxy');
    this.#readers = [
      await this.#start(await grpcProxy.create(place)),
      await this.#start(this.#tunnel('nearby')),
      await this.#consume('Dubbo consumer', this.#java('consume', 'nearby')),
      await this.#consume('Go consumer behind grpc-proxy', this.#go('consume', proxy)),
    ];
    // A JVM's start must not count against a step's time limit.
    const hasListed = (view: View): boolean => view.providers.length > 0;
    await until(() => [...this.consumers.values()].every(hasListed), 'the consumers to start');
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.consumers.clear();
    await Promise.all(this.#processes.splice(0).map(each => each.kill()));
  }

  async #consume(name: string, command: readonly string[]): Promise<View> {
    const view = await this.#start(new View(this.#place('nearby').host, command));
    this.consumers.set(`${name} at ${this.site}`, view);
    return view;
  }

  async #start<T extends Pick<Service, 'start' | 'kill'>>(process: T): Promise<T> {
    this.#processes.push(process);
    await process.start();
    return process;
  }

  #place(route: Route): Place {
    const { cities, programs } = this.#shared;
    return { cities, programs, host: cities.hosts[this.site], route };
  }

  #tunnel(route: keyof typeof TUNNEL_PORTS): Service {
    const place = this.#place(route);
    const settings = settingsAt(place, 'Dubbo')
      .replace(`${place.host.address()}:${GATEWAY_PORT}`, GATEWAY)
      .replace(`:${TUNNEL_PORTS.gateway}`, `:${TUNNEL_PORTS[route]}`);
    const file = place.cities.writeFile(`global\n  maxconn 100\n${settings}\n`);
    return new Service(place.host, [HAPROXY ?? 'haproxy', '-db', '-f', file]);
  }

  #go(role: string, address: string): string[] {
    const { cities, programs } = this.#shared;
    return [programs.goClients, 'dubbo', role, address, cities.pki.application];
  }

  #java(role: string, route: keyof typeof TUNNEL_PORTS, ...more: readonly string[]): string[] {
    const { cities, classPath } = this.#shared;
    return [
      ...[JAVA ?? 'java', ...SMALL_JVM, '--add-opens=java.base/java.lang=ALL-UNNAMED'],
      // Dubbo would otherwise answer from another process's cache.
      `-Duser.home=${mkdtempSync(join(cities.dir, 'home-'))}`,
      '-Dorg.slf4j.simpleLogger.defaultLogLevel=warn',
      ...['-cp', classPath, 'Shop', role],
      `etcd3://127.0.0.1:${TUNNEL_PORTS[route]}?timeout=15000`,
      ...more,
    ];
  }
}
