import { SyncerError } from '../base/errors/errors.ts';
import { Connections } from '../base/http/connections.ts';
import type { Logger } from '../base/logger.ts';
import type { TlsSource } from '../base/tls/tls.ts';
import { startTicking, type Ticker } from '../base/util/pause.ts';
import { retry } from '../base/util/retry.ts';
import type { Message } from '../etcd/wire/types.ts';
import { ALL_PEERS, type AllowedPeers } from './allowed-peers.ts';
import { STEERING_INTERVAL_MS } from './dial-steering.ts';
import { STRAGGLER_MS } from './discovery.ts';
import { DuplicateIdDetector } from './duplicate-id-detector.ts';
import { MembersPoll } from './members-poll.ts';
import { Peer } from './peer.ts';
import type { PeerHttp } from './peer-http.ts';
import { Routes } from './routes.ts';
import { PeerServer } from './server.ts';
import { TermVerifier } from './term-verifier.ts';
import {
  DEFAULT_LIMITS,
  newTransportStats,
  type PeerMember,
  type PeerStatus,
  type TransportEvents,
  type TransportIdentity,
  type TransportLimits,
} from './types.ts';
import { peerPortQueue } from './verify-peer-urls.ts';
import { VersionCache } from './version-cache.ts';

/*
 * etcd's peer protocol (rafthttp), as spoken to the members of the source. Start here, then read
 * peer.ts. The transport delivers messages and makes no raft decisions.
 */

/** How long members have to dial the peer port before `onNotDialed` fires. */
const NOT_DIALED_TIMEOUT_MS = 5_000;

interface TransportOptions {
  readonly identity: TransportIdentity;
  readonly listenUrls: readonly string[];
  readonly snapshotDir: string;
  readonly http: PeerHttp;
  readonly tls: TlsSource;
  readonly logger: Logger;
  readonly events: TransportEvents;
  /**
   * True while received entries are waiting for the disk, so that further ones should be read more
   * slowly.
   */
  readonly isCongested?: () => boolean;
  /** A fallback for finding the source's peer URLs when no known URL responds. */
  readonly findPeers?: () => Promise<readonly string[]>;
  /** Defaults to ALL_PEERS. */
  readonly allowedPeers?: AllowedPeers;
  /** Called with the error each time startup is retried. */
  readonly onRetry?: (error: SyncerError) => void;
  /** Overrides for DEFAULT_LIMITS. */
  readonly limits?: Partial<TransportLimits>;
}

/** Owns the peer port and the streams to all members of the source. */
export class Transport {
  readonly stats = newTransportStats();
  readonly #options: TransportOptions;
  readonly #limits: TransportLimits;
  readonly #peers = new Map<bigint, Peer>();
  readonly #versions: VersionCache;
  readonly #members: MembersPoll;
  readonly #routes: Routes;
  readonly #server: PeerServer;
  readonly #terms: TermVerifier;
  readonly #duplicateId = new DuplicateIdDetector();
  #running = false;
  #isDialed = false;
  #dialTimer: NodeJS.Timeout | undefined;
  #steeringTimer: Ticker | undefined;

