import { FaultLink } from '../../kit/fault-link.ts';

export type SiteName = 'a' | 'b';
/** `inbound` connections are those that a site's members open to etcd-syncer. */
export type Direction = 'inbound' | 'outbound';
type Route = `${SiteName} ${Direction}`;

/**
 * The links between etcd-syncer and each site. Every advertised URL is a relay, which tells from a
 * connection's first bytes who dialed. Traffic among members, or among instances, is never cut.
 */
export class Network implements AsyncDisposable {
  readonly #relays = new Map<FaultLink, (head: string) => Route | undefined>();
  readonly #siteByUrl = new Map<string, SiteName>();
  readonly #cuts = new Set<Route | undefined>();

  /** Returns the URL to advertise for a member's peer or client port. */
  async exposeMember(site: SiteName, target: string): Promise<string> {
    const url = await this.#relay(target, head =>
      isFromEtcd(head) ? undefined : `${site} outbound`,
    );
    this.#siteByUrl.set(url, site);
    return url;
  }

  /** Returns the URL to advertise for a virtual member of a site, or else for the learner. */
  async exposeInstance(target: string, site?: SiteName): Promise<string> {
    return await this.#relay(target, head => {
      const caller = site ?? this.#siteByUrl.get(/^X-PeerURLs: (\S+)/im.exec(head)?.[1] ?? '');
      return caller !== undefined && isFromEtcd(head) ? `${caller} inbound` : undefined;
    });
  }

  get isIntact(): boolean {
    return this.#cuts.size === 0;
  }

  cut(site: SiteName, directions: readonly Direction[] = ['inbound', 'outbound']): void {
    for (const direction of directions) this.#cuts.add(`${site} ${direction}`);
    this.#apply();
  }

  /** What was sent during the cut now arrives late, as with TCP. */
  restore(site: SiteName): void {
    this.#cuts.delete(`${site} inbound`);
    this.#cuts.delete(`${site} outbound`);
    this.#apply();
  }

  /** Loses what has been sent into the cuts so far, as if they had outlasted TCP's retries. */
  dropHeld(): void {
    for (const relay of this.#relays.keys()) relay.dropHeld();
  }

  async [Symbol.asyncDispose](): Promise<void> {
    for (const relay of this.#relays.keys()) await relay[Symbol.asyncDispose]();
  }

  async #relay(target: string, routeOf: (head: string) => Route | undefined): Promise<string> {
    const relay = await FaultLink.start(target);
    this.#relays.set(relay, routeOf);
    this.#apply();
    return relay.url;
  }

  #apply(): void {
    for (const [relay, routeOf] of this.#relays) {
      if (this.isIntact) relay.set({});
      else relay.set({ holds: 'both' }, head => this.#cuts.has(routeOf(head)));
    }
  }
}

function isFromEtcd(head: string): boolean {
  return head.includes('User-Agent: Go-http-client');
}
