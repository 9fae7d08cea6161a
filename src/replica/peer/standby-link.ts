import { SyncerError } from '../../base/errors/errors.ts';
import { Connections } from '../../base/http/connections.ts';
import type { Logger } from '../../base/logger.ts';
import type { Member } from '../../base/model/changes.ts';
import type { TlsSource } from '../../base/tls/tls.ts';
import { startTicking, type Ticker } from '../../base/util/pause.ts';
import type { Message } from '../../etcd/wire/types.ts';
import { inOrderOf } from '../../learner/membership/source-members.ts';
import type { AllowedPeers } from '../../transport/allowed-peers.ts';
import { STEERING_INTERVAL_MS } from '../../transport/dial-steering.ts';
import { STRAGGLER_MS } from '../../transport/discovery.ts';
import type { PeerHttp } from '../../transport/peer-http.ts';
import { ServedStream } from '../../transport/served-stream.ts';
import { PeerServer } from '../../transport/server.ts';
import { newTransportStats } from '../../transport/types.ts';
import { VersionCache } from '../../transport/version-cache.ts';
import { type StandbyCluster, serversOf } from '../member-lists/standby-cluster.ts';
import { MemberLink } from './member-link.ts';
import { PostingLink } from './posting-link.ts';
import { VirtualMemberRoutes, type VirtualMemberRoutesOptions } from './routes.ts';

/** How long to wait for the first member to connect. Members dial ten times per second. */
const FIRST_DIAL_TIMEOUT_MS = 10_000;
/** A member notices a closed stream with its third link heartbeat at the latest, after 5 s. */
const REDIAL_AFTER_MS = 6_000;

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
  extends Pick<
    VirtualMemberRoutesOptions,
    'describeInstance' | 'forwardLeaseRequest' | 'promoteLearner'
  > {
  readonly events: StandbyLinkEvents;
  readonly cluster: StandbyCluster;
  readonly listenUrls: readonly string[];
  /**
   * False for another instance's virtual member. A member that replays its log may dial that one's
   * former URL, and would keep the stream if it was accepted.
   */
  readonly isOwn: (member: Member) => boolean;
  /** This instance's URLs for virtual members on the preferred path. */
  readonly preferredUrls: readonly string[];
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
  readonly versions: VersionCache;
  readonly #options: StandbyLinkOptions;
  readonly #server: PeerServer;
  readonly #links = new Map<bigint, MemberLink | PostingLink>();
  /** One stream from each member to each virtual member that does not lead. */
  readonly #idleStreams = new Set<ServedStream>();
  #redialTimer: NodeJS.Timeout | undefined;
  #steeringTimer: Ticker | undefined;
  #cluster: StandbyCluster;
  #isDialed = false;
  #isStopped = false;
  #dialTimer: NodeJS.Timeout | undefined;

  constructor(options: StandbyLinkOptions) {
    const { cluster, http, tls, allowed, logger, events } = options;
    const { clusterId, virtual } = cluster;
    this.#options = options;
    this.#cluster = cluster;
    this.versions = new VersionCache(http, () => serversOf(this.#cluster), {
      onVersions: () => undefined,
    });
    this.setCluster(cluster);
    const connections = new Connections();
    const [leader] = virtual;
    const routes = new VirtualMemberRoutes({
      clusterId,
      isVirtual: id => this.#cluster.virtual.some(each => each.id === id && options.isOwn(each)),
      isMember: id => this.links.has(id),
      version: () => {
        const { serverVersion: server, body } = this.versions;
        return server === undefined || body === undefined ? undefined : { server, body };
      },
      forwardLeaseRequest: options.forwardLeaseRequest,
      promoteLearner: options.promoteLearner,
      describeInstance: options.describeInstance,
      logger,
      serveMember: socket => connections.protect(socket),
      onPost: from => {
        const link = this.links.get(from);
        if (!(link instanceof MemberLink)) return undefined;
        this.#isDialed = true;
        link.posted();
        return link.readsPosts ? message => link.receivePost(message) : undefined;
      },
      admitsStream: (from, to, request) => {
        const link = this.links.get(from);
        const isSteered = to === leader.id && link instanceof MemberLink;
        return !isSteered || link.steering.admits(request, performance.now());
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
        else {
          const stream = new ServedStream(kind, response, () => this.#idleStreams.delete(stream));
          if (kind === 'msgapp') this.#idleStreams.add(stream);
        }
      },
    });
    this.#server = new PeerServer(
      { tls, logger, connections, allowed, onUntrustedPeer: error => events.onStranger(error) },
      (request, response) => routes.handle(request, response),
    );
  }

  get cluster(): StandbyCluster {
    return this.#cluster;
  }

  get links(): ReadonlyMap<bigint, MemberLink | PostingLink> {
    return this.#links;
  }

  get usesFallbackPath(): boolean {
    return [...this.#links.values()].some(({ path }) => path?.preferredUrl !== undefined);
  }

  /**
   * Follows a membership change for which `keepsConnections` holds. The other streams stay open,
   * because a member refuses the next change until it has been connected to its peers for 5 s.
   */
  setCluster(cluster: StandbyCluster): void {
    if (this.#isStopped) return;
    this.#cluster = cluster;
    const servers = serversOf(cluster);
    for (const [id, link] of this.#links) {
      if (servers.some(member => member.id === id)) continue;
      this.#links.delete(id);
      link.stop();
    }
    for (const member of servers.filter(({ id }) => !this.#links.has(id))) {
      const link = this.#createLink(member);
      this.#links.set(member.id, link);
      if (this.#dialTimer !== undefined) link.start();
    }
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
    this.scheduleRedial();
    this.#steeringTimer = startTicking(() => {
      for (const link of this.links.values()) if (link instanceof MemberLink) link.steer();
    }, STEERING_INTERVAL_MS);
    this.#dialTimer = setTimeout(() => {
      if (!(this.#isDialed || this.#options.isLeaderElsewhere)) this.#options.events.onNotDialed();
    }, FIRST_DIAL_TIMEOUT_MS);
  }

  /**
   * An adoption reads streams in the name of virtual members. When those close, etcd counts these
   * members as inactive until it next dials them, and refuses changes with "unhealthy cluster".
   */
  scheduleRedial(): void {
    clearTimeout(this.#redialTimer);
    this.#redialTimer = setTimeout(() => {
      for (const stream of this.#idleStreams) stream.end();
    }, REDIAL_AFTER_MS).unref();
  }

  async stop(): Promise<void> {
    this.#isStopped = true;
    clearTimeout(this.#dialTimer);
    clearTimeout(this.#redialTimer);
    this.#steeringTimer?.stop();
    this.versions.stop();
    for (const link of this.links.values()) link.stop();
    await this.#server.close();
  }

  get #hasMajority(): boolean {
    const { real } = this.#cluster;
    return 2 * real.filter(({ id }) => this.#links.get(id)?.isEstablished).length > real.length;
  }

  #createLink(member: Member): MemberLink | PostingLink {
    const { cluster, http, logger, events, isLeaderElsewhere } = this.#options;
    const [{ id: memberId, peerUrls }] = cluster.virtual;
    return new (isLeaderElsewhere ? PostingLink : MemberLink)({
      member,
      identity: { clusterId: cluster.clusterId, memberId, peerUrls },
      ownUrls: () => inOrderOf(this.#options.preferredUrls, this.#cluster.virtual[0].peerUrls),
      hasMajority: () => this.#hasMajority,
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
