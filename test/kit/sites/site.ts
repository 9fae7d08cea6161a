import {
  addressOf,
  GATEWAY,
  NAME_SERVER,
  natAddressesOf,
  networkOf,
  otherSite,
  PATH_NAMES,
  type SiteName,
} from './addresses.ts';
import { Host, type HostOptions } from './host.ts';
import { Namespace } from './namespace.ts';

const GATEWAY_SYSCTLS = [
  'net.ipv4.ip_forward=1',
  // Without IPv6, an idle path carries no bytes.
  'net.ipv6.conf.default.disable_ipv6=1',
  // Traffic within the site meets no rule.
  'net.bridge.bridge-nf-call-iptables=0',
  // The firewall knows a connection only if it saw its start, but does not check its windows.
  'net.netfilter.nf_conntrack_tcp_loose=0',
  'net.netfilter.nf_conntrack_tcp_be_liberal=1',
];

/** The chain `from-PATH` holds the faults of the packets that arrive over that path. */
const GATEWAY_RULES = `table ip gateway {
  chain zone { type filter hook prerouting priority raw; }
  chain outage { type filter hook prerouting priority mangle; }
  chain translate { type nat hook postrouting priority srcnat; }
  chain from-line {}
  chain from-public {}
  chain firewall {
    type filter hook forward priority filter
    iifname line jump from-line
    iifname public jump from-public
    ct state invalid drop
  }
}`;

/** Hosts on one LAN, a name server, and a gateway that is also a stateful firewall. */
export class Site implements AsyncDisposable {
  readonly name: SiteName;
  readonly #namespaces: Namespace[] = [];
  readonly #onNewHost: (host: Host) => void;
  #nameServer: Host | undefined;
  #hostCount = 0;
  #firewallResets = 0;
  #natChanges = 0;

  constructor(name: SiteName, onNewHost: (host: Host) => void) {
    this.name = name;
    this.#onNewHost = onNewHost;
  }

  async start(): Promise<void> {
    const gateway = await this.#createNamespace();
    await gateway.nft(GATEWAY_RULES);
    await gateway.run(['sysctl', '--quiet', '--ignore', '--write', ...GATEWAY_SYSCTLS]);
    await gateway.ip(
      'link add name lan up type bridge',
      ...PATH_NAMES.flatMap(path => [
        `address add ${addressOf(this.name, path, GATEWAY)}/24 dev lan`,
        // Packets for a former NAT address vanish.
        `route add blackhole ${networkOf(this.name, path)}`,
      ]),
    );
    this.#nameServer = await this.#plugIn(NAME_SERVER, {});
    await this.#nameServer.namespace.startJob(['names']);
  }

  get gateway(): Namespace {
    return this.#namespaces[0] as Namespace;
  }

  /** Serves the names of both sites. */
  get nameServer(): Host {
    return this.#nameServer as Host;
  }

  async addHost(options: HostOptions = {}): Promise<Host> {
    this.#hostCount += 1;
    const host = await this.#plugIn(this.#hostCount, options);
    this.#onNewHost(host);
    return host;
  }

  async addHosts(count: number, options: HostOptions = {}): Promise<Host[]> {
    const hosts: Host[] = [];
    while (hosts.length < count) hosts.push(await this.addHost(options));
    return hosts;
  }

  /** Cuts the site off on both paths, with its name server. Its hosts still reach each other. */
  async disconnect(): Promise<void> {
    await this.gateway.nft(
      `add rule ip gateway outage ip saddr ${this.#otherNetworks} drop`,
      `add rule ip gateway outage ip daddr ${this.#otherNetworks} drop`,
    );
  }

  async reconnect(): Promise<void> {
    await this.gateway.nft('flush chain ip gateway outage');
  }

  /**
   * The firewall loses its table, as in a reboot. It silently drops the packets of all existing
   * connections between the sites, while new ones work at once.
   */
  async resetFirewall(): Promise<void> {
    await this.gateway.nft(...this.#emptyTable());
  }

  /**
   * Outbound connections now come from one address, which differs from that of the previous call.
   * Inbound ones still reach each host. The firewall loses its table.
   */
  async changeNatAddress(): Promise<void> {
    const rules = PATH_NAMES.map(path => {
      const addresses = natAddressesOf(this.name, path);
      const address = addresses[this.#natChanges % addresses.length];
      return `add rule ip gateway translate oifname ${path} snat to ${address}`;
    });
    this.#natChanges += 1;
    await this.gateway.nft('flush chain ip gateway translate', ...rules, ...this.#emptyTable());
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all(this.#namespaces.map(namespace => namespace[Symbol.asyncDispose]()));
  }

  get #otherNetworks(): string {
    return `{ ${PATH_NAMES.map(path => networkOf(otherSite(this.name), path)).join()} }`;
  }

  /** A new conntrack zone is an empty table. */
  #emptyTable(): string[] {
    this.#firewallResets += 1;
    return [
      'flush chain ip gateway zone',
      `add rule ip gateway zone ct zone set ${this.#firewallResets}`,
    ];
  }

  async #createNamespace(): Promise<Namespace> {
    const namespace = await Namespace.create();
    this.#namespaces.push(namespace);
    return namespace;
  }

  async #plugIn(number: number, options: HostOptions): Promise<Host> {
    const host = new Host(this.name, number, await this.#createNamespace(), options);
    await this.gateway.ip(
      `link add name to-${host.name} type veth peer name eth0 netns ${host.namespace.pid}`,
      `link set to-${host.name} master lan up`,
    );
    await host.namespace.ip(
      // Without segmentation offload, faults apply to packets of their real size.
      'link set eth0 gso_max_segs 1 up',
      ...PATH_NAMES.flatMap(path => [
        `address add ${host.address(path)}/24 dev eth0`,
        // Throughput under loss depends on the algorithm. CUBIC is the default of most distributions.
        `route add ${networkOf(otherSite(this.name), path)} via ${addressOf(this.name, path, GATEWAY)} congctl cubic`,
      ]),
    );
    return host;
  }
}
