import { placeMember } from '../../kit/cluster.ts';
import { FaultLink } from '../../kit/fault-link.ts';
import { LOOPBACK } from '../../kit/machine.ts';
import { freePortRange } from '../../kit/ports.ts';
import type { SiteName } from '../../kit/sites/addresses.ts';
import {
  DIRECTIONS,
  type Direction,
  type GatewayHost,
  type InstanceHost,
  type MemberHost,
  type Network,
  type OperatorHost,
  VIRTUAL_PORTS,
  type VirtualPort,
} from './network.ts';

type Route = `${SiteName} ${Direction}`;

type RouteOf = (head: string) => Route | undefined;

/**
 * Each host advertises a loopback address of its own, and ports that end like the usual ones, because
 * etcd-syncer looks for the peer port of a member without a leader next to its client port.
 */
const PORTS = { client: 11_379, peer: 11_380, learner: 11_390 } as const;

/**
 * Needs no privileges. Every advertised URL is a relay, which tells from a connection's first bytes
 * who dialed.
 */
export class LoopbackNetwork implements Network {
  readonly #relays = new Map<FaultLink, RouteOf>();
  readonly #siteByUrl = new Map<string, SiteName>();
  readonly #cuts = new Set<Route | undefined>();

  async addMemberHost(site: SiteName): Promise<MemberHost> {
    const placement = await placeMember();
    const host = hostFor(placement.peer.own);
    const routeOf: RouteOf = head => (isFromEtcd(head) ? undefined : `${site} outbound`);
    const clientUrl = await this.#relay(host, PORTS.client, placement.client.own, routeOf);
    const peerUrl = await this.#relay(host, PORTS.peer, placement.peer.own, routeOf);
    this.#siteByUrl.set(peerUrl, site);
    return { placement, clientUrl, peerUrl, flags: [] };
  }

  async addInstanceHost(): Promise<InstanceHost> {
    const port = await freePortRange(1 + VIRTUAL_PORTS);
    const virtualPorts: VirtualPort[] = [];
    for (let offset = 1; offset <= VIRTUAL_PORTS; offset += 1) {
      const advertise = await this.#exposeInstance(port, offset);
      virtualPorts.push({ listen: `http://127.0.0.1:${port + offset}`, advertise });
    }
    return {
      syncerOptions: { peerUrl: `http://127.0.0.1:${port}` },
      learnerUrl: await this.#exposeInstance(port),
      virtualPorts,
      haFlags: [],
    };
  }

  async addGatewayHost(): Promise<GatewayHost> {
    return { machine: LOOPBACK };
  }

  async addOperatorHost(): Promise<OperatorHost> {
    return { launcher: [] };
  }

  get isConnected(): boolean {
    return this.#cuts.size === 0;
  }

  async cut(site: SiteName, directions = DIRECTIONS): Promise<void> {
    for (const direction of directions) this.#cuts.add(`${site} ${direction}`);
    this.#apply();
  }

  /** Here, the ports of a lost site refuse connections instead. */
  async partition(): Promise<void> {}

  async restore(site: SiteName): Promise<void> {
    this.#cuts.delete(`${site} inbound`);
    this.#cuts.delete(`${site} outbound`);
    this.#apply();
  }

  async dropHeld(): Promise<void> {
    for (const relay of this.#relays.keys()) relay.dropHeld();
  }

  /** Makes an advertised URL lead to another server, and closes its connections. */
  redirect(url: string, target: string): void {
    for (const relay of this.#relays.keys()) {
      if (relay.url !== url) continue;
      relay.target = target;
      relay.reset();
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    for (const relay of this.#relays.keys()) await relay[Symbol.asyncDispose]();
  }

  /** Returns the URL that an instance advertises for the learner's port, or for one after it. */
  async #exposeInstance(learnerPort: number, offset = 0): Promise<string> {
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
      if (this.isConnected) relay.set({});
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
