import { readFileSync } from 'node:fs';
import { networkOf, otherSite, type PathName, SITE_NAMES, type SiteName } from './addresses.ts';
import type { Namespace } from './namespace.ts';

/**
 * One of the two connections between the sites' gateways. Faults add up until `heal`. They drop
 * packets silently, in both directions unless `from` names the site whose packets they drop.
 */
export class Path {
  readonly name: PathName;
  readonly #gateways: Readonly<Record<SiteName, Namespace>>;

  private constructor(name: PathName, gateways: Readonly<Record<SiteName, Namespace>>) {
    this.name = name;
    this.#gateways = gateways;
  }

  static async create(
    name: PathName,
    gateways: Readonly<Record<SiteName, Namespace>>,
    roundTripMs: number,
  ): Promise<Path> {
    await gateways.a.startJob(['cable', name, 'far-end', `${roundTripMs / 2}ms`]);
    await gateways.a.ip(`link set far-end netns ${gateways.b.pid} name ${name}`);
    for (const site of SITE_NAMES) {
      await gateways[site].ip(
        // The queue holds what arrives while the cable's process waits for a CPU.
        `link set ${name} txqueuelen 10000 up`,
        `route add ${networkOf(otherSite(site), name)} dev ${name}`,
      );
    }
    return new Path(name, gateways);
  }

  cut(from?: SiteName): Promise<void> {
    return this.drop('', from);
  }

  /** Loses a share of the packets, at random. */
  lose(percent: number, from?: SiteName): Promise<void> {
    return this.drop(`numgen random mod 10000 < ${Math.round(100 * percent)}`, from);
  }

  /** An MTU black hole: no ICMP message tells the sender. The hosts' MTU is 1500. */
  dropLargerThan(bytes: number, from?: SiteName): Promise<void> {
    return this.drop(`meta length > ${bytes}`, from);
  }

  /** Drops the packets that match an nftables expression, such as `tcp dport 2390`. */
  async drop(match: string, from?: SiteName): Promise<void> {
    const receivers = from === undefined ? SITE_NAMES : [otherSite(from)];
    const rule = `add rule ip gateway from-${this.name} ${match} drop`;
    await Promise.all(receivers.map(site => this.#gateways[site].nft(rule)));
  }

  /** Ends all faults. A rate limit stays. */
  async heal(): Promise<void> {
    const flush = `flush chain ip gateway from-${this.name}`;
    await Promise.all(SITE_NAMES.map(site => this.#gateways[site].nft(flush)));
  }

  /** Limits each direction. Packets that would wait longer than `queueMs` are dropped. */
  async limitRate(megabitsPerSecond: number, queueMs = 50): Promise<void> {
    const bucket = `tbf rate ${megabitsPerSecond}mbit burst 32k latency ${queueMs}ms`;
    const command = `tc qdisc replace dev ${this.name} root ${bucket}`.split(' ');
    await Promise.all(SITE_NAMES.map(site => this.#gateways[site].run(command)));
  }

  /** What a site has sent into this path, including IP headers and packets that a fault dropped. */
  bytesFrom(site: SiteName): number {
    const devices = readFileSync(`/proc/${this.#gateways[site].pid}/net/dev`, 'utf8');
    // Eight counters of received traffic come first.
    return Number(new RegExp(`\\b${this.name}:(?:\\s*\\d+\\b){8}\\s+(\\d+)`).exec(devices)?.[1]);
  }
}
