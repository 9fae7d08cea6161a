import type { Machine, Port } from '../machine.ts';
import { freePort } from '../ports.ts';
import { addressOf, NAME_SERVER, type PathName, SITE_NAMES, type SiteName } from './addresses.ts';
import { helperProgram } from './helper.ts';
import type { Namespace } from './namespace.ts';

export interface HostOptions {
  /** Whether the host is known by its names instead of its addresses. */
  readonly usesNames?: boolean;
  /** The paths on which its servers advertise themselves; defaults to the line. */
  readonly advertisedPaths?: readonly PathName[];
}

/** A machine at a site, with an address and a name on each path. */
export class Host implements Machine {
  /** Such as `a1`. */
  readonly name: string;
  readonly site: SiteName;
  readonly namespace: Namespace;
  readonly listenAddress = '0.0.0.0';
  readonly advertised: readonly string[];
  readonly #number: number;
  readonly #usesNames: boolean;

  constructor(site: SiteName, number: number, namespace: Namespace, options: HostOptions) {
    const { usesNames = false, advertisedPaths = ['line'] } = options;
    this.name = `${site}${number}`;
    this.site = site;
    this.namespace = namespace;
    this.#number = number;
    this.#usesNames = usesNames;
    this.advertised = advertisedPaths.map(path => this.on(path));
    this.setHostsFile({});
    this.setNameServers(SITE_NAMES);
  }

  get launcher(): readonly string[] {
    return this.namespace.launcher;
  }

  address(path: PathName = 'line'): string {
    return addressOf(this.site, path, this.#number);
  }

  dnsName(path: PathName = 'line'): string {
    return path === 'line' ? `${this.name}.test` : `${this.name}.public.test`;
  }

  /** The host part of a URL that reaches this host over a path. */
  on(path: PathName): string {
    return this.#usesNames ? this.dnsName(path) : this.address(path);
  }

  /** The test's connections to the local port arrive over the host's loopback, past every fault. */
  async openPort(own: number): Promise<Port> {
    const local = await freePort();
    const listen = [await helperProgram(), 'listen', String(local)];
    await this.namespace.startJob(['forward', String(own)], listen);
    return { own, local };
  }

  /** Runs a command on the host to its end, and returns its output. */
  run(command: readonly string[]): Promise<string> {
    return this.namespace.run(command);
  }

  /**
   * Sets the sites whose name servers the host asks, in order. At first, it asks a and then b.
   *
   * @param options those of resolv.conf, such as `timeout:1`
   */
  setNameServers(sites: readonly SiteName[], options: readonly string[] = []): void {
    this.namespace.writeEtc('resolv.conf', [
      ...sites.map(site => `nameserver ${addressOf(site, 'line', NAME_SERVER)}`),
      ...options.map(option => `options ${option}`),
    ]);
  }

  /** Replaces /etc/hosts. */
  setHostsFile(addressesByName: Readonly<Record<string, string>>): void {
    const entries = Object.entries({ localhost: '127.0.0.1', ...addressesByName });
    this.namespace.writeEtc(
      'hosts',
      entries.map(([name, address]) => `${address} ${name}`),
    );
  }

  /** Silently drops everything that the host sends or receives, even within its site. */
  disconnect(): Promise<void> {
    return this.dropOnly(['']);
  }

  reconnect(): Promise<void> {
    return this.dropOnly([]);
  }

  /** Replaces the host's faults: it drops the packets that match any of these nftables expressions. */
  async dropOnly(matches: readonly string[]): Promise<void> {
    const chain = (hook: string, device: string): string[] => [
      `add chain ip faults ${hook} { type filter hook ${hook} priority filter; }`,
      ...matches.map(match => `add rule ip faults ${hook} ${device} eth0 ${match} drop`),
    ];
    await this.namespace.nft(
      'add table ip faults',
      'flush table ip faults',
      ...chain('input', 'iifname'),
      ...chain('output', 'oifname'),
    );
  }
}
