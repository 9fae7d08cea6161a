import type { IncomingMessage, ServerResponse } from 'node:http';
import type { Socket } from 'node:net';
import { errorText } from '../../base/errors/errors.ts';
import { readBody } from '../../base/http/reply.ts';
import { pathOf } from '../../base/http/requests.ts';
import type { Logger } from '../../base/logger.ts';
import type { Member } from '../../base/model/changes.ts';
import { encodeMemberJson } from '../../etcd/wire/conf-change.ts';
import type { Message } from '../../etcd/wire/types.ts';
import { MessageReceiver } from '../../transport/message-receiver.ts';
import { formatId } from '../../transport/peer-http.ts';
import { sendJson } from '../../transport/routes.ts';
import type { StreamKind } from '../../transport/types.ts';
import { INSTANCE_PATH, type InstanceInfo } from '../member-lists/instance-info.ts';

const STREAM_PATH = /^\/raft\/stream\/(msgapp|message)\/([0-9a-f]{1,16})$/;
const PROMOTE_PATH = /^\/members\/promote\/(\d{1,20})$/;
/**
 * Keepalives and TTL queries. These paths are forwarded to the source, so they must match exactly.
 */
const LEASE_PATHS: ReadonlySet<string> = new Set(['/leases', '/leases/internal']);
const ID = /^[0-9a-f]{1,16}$/;
/** Larger than any message that a member posts while it has no stream. */
const MAX_BODY_BYTES = 64 * 1024 * 1024;
/** The posted messages that are read carry no data. */
const MAX_READ_BYTES = 16 * 1024;

/**
 * The source leader's response to a lease request: `not found` if the lease no longer exists,
 * undefined if there is no usable response.
 */
export type LeaseResponse = Uint8Array | 'not found' | undefined;

/** On any other response, a member retries in a tight loop (etcd, promoteMemberHTTP). */
const PROMOTE_ERRORS = {
  'not found': [404, 'membership: ID not found'],
  'not a learner': [412, 'membership: can only promote a learner member'],
  'not ready': [412, 'etcdserver: can only promote a learner member which is in sync with leader'],
} as const;

/** The members after a learner's promotion, or why there was none. */
export type PromoteResponse = readonly Member[] | keyof typeof PROMOTE_ERRORS;

export interface VirtualMemberRoutesOptions {
  readonly clusterId: bigint;
  readonly isVirtual: (id: bigint) => boolean;
  readonly isMember: (id: bigint) => boolean;
  /** The real members' etcd version, as served at /version; undefined until one has responded. */
  readonly version: () => { readonly server: string; readonly body: string } | undefined;
  /**
   * Forwards a lease request to the source's leader. Resolves to undefined if there is no leader or
   * forwarding is not allowed.
   */
  readonly forwardLeaseRequest: (path: string, requestBody: Uint8Array) => Promise<LeaseResponse>;
  /** Never rejects. */
  readonly promoteLearner: (id: bigint) => Promise<PromoteResponse>;
  /** Absent, or returns undefined, without --ha. */
  readonly describeInstance?: (() => InstanceInfo | undefined) | undefined;
  readonly logger: Logger;
  /** Called when a member's request starts. The returned function is called when it ends. */
  readonly serveMember: (socket: Socket) => () => void;
  /** Called when a member posts a message. Returns a receiver, unless it is to be discarded. */
  readonly onPost?: (from: bigint) => ((message: Message) => void) | undefined;
  /** False if the member should try the virtual member's next URL. */
  readonly admitsStream?: (from: bigint, to: bigint, request: IncomingMessage) => boolean;
  readonly onStream: (from: bigint, to: bigint, kind: StreamKind, response: ServerResponse) => void;
}

/**
 * The etcd peer API of the virtual members, which the standby's real members call.
 *
 * As in transport/routes.ts, two responses are never sent, because they make a member shut down:
 * 403 to a message and 410 to a stream.
 */
export class VirtualMemberRoutes {
  readonly #options: VirtualMemberRoutesOptions;
  readonly #receiver = new MessageReceiver(MAX_READ_BYTES, MAX_BODY_BYTES);

  constructor(options: VirtualMemberRoutesOptions) {
    this.#options = options;
  }

  handle(request: IncomingMessage, response: ServerResponse): void {
    const { logger } = this.#options;
    request.on('error', error =>
      logger.debug({ reason: errorText(error) }, 'peer request aborted'),
    );
    response.on('error', error =>
      logger.debug({ reason: errorText(error) }, 'peer response aborted'),
    );
    const path = pathOf(request);
    const [, kind, from] = STREAM_PATH.exec(path) ?? [];
    const [, promoted] = PROMOTE_PATH.exec(path) ?? [];
    if (kind !== undefined && from !== undefined) {
      this.#stream(request, response, kind as StreamKind, BigInt(`0x${from}`));
    } else if (path === '/raft') this.#message(request, response);
    else if (LEASE_PATHS.has(path)) void this.#leases(path, request, response);
    else if (promoted !== undefined && request.method === 'POST')
      void this.#promote(BigInt(promoted), response);
    else if (request.method !== 'GET') replyError(response, 405, 'Method Not Allowed');
    else if (path === INSTANCE_PATH) this.#instance(request, response);
    else this.#get(path, response);
  }

