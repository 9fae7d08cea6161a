import { FaultLink } from '../../kit/fault-link.ts';

export type SiteName = 'a' | 'b';
/** `inbound` connections are those that a site's members open to etcd-syncer. */
export type Direction = 'inbound' | 'outbound';
type Route = `${SiteName} ${Direction}`;

type RouteOf = (head: string) => Route | undefined;

/**
 * Each host advertises a loopback address of its own, and ports that end like the usual ones, because
 * etcd-syncer looks for the peer port of a member without a leader next to its client port.
 */
const PORTS = { client: 11_379, peer: 11_380, learner: 11_390 } as const;

/**
 * The links between etcd-syncer and each site. Every advertised URL is a relay, which tells from a
 * connection's first bytes who dialed. Traffic among members, or among instances, is never cut.
 */
export class Network implements AsyncDisposable {
  readonly #relays = new Map<FaultLink, RouteOf>();
  readonly #siteByUrl = new Map<string, SiteName>();
  readonly #cuts = new Set<Route | undefined>();

  /** Returns the URLs that a member advertises for the ports on which it listens. */
  async exposeMember(
    site: SiteName,
    clientPort: number,
    peerPort: number,
  ): Promise<{ client: string; peer: string }> {
    const host = hostFor(peerPort);
    const routeOf: RouteOf = head => (isFromEtcd(head) ? undefined : `${site} outbound`);
    const client = await this.#relay(host, PORTS.client, clientPort, routeOf);
    const peer = await this.#relay(host, PORTS.peer, peerPort, routeOf);
    this.#siteByUrl.set(peer, site);
    return { client, peer };
  }

  /** Returns the URL that an instance advertises for the learner's port, or for one after it. */
  async exposeInstance(learnerPort: number, offset = 0): Promise<string> {
    let caller: SiteName | undefined;
    return await this.#relay(
      hostFor(learnerPort),
      PORTS.learner + offset,
      learnerPort + offset,
      head => {
        if (!isFromEtcd(head)) return undefined;
        // Probes and lease requests do not name their sender, but a port serves one site at a time.
        caller = this.#siteByUrl.get(/^X-PeerURLs: (\S+)/im.exec(head)?.[1] ?? '') ?? caller;
        return caller && `${caller} inbound`;
      },
    );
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

  async #relay(host: string, port: number, targetPort: number, routeOf: RouteOf): Promise<string> {
    const relay = await FaultLink.start(`http://127.0.0.1:${targetPort}`, {
      address: { host, port },
    });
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

/** No other test has the port, so none has this address. */
function hostFor(port: number): string {
  return `127.1.${port >> 8}.${port & 255}`;
}

function isFromEtcd(head: string): boolean {
  return head.includes('User-Agent: Go-http-client');
}
