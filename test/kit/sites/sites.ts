import { PATH_NAMES } from './addresses.ts';
import type { Host } from './host.ts';
import { Path } from './path.ts';
import { Site } from './site.ts';

export interface SitesOptions {
  /** The line's round trip; defaults to 30. */
  readonly roundTripMs?: number;
  /** The public path's round trip; defaults to 50. */
  readonly publicRoundTripMs?: number;
}

/** Two sites, joined by a dedicated line and by the public network. See README.md. */
export class Sites implements AsyncDisposable {
  readonly a: Site = new Site('a', host => this.#register(host));
  readonly b: Site = new Site('b', host => this.#register(host));
  readonly #paths: Path[] = [];
  readonly #records: Record<string, string> = {};

  private constructor() {}

  static async create(options: SitesOptions = {}): Promise<Sites> {
    const { roundTripMs = 30, publicRoundTripMs = 50 } = options;
    const sites = new Sites();
    try {
      await sites.a.start();
      await sites.b.start();
      const gateways = { a: sites.a.gateway, b: sites.b.gateway };
      sites.#paths.push(await Path.create('line', gateways, roundTripMs));
      sites.#paths.push(await Path.create('public', gateways, publicRoundTripMs));
      return sites;
    } catch (error) {
      await sites[Symbol.asyncDispose]();
      throw error;
    }
  }

  get line(): Path {
    return this.#paths[0] as Path;
  }

  get public(): Path {
    return this.#paths[1] as Path;
  }

  /** Adds or changes a record at both name servers. Undefined removes it. */
  setRecord(name: string, address: string | undefined): void {
    if (address === undefined) delete this.#records[name];
    else this.#records[name] = address;
    for (const { nameServer } of [this.a, this.b]) nameServer.setHostsFile(this.#records);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    // The cables run at site a, and would fail if their far ends disappeared first.
    await this.a[Symbol.asyncDispose]();
    await this.b[Symbol.asyncDispose]();
  }

  #register(host: Host): void {
    for (const path of PATH_NAMES) this.setRecord(host.dnsName(path), host.address(path));
  }
}
