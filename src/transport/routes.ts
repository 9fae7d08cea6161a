import type { IncomingMessage, ServerResponse } from 'node:http';
import type { Socket } from 'node:net';
import { errorText } from '../base/errors/errors.ts';
import { pathOf } from '../base/http/requests.ts';
import type { Logger } from '../base/logger.ts';
import { remoteAddressOf } from '../base/net/addresses.ts';
import { WireError } from '../etcd/wire/cursor.ts';
import type { Message } from '../etcd/wire/types.ts';
import { hasPeerCertificate } from './allowed-peers.ts';
import { MessageReceiver } from './message-receiver.ts';
import { formatId } from './peer-http.ts';
import { SNAPSHOT_PATH } from './server.ts';
import { SnapshotRoute } from './snapshot-route.ts';
import type { TermVerifier } from './term-verifier.ts';
import type {
  StreamKind,
  TransportEvents,
  TransportIdentity,
  TransportLimits,
  TransportStats,
} from './types.ts';
import type { VersionCache } from './version-cache.ts';

const STREAM_PATH = /^\/raft\/stream\/(msgapp|message)\/([0-9a-f]{1,16})$/;
const ID = /^[0-9a-f]{1,16}$/;

interface RoutesOptions {
  readonly identity: TransportIdentity;
  readonly versions: VersionCache;
  readonly stats: TransportStats;
  readonly limits: TransportLimits;
  readonly logger: Logger;
  readonly snapshotDir: string;
  readonly terms: TermVerifier;
  readonly isPeer: (id: bigint) => boolean;
  /**
   * Keeps a member's connection from being evicted when the port reaches its connection limit. Call
   * the returned function when the request ends.
   */
  readonly protectSocket: (socket: Socket) => () => void;
  /** False if the member should try the next advertised URL. */
  readonly admitsStream: (id: bigint, request: IncomingMessage) => boolean;
  readonly onStream: (id: bigint, kind: StreamKind, response: ServerResponse) => void;
  readonly onMessage: (message: Message) => void;
  readonly onSnapshot: (message: Message, file: string) => Promise<void>;
  readonly onSnapshotRefused: TransportEvents['onSnapshotRefused'];
  readonly onSnapshotStarted: TransportEvents['onSnapshotStarted'];
  readonly onSnapshotAccepted: TransportEvents['onSnapshotAccepted'];
}

/**
 * The request handlers of the learner's peer port, which the source's members dial as they would
 * any etcd peer. Two statuses are never sent, because a member takes them to mean that it was
 * removed, and shuts down: 403 for a message and 410 for a stream.
 */
export class Routes {
  readonly #options: RoutesOptions;
  readonly #messages: MessageReceiver;
  readonly #snapshots: SnapshotRoute;

