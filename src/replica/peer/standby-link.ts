import { SyncerError } from '../../base/errors/errors.ts';
import { Connections } from '../../base/http/connections.ts';
import type { Logger } from '../../base/logger.ts';
import type { Member } from '../../base/model/changes.ts';
import type { TlsSource } from '../../base/tls/tls.ts';
import type { Message } from '../../etcd/wire/types.ts';
import type { AllowedPeers } from '../../transport/allowed-peers.ts';
import { STRAGGLER_MS } from '../../transport/discovery.ts';
import type { PeerHttp } from '../../transport/peer-http.ts';
import { ServedStream } from '../../transport/served-stream.ts';
import { PeerServer } from '../../transport/server.ts';
import { newTransportStats } from '../../transport/types.ts';
import { VersionCache } from '../../transport/version-cache.ts';
import type { StandbyCluster } from '../cluster/standby-cluster.ts';
import { MemberLink } from './member-link.ts';
import { PostingLink } from './posting-link.ts';
import { VirtualMemberRoutes, type VirtualMemberRoutesOptions } from './routes.ts';

/** How long to wait for the first member to connect. Members dial ten times per second. */
const FIRST_DIAL_TIMEOUT_MS = 10_000;

export interface StandbyLinkEvents {
  onMessage(message: Message): void;
  onConnected(member: bigint): void;
  onDisconnected(member: bigint): void;
  /** The leading virtual member has been removed from the standby. */
  onRemoved(): void;
  /** No member has connected within FIRST_DIAL_TIMEOUT_MS. */
  onNotDialed(): void;
  onStranger(error: SyncerError): void;
}

export interface StandbyLinkOptions
  extends Pick<VirtualMemberRoutesOptions, 'describeInstance' | 'forwardLeaseRequest'> {
  readonly events: StandbyLinkEvents;
  readonly cluster: StandbyCluster;
  readonly listenUrls: readonly string[];
  /** True if the leading virtual member's address belongs to another instance. */
  readonly isLeaderElsewhere?: boolean;
  readonly http: PeerHttp;
  readonly tls: TlsSource;
  readonly allowed: AllowedPeers;
  readonly logger: Logger;
}

/**
 * The raft transport to the standby in replica mode. It listens on the peer ports of the virtual
 * members, and keeps streams to the real ones. Only the first virtual member, the leader,
 * exchanges raft messages.
 */
export class StandbyLink {
  readonly stats = newTransportStats();
  readonly links: ReadonlyMap<bigint, MemberLink | PostingLink>;
  readonly versions: VersionCache;
  readonly #options: StandbyLinkOptions;
  readonly #server: PeerServer;
  #isDialed = false;
  #dialTimer: NodeJS.Timeout | undefined;

  constructor(options: StandbyLinkOptions) {
    const { cluster, http, tls, allowed, logger, events } = options;
    const { clusterId, real, virtual } = cluster;
    this.#options = options;
    this.versions = new VersionCache(http, () => real, { onVersions: () => undefined });
    this.links = new Map(real.map(member => [member.id, this.#createLink(member)]));
    const connections = new Connections();
    const [leader] = virtual;
    const routes = new VirtualMemberRoutes({
      clusterId,
      virtual: new Set(virtual.map(({ id }) => id)),
      isMember: id => this.links.has(id),
      version: () => {
        const { serverVersion: server, body } = this.versions;
        return server === undefined || body === undefined ? undefined : { server, body };
      },
      forwardLeaseRequest: options.forwardLeaseRequest,
      describeInstance: options.describeInstance,
      logger,
      serveMember: socket => connections.protect(socket),
      onPost: from => {
        const link = this.links.get(from);
        if (!(link instanceof MemberLink)) return;
        this.#isDialed = true;
        link.posted();
      },
      onStream: (from, to, kind, response) => {
        this.#isDialed = true;
        // How entries are rewritten depends on the member's etcd version, which may have changed
        // since the last poll.
        this.versions.learnVersion(from, response.req.headers['x-server-version']);
        const link = this.links.get(from);
        if (to === leader.id && link instanceof MemberLink) link.attach(kind, response);
        // The other virtual members exist only to form the majority. Their streams carry nothing
        // but link heartbeats.
        else new ServedStream(kind, response, () => undefined);
      },
    });
    this.#server = new PeerServer(
      { tls, logger, connections, allowed, onUntrustedPeer: error => events.onStranger(error) },
      (request, response) => routes.handle(request, response),
    );
  }

  /**
   * Fetches the members' etcd versions, then starts to listen and dial. Throws STANDBY_UNREACHABLE
   * or LISTEN_FAILED. Does nothing if the link has already been started.
   */
  async start(): Promise<void> {
    if (this.#dialTimer !== undefined) return;
    if (!(await this.versions.poll(STRAGGLER_MS))) {
      const text = `could not read the etcd version of any standby member: ${this.versions.failure}`;
      throw new SyncerError('STANDBY_UNREACHABLE', text);
    }
    await this.#server.listen(this.#options.listenUrls);
    // Polls until it is stopped.
    void this.versions.run();
    for (const link of this.links.values()) link.start();
    this.#dialTimer = setTimeout(() => {
      if (!(this.#isDialed || this.#options.isLeaderElsewhere)) this.#options.events.onNotDialed();
    }, FIRST_DIAL_TIMEOUT_MS);
  }

  async stop(): Promise<void> {
    clearTimeout(this.#dialTimer);
    this.versions.stop();
    for (const link of this.links.values()) link.stop();
    await this.#server.close();
  }

  #createLink(member: Member): MemberLink | PostingLink {
    const { cluster, http, logger, events, isLeaderElsewhere } = this.#options;
    const [{ id: memberId, peerUrls }] = cluster.virtual;
    return new (isLeaderElsewhere ? PostingLink : MemberLink)({
      member,
      identity: { clusterId: cluster.clusterId, memberId, peerUrls },
      http,
      version: () => this.versions.serverVersion ?? '3.5.0',
      stats: this.stats,
      logger,
      onMessage: message => events.onMessage(message),
      onConnected: () => events.onConnected(member.id),
      onDisconnected: () => events.onDisconnected(member.id),
      onRemoved: () => events.onRemoved(),
    });
  }
}

export function notDialed({ virtual }: StandbyCluster): SyncerError {
  const urls = virtual.flatMap(({ peerUrls }) => peerUrls).join(', ');
  const text = `no standby member has connected to ${urls}, the peer URLs of the virtual members`;
  return new SyncerError('STANDBY_NOT_DIALED', text);
}
