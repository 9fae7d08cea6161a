import { setTimeout as sleep } from 'node:timers/promises';
import { memberTls } from '../../kit/etcd-pki.ts';
import { advertisedUrls } from '../../kit/machine.ts';
import { networkOf, PATH_NAMES, type SiteName } from '../../kit/sites/addresses.ts';
import type { Host } from '../../kit/sites/host.ts';
import { SitesPki } from '../../kit/sites/pki.ts';
import { Sites } from '../../kit/sites/sites.ts';
import type { Conditions } from './life.ts';
import {
  DIRECTIONS,
  type Direction,
  type GatewayHost,
  type InstanceHost,
  type MemberHost,
  type Network,
  type OperatorHost,
  VIRTUAL_PORTS,
} from './network.ts';

const PORTS = { client: 2379, peer: 2380, learner: 2390, http: 9380 } as const;
/** A member also listens on these, on its host's loopback and without TLS. */
const OBSERVER_PORTS = { client: 12_379, peer: 12_380 } as const;
/** The servers' ports of the connections in each direction. */
const SERVER_PORTS: Readonly<Record<Direction, string>> = {
  inbound: `${PORTS.learner}-${PORTS.learner + VIRTUAL_PORTS}`,
  outbound: `${PORTS.client}-${PORTS.peer}`,
};

/**
 * Two sites 30 ms apart, with a host for each process. Faults drop real packets. Those between the
 * sites separate etcd-syncer from site a, so they end when that site is restored.
 */
export class SitesNetwork implements Network {
  readonly sites: Sites;
  readonly #conditions: Conditions;
  readonly #pki: SitesPki | undefined;
  readonly #instances: Host[] = [];
  readonly #membersAtB: Host[] = [];
  readonly #cuts = { a: new Set<Direction>(), b: new Set<Direction>() };
  #areSitesConnected = true;

  private constructor(sites: Sites, conditions: Conditions, pki: SitesPki | undefined) {
    this.sites = sites;
    this.#conditions = conditions;
    this.#pki = pki;
  }

  static async create(conditions: Conditions): Promise<SitesNetwork> {
    const sites = await Sites.create();
    return new SitesNetwork(
      sites,
      conditions,
      conditions.tls ? await SitesPki.create() : undefined,
    );
  }

  async addMemberHost(site: SiteName): Promise<MemberHost> {
    // etcd itself cannot connect if its first name server is silent.
    const { host, identity } = await this.#addHost(site, [site]);
    if (site === 'b') this.#membersAtB.push(host);
    const tls = identity === undefined ? {} : memberTls({ server: identity, peer: identity });
    const flags = (['client', 'peer'] as const).flatMap(port => [
      `--listen-${port}-urls=${this.#listenUrl(PORTS[port])},http://127.0.0.1:${OBSERVER_PORTS[port]}`,
      ...(tls[port] ?? []),
    ]);
    // A member list has each member's URLs in this order.
    const sortedUrls = (port: number): string => this.#urls(host, port).sort().join();
    return {
      placement: {
        machine: host,
        client: await host.openPort(OBSERVER_PORTS.client),
        peer: await host.openPort(OBSERVER_PORTS.peer),
      },
      clientUrl: sortedUrls(PORTS.client),
      peerUrl: sortedUrls(PORTS.peer),
      flags,
    };
  }

  async addInstanceHost(): Promise<InstanceHost> {
    const { host, identity } = await this.#addHost('b', ['a', 'b']);
    this.#instances.push(host);
    const ports = Array.from({ length: VIRTUAL_PORTS }, (_, i) => PORTS.learner + 1 + i);
    return {
      syncerOptions: { machine: host, scheme: this.#scheme },
      learnerUrl: this.#urls(host, PORTS.learner).join(),
      virtualPorts: ports.map(port => ({
        listen: this.#listenUrl(port),
        advertise: this.#urls(host, port).join(),
      })),
      haFlags: [`--instance-url=http://${host.on('line')}:${PORTS.http}`],
      identity,
    };
  }

  async addGatewayHost(): Promise<GatewayHost> {
    const { host, identity } = await this.#addHost('b', ['a', 'b']);
    this.#instances.push(host);
    return { machine: host, identity };
  }

  async addOperatorHost(site: SiteName): Promise<OperatorHost> {
    const { host, identity } = await this.#addHost(site, site === 'a' ? ['b', 'a'] : ['a', 'b']);
    return { launcher: host.launcher, identity };
  }

  get isConnected(): boolean {
    return this.#areSitesConnected && this.#cuts.a.size + this.#cuts.b.size === 0;
  }

  async cut(site: SiteName, directions = DIRECTIONS): Promise<void> {
    for (const direction of directions) this.#cuts[site].add(direction);
    await this.#applyCuts();
  }

  async partition(): Promise<void> {
    this.#areSitesConnected = false;
    await this.sites.a.disconnect();
  }

  /** A partition that ends by itself. It uses the other gateway, so a lasting one stays in effect. */
  async flash(ms: number): Promise<void> {
    await this.sites.b.disconnect();
    await sleep(ms);
    await this.sites.b.reconnect();
  }

  /** @param from the site whose packets are lost; by default both */
  async cutLine(from?: SiteName): Promise<void> {
    if (this.#conditions.paths === 1) this.#areSitesConnected = false;
    await this.sites.line.cut(from);
  }

  /** Within site b there is no firewall, so TCP delivers what was held there. */
  async dropHeld(): Promise<void> {
    if (this.#cuts.a.size > 0) await this.sites.a.resetFirewall();
  }

  async restore(site: SiteName): Promise<void> {
    this.#cuts[site].clear();
    await this.#applyCuts();
    if (site === 'b') return;
    await Promise.all([this.sites.a.reconnect(), this.sites.line.heal()]);
    this.#areSitesConnected = true;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.sites[Symbol.asyncDispose]();
    this.#pki?.[Symbol.dispose]();
  }

  get #scheme(): 'http' | 'https' {
    return this.#conditions.tls ? 'https' : 'http';
  }

  #listenUrl(port: number): string {
    return `${this.#scheme}://0.0.0.0:${port}`;
  }

  #urls(host: Host, port: number): string[] {
    return advertisedUrls(host, this.#scheme, port);
  }

  async #addHost(site: SiteName, nameServers: readonly SiteName[]) {
    const { names, paths } = this.#conditions;
    const advertisedPaths = PATH_NAMES.slice(0, paths);
    const host = await this.sites[site].addHost({ usesNames: names, advertisedPaths });
    host.setNameServers(nameServers);
    return { host, identity: await this.#pki?.issue(host.name, [host]) };
  }

  async #applyCuts(): Promise<void> {
    const members = {
      a: PATH_NAMES.map(path => networkOf('a', path)),
      b: PATH_NAMES.flatMap(path => this.#membersAtB.map(host => host.address(path))),
    };
    const matches = (['a', 'b'] as const).flatMap(site =>
      [...this.#cuts[site]].flatMap(direction =>
        ['saddr', 'daddr'].flatMap(address =>
          ['sport', 'dport'].map(
            port => `ip ${address} { ${members[site]} } tcp ${port} ${SERVER_PORTS[direction]}`,
          ),
        ),
      ),
    );
    await Promise.all(this.#instances.map(host => host.dropOnly(matches)));
  }
}