  /** The member that forwards this request has checked its client's permission. */
  async #promote(id: bigint, response: ServerResponse): Promise<void> {
    const result = await this.#options.promoteLearner(id);
    if (typeof result !== 'string') return sendJson(response, `[${result.map(encodeMemberJson)}]`);
    const [status, reason] = PROMOTE_ERRORS[result];
    replyError(response, status, reason);
  }

  #instance(request: IncomingMessage, response: ServerResponse): void {
    const info = this.#options.describeInstance?.();
    if (info === undefined) replyError(response, 404, '404 page not found');
    else if (!this.#isSameCluster(request)) replyError(response, 412, 'cluster ID mismatch');
    else sendJson(response, JSON.stringify(info));
  }

  #get(path: string, response: ServerResponse): void {
    const version = this.#options.version();
    if (path === '/raft/probing') {
      sendJson(response, JSON.stringify({ OK: true, Now: new Date().toISOString() }));
    } else if (path === '/version' && version !== undefined) sendJson(response, version.body);
    else if (['/version', '/members', '/downgrade/enabled'].includes(path)) {
      replyError(response, 503, 'not known here, ask another member');
    } else replyError(response, 404, '404 page not found');
  }

  /**
   * Performs the checks of streamHandler.ServeHTTP (etcd rafthttp/http.go), except that it never
   * responds with 410.
   */
  #stream(
    request: IncomingMessage,
    response: ServerResponse,
    kind: StreamKind,
    from: bigint,
  ): void {
    const { isVirtual, isMember, version, serveMember, clusterId, onStream } = this.#options;
    const to = request.headers['x-raft-to'];
    const target = typeof to === 'string' && ID.test(to) ? BigInt(`0x${to}`) : undefined;
    const running = version();
    if (request.method !== 'GET') replyError(response, 405, 'Method Not Allowed');
    else if (!this.#isSameCluster(request)) replyError(response, 412, 'cluster ID mismatch');
    else if (!isMember(from)) replyError(response, 404, 'error sender not found');
    else if (target === undefined || !isVirtual(target))
      replyError(response, 412, 'to field mismatch');
    else if (running === undefined) replyError(response, 503, 'version is not known yet');
    else if (this.#options.admitsStream?.(from, target, request) === false)
      replyError(response, 503, 'use another peer URL');
    else {
      response.once('close', serveMember(request.socket));
      response.writeHead(200, {
        'X-Server-Version': running.server,
        'X-Etcd-Cluster-ID': formatId(clusterId),
      });
      response.flushHeaders();
      response.socket?.setNoDelay(true);
      onStream(from, target, kind, response);
    }
  }

  /**
   * Serves the keepalives and TTL queries that members forward to their leader (etcd
   * lease/leasehttp).
   */
  async #leases(path: string, request: IncomingMessage, response: ServerResponse): Promise<void> {
    try {
      const result = await this.#options.forwardLeaseRequest(path, await readBody(request));
      // A 404 tells the client that its lease has expired, so send one only if the source did.
      if (result === undefined)
        replyError(response, 503, 'the leader of the primary cannot be asked');
      else if (result === 'not found') replyError(response, 404, 'lease not found');
      else response.writeHead(200, { 'Content-Type': 'application/protobuf' }).end(result);
    } catch (error) {
      replyError(response, 503, errorText(error));
    }
  }

  #message(request: IncomingMessage, response: ServerResponse): void {
    if (request.method !== 'POST') replyError(response, 405, 'Method Not Allowed');
    else if (!this.#isSameCluster(request)) replyError(response, 412, 'cluster ID mismatch');
    else {
      const from = request.headers['x-server-from'];
      const isId = typeof from === 'string' && ID.test(from);
      const deliver = isId ? this.#options.onPost?.(BigInt(`0x${from}`)) : undefined;
      if (deliver === undefined) discard(request, response);
      else void this.#receive(request, response, deliver);
    }
  }

  async #receive(
    request: IncomingMessage,
    response: ServerResponse,
    deliver: (message: Message) => void,
  ): Promise<void> {
    try {
      deliver((await this.#receiver.receive(request)).message);
      response.writeHead(204).end();
    } catch (error) {
      replyError(response, 400, errorText(error));
    }
  }

  #isSameCluster(request: IncomingMessage): boolean {
    return request.headers['x-etcd-cluster-id'] === formatId(this.#options.clusterId);
  }
}

/** Members post only while they have no stream, and raft retransmits what is lost. */
function discard(request: IncomingMessage, response: ServerResponse): void {
  let bytes = 0;
  request.on('data', (chunk: Buffer) => {
    bytes += chunk.length;
    if (bytes > MAX_BODY_BYTES) request.destroy();
  });
  request.once('end', () => response.writeHead(204).end());
}

function replyError(response: ServerResponse, status: number, reason: string): void {
  response.writeHead(status, {
    'Content-Type': 'text/plain; charset=utf-8',
    // A member repeats a failed keepalive at once, which must not cost a TLS handshake each time.
    ...(!response.req.readableEnded && { Connection: 'close' }),
  });
  response.end(`${reason}\n`);
}