  constructor(options: TransportOptions) {
    this.#options = options;
    this.#limits = { ...DEFAULT_LIMITS, ...options.limits };
    const { http, tls, logger, events, identity, snapshotDir } = options;
    const members = (): PeerMember[] => [...this.#peers.values()].map(peer => peer.member);
    this.#versions = new VersionCache(http, members, events, identity.clusterId);
    this.#members = new MembersPoll({
      http,
      clusterId: identity.clusterId,
      peers: () => members().sort(({ id }) => (id === this.#versions.leader ? -1 : 0)),
      findPeers: options.findPeers ?? (async () => []),
      onMembers: listed => events.onMembers(listed),
    });
    const onUntrustedPeer = (error: SyncerError): void => events.onUntrustedPeer(error);
    this.#terms = new TermVerifier(logger, onUntrustedPeer);
    const connections = new Connections(this.#limits.maxConnections);
    this.#routes = new Routes({
      identity,
      limits: this.#limits,
      versions: this.#versions,
      stats: this.stats,
      logger,
      snapshotDir,
      terms: this.#terms,
      isPeer: id => this.#peers.has(id),
      admitsStream: (id, request) =>
        this.#peers.get(id)?.steering.admits(request, performance.now()) === true,
      protectSocket: socket => connections.protect(socket),
      onStream: (id, kind, response) => {
        this.#isDialed = true;
        this.#peers.get(id)?.attach(kind, response);
      },
      onMessage: message => this.#peers.get(message.from)?.receive(message),
      onSnapshot: (message, file) => events.onSnapshot(message, file),
      onSnapshotRefused: (error, waitMs) => events.onSnapshotRefused(error, waitMs),
      onSnapshotStarted: transfer => events.onSnapshotStarted?.(transfer),
      onSnapshotAccepted: async () => await events.onSnapshotAccepted?.(),
    });
    const allowed = options.allowedPeers ?? ALL_PEERS;
    this.#server = new PeerServer(
      { tls, logger, connections, allowed, onUntrustedPeer },
      (request, response) => this.#routes.handle(request, response),
    );
  }

  /** The peer port, while it is open. */
  get server(): PeerServer | undefined {
    return this.#running ? this.#server : undefined;
  }

  /** True once any member has opened a stream to the peer port. */
  get isDialed(): boolean {
    return this.#isDialed;
  }

  get isReceivingSnapshot(): boolean {
    return this.#routes.isReceivingSnapshot;
  }

  /** Bytes received of the current or last snapshot. */
  get snapshotBytes(): number {
    return this.#routes.snapshotBytes;
  }

  /**
   * True while a member has a stream open to the peer port, which shows that a snapshot can get
   * through too.
   */
  get isServing(): boolean {
    return this.peers().some(peer => peer.servedMessageStream);
  }

  /**
   * Fetches the members' versions, then listens and dials. Retries while the source is unreachable.
   * Throws LISTEN_FAILED.
   */
  async start(members: readonly PeerMember[], signal: AbortSignal): Promise<void> {
    const { logger, listenUrls } = this.#options;
    for (const member of members) this.#addPeer(member);
    await retry(
      async () => {
        if (await this.#versions.poll(STRAGGLER_MS)) return;
        // All members may have moved since they were looked up.
        await this.#members.poll();
        const text = `no member of the primary reported its version: ${this.#versions.failure}`;
        throw new SyncerError('SOURCE_UNREACHABLE', text);
      },
      {
        logger,
        signal,
        what: "get the primary's version",
        isPermanent: () => false,
        onRetry: error => this.#options.onRetry?.(error),
      },
    );
    await peerPortQueue.run(() => {
      signal.throwIfAborted();
      return this.#server.listen(listenUrls);
    });
    this.#running = true;
    this.#dialTimer = setTimeout(() => {
      if (!this.#isDialed) this.#options.events.onNotDialed();
    }, NOT_DIALED_TIMEOUT_MS);
    this.#steeringTimer = startTicking(() => {
      for (const peer of this.#peers.values()) peer.steer();
    }, STEERING_INTERVAL_MS);
    // Both run until stopped and handle their own errors.
    void this.#versions.run();
    void this.#members.run();
    for (const peer of this.#peers.values()) peer.start();
  }

  /**
   * Applies a membership change: dials new members, drops removed ones, and redials those whose
   * URLs changed.
   */
  setPeers(members: readonly PeerMember[]): void {
    for (const [id, peer] of this.#peers) {
      const wanted = members.find(member => member.id === id);
      if (wanted !== undefined && sameUrls(wanted, peer.member)) continue;
      peer.stop();
      this.#peers.delete(id);
    }
    for (const member of members) if (!this.#peers.has(member.id)) this.#addPeer(member);
  }

  /** Sets the leader, whose /version response is served as this node's own. */
  setLeader(id: bigint): void {
    this.#versions.leader = id;
  }

  send(messages: readonly Message[]): void {
    for (const message of messages) {
      const peer = this.#peers.get(message.to);
      if (peer === undefined) this.stats.droppedMessages += 1;
      else peer.send(message);
    }
  }

  /** True if a further message to the member would not displace others. */
  hasRoomFor(id: bigint): boolean {
    return this.#peers.get(id)?.hasRoom === true;
  }

  peers(): PeerStatus[] {
    return [...this.#peers.values()].map(peer =>
      peer.status(this.#versions.versionOf(peer.member.id)),
    );
  }

  async stop(): Promise<void> {
    this.#running = false;
    clearTimeout(this.#dialTimer);
    this.#steeringTimer?.stop();
    this.#versions.stop();
    this.#members.stop();
    this.#terms.stop();
    for (const peer of this.#peers.values()) peer.stop();
    await this.#server.close();
    this.#options.http.close();
  }

  #addPeer(member: PeerMember): void {
    const { identity, http, logger, events, isCongested = () => false } = this.#options;
    if (member.id === identity.memberId) return;
    const peer = new Peer({
      member,
      identity,
      http,
      version: () => this.#versions.serverVersion ?? '3.4.0',
      stats: this.stats,
      logger,
      isCongested,
      onVersion: version => this.#versions.learnVersion(member.id, version),
      onMessage: message => {
        this.#terms.recordTrusted(message);
        events.onMessage(message);
      },
      onPartialAppend: () => events.onPartialAppend(),
      isReceivingSnapshot: () => this.isReceivingSnapshot,
      onRemoved: by => events.onRemoved(by),
      onStreamLost: (kind, lifetimeMs) => {
        if (kind === 'msgapp') events.onAppendsLost(member.id);
        if (this.#duplicateId.streamLost(lifetimeMs, performance.now())) events.onDuplicateId();
      },
    });
    this.#peers.set(member.id, peer);
    if (this.#running) peer.start();
  }
}

function sameUrls(a: PeerMember, b: PeerMember): boolean {
  return (
    a.peerUrls.length === b.peerUrls.length && a.peerUrls.every((url, i) => url === b.peerUrls[i])
  );
}