  constructor(options: RoutesOptions) {
    this.#options = options;
    const { limits } = options;
    this.#messages = new MessageReceiver(limits.maxMessageBytes, limits.maxInFlightBytes);
    this.#snapshots = new SnapshotRoute({
      ...options,
      receiver: { ...limits, dir: options.snapshotDir, isPeer: options.isPeer },
      refusalMs: limits.snapshotRefusalMs,
      onRefused: options.onSnapshotRefused,
      onStarted: options.onSnapshotStarted,
      onAccepted: options.onSnapshotAccepted,
      refuse: (response, status, reason) => this.#refuse(response, status, reason),
    });
  }

  get isReceivingSnapshot(): boolean {
    return this.#snapshots.isBusy;
  }

  get snapshotBytes(): number {
    return this.#snapshots.receivedBytes;
  }

  handle(request: IncomingMessage, response: ServerResponse): void {
    const { logger } = this.#options;
    request.on('error', error => logger.debug({ reason: errorText(error) }, 'request interrupted'));
    response.on('error', error =>
      logger.debug({ reason: errorText(error) }, 'response interrupted'),
    );
    const path = pathOf(request);
    const stream = STREAM_PATH.exec(path);
    if (stream !== null)
      this.#handleStream(request, response, stream[1] as StreamKind, stream[2] ?? '');
    else if (path === '/raft') this.#handleMessage(request, response);
    else if (path === SNAPSHOT_PATH) this.#handleSnapshot(request, response);
    else if (request.method !== 'GET') this.#refuse(response, 405, 'Method Not Allowed');
    else this.#handleGet(path, response);
  }

  #handleGet(path: string, response: ServerResponse): void {
    const { versions } = this.#options;
    if (path === '/raft/probing') {
      sendJson(response, JSON.stringify({ OK: true, Now: new Date().toISOString() }));
    } else if (path === '/version') {
      const { body } = versions;
      if (body === undefined)
        this.#refuse(response, 503, 'version of the cluster is not known yet');
      else sendJson(response, body);
    } else if (path === '/members' || path === '/downgrade/enabled') {
      // On a 503 the caller tries the next member. A cached response could be stale, and a newly
      // added member trusts the first list that it gets and exits if it is not on it.
      this.#refuse(response, 503, 'not known here, ask another member');
    } else {
      this.#refuse(response, 404, '404 page not found');
    }
  }

  /**
   * Makes the same checks, in the same order, as streamHandler.ServeHTTP (etcd rafthttp/http.go),
   * except for the 410.
   */
  #handleStream(
    request: IncomingMessage,
    response: ServerResponse,
    kind: StreamKind,
    hex: string,
  ): void {
    const { identity, isPeer, admitsStream, onStream, versions } = this.#options;
    const id = BigInt(`0x${hex}`);
    const version = versions.serverVersion;
    if (request.method !== 'GET') this.#refuse(response, 405, 'Method Not Allowed');
    else if (!this.#isSameCluster(request)) this.#refuse(response, 412, 'cluster ID mismatch');
    else if (!isPeer(id)) this.#refuse(response, 404, 'error sender not found');
    else if (request.headers['x-raft-to'] !== formatId(identity.memberId))
      this.#refuse(response, 412, 'to field mismatch');
    else if (version === undefined)
      this.#refuse(response, 503, 'version of the cluster is not known yet');
    else if (!admitsStream(id, request)) this.#refuse(response, 503, 'use another peer URL');
    else {
      this.#protect(request, response);
      response.writeHead(200, {
        'X-Server-Version': version,
        'X-Etcd-Cluster-ID': formatId(identity.clusterId),
      });
      response.flushHeaders();
      onStream(id, kind, response);
    }
  }

  #handleMessage(request: IncomingMessage, response: ServerResponse): void {
    if (!this.#validatePost(request, response)) return;
    if (this.#isFromPeer(request)) this.#protect(request, response);
    this.#receiveMessage(request, response).catch((error: unknown) => {
      if (error instanceof WireError) this.#refuse(response, 400, error.message);
      else this.#refuse(response, 503, errorText(error));
    });
  }

  /**
   * Only messages from senders authenticated by TLS are processed. Others get the same response but
   * are dropped. That is safe: raft tolerates loss, and members POST only while the dialed streams
   * are down.
   */
  async #receiveMessage(request: IncomingMessage, response: ServerResponse): Promise<void> {
    const { stats, isPeer, versions, onMessage, logger } = this.#options;
    if (!hasPeerCertificate(request)) {
      await this.#dropMessage(request, response);
      return;
    }
    const { message, bytes } = await this.#messages.receive(request);
    this.#acknowledge(bytes, response);
    if (!isPeer(message.from)) {
      stats.refusedRequests += 1;
      return;
    }
    versions.learnVersion(message.from, request.headers['x-server-version']);
    try {
      onMessage(message);
    } catch (error) {
      logger.error({ code: 'INTERNAL', error }, 'failed to handle a message');
    }
  }

  async #dropMessage(request: IncomingMessage, response: ServerResponse): Promise<void> {
    const { stats, isPeer, terms } = this.#options;
    const { message, bytes } = await this.#messages.receiveHead(request);
    this.#acknowledge(bytes, response);
    stats.refusedRequests += 1;
    if (isPeer(message.from)) terms.recordUntrusted(message, remoteAddressOf(request.socket) ?? '');
  }

  #acknowledge(bytes: number, response: ServerResponse): void {
    const { stats } = this.#options;
    stats.receivedBytes += bytes;
    stats.receivedMessages += 1;
    response.writeHead(204).end();
  }

  #handleSnapshot(request: IncomingMessage, response: ServerResponse): void {
    if (!this.#validatePost(request, response)) return;
    if (!this.#isFromPeer(request)) {
      this.#refuse(response, 404, 'error sender not found');
      return;
    }
    this.#protect(request, response);
    this.#snapshots.handle(request, response);
  }

  #validatePost(request: IncomingMessage, response: ServerResponse): boolean {
    if (request.method !== 'POST') this.#refuse(response, 405, 'Method Not Allowed');
    else if (!this.#isSameCluster(request)) this.#refuse(response, 412, 'cluster ID mismatch');
    else return true;
    return false;
  }

  #isSameCluster(request: IncomingMessage): boolean {
    return request.headers['x-etcd-cluster-id'] === formatId(this.#options.identity.clusterId);
  }

  /** Members identify themselves in every POST (etcd rafthttp/util.go createPostRequest). */
  #isFromPeer(request: IncomingMessage): boolean {
    const from = request.headers['x-server-from'];
    return typeof from === 'string' && ID.test(from) && this.#options.isPeer(BigInt(`0x${from}`));
  }

  /**
   * Keeps this connection from being evicted at the connection limit until the response is
   * finished.
   */
  #protect(request: IncomingMessage, response: ServerResponse): void {
    response.once('close', this.#options.protectSocket(request.socket));
  }

  #refuse(response: ServerResponse, status: number, reason: string): void {
    this.#options.stats.refusedRequests += 1;
    if (response.headersSent || response.destroyed) return;
    response.writeHead(status, {
      'Content-Type': 'text/plain; charset=utf-8',
      Connection: 'close',
    });
    response.end(`${reason}\n`);
  }
}

export function sendJson(response: ServerResponse, body: string): void {
  response.writeHead(200, { 'Content-Type': 'application/json' }).end(body);
}
