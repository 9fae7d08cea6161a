import type { IncomingMessage, ServerResponse } from 'node:http';
import type { Socket } from 'node:net';
import { errorText } from '../../base/errors/errors.ts';
import { readBody } from '../../base/http/reply.ts';
import { pathOf } from '../../base/http/requests.ts';
import type { Logger } from '../../base/logger.ts';
import { formatId } from '../../transport/peer-http.ts';
import type { StreamKind } from '../../transport/types.ts';

const STREAM_PATH = /^\/raft\/stream\/(msgapp|message)\/([0-9a-f]{1,16})$/;
const PROMOTE_PATH = /^\/members\/promote\/(\d{1,20})$/;
/** Keepalives and TTL queries. These paths are requested at the source, so they must match exactly. */
const LEASE_PATHS: ReadonlySet<string> = new Set(['/leases', '/leases/internal']);
const ID = /^[0-9a-f]{1,16}$/;
/** Longer than any message that a member posts while it has no stream. */
const MAX_BODY_BYTES = 64 * 1024 * 1024;

/** The source leader's response about a lease. `not found` = the lease has ended; undefined = nothing is known. */
export type LeaseResponse = Uint8Array | 'not found' | undefined;

export interface OwnRoutesOptions {
  readonly clusterId: bigint;
  /** Our members of the standby. */
  readonly own: ReadonlySet<bigint>;
  readonly isMember: (id: bigint) => boolean;
  /** The release of the real members, as they say it at /version; undefined = none has said it yet. */
  readonly version: () => { readonly server: string; readonly body: string } | undefined;
  /** Passes a question about a lease on to the source's leader; undefined = there is none now, or it may not be asked. */
  readonly askLeases: (path: string, question: Uint8Array) => Promise<LeaseResponse>;
  readonly logger: Logger;
  /** Called when a member's request begins; the returned function is called when it is over. */
  readonly serveMember: (socket: Socket) => () => void;
  readonly onStream: (from: bigint, to: bigint, kind: StreamKind, response: ServerResponse) => void;
}

/**
 * The HTTP routes on the peer ports of our members of the standby. As at the source (transport/routes.ts) two statuses
 * are never sent, since they shut a member down: 403 to a message and 410 to a stream.
 */
export class OwnRoutes {
  readonly #options: OwnRoutesOptions;

  constructor(options: OwnRoutesOptions) {
    this.#options = options;
  }

  handle(request: IncomingMessage, response: ServerResponse): void {
    const { logger } = this.#options;
    request.on('error', error => logger.debug({ reason: errorText(error) }, 'request broken off'));
    response.on('error', error => logger.debug({ reason: errorText(error) }, 'answer broken off'));
    const path = pathOf(request);
    const [, kind, from] = STREAM_PATH.exec(path) ?? [];
    const [, promoted] = PROMOTE_PATH.exec(path) ?? [];
    if (kind !== undefined && from !== undefined) {
      this.#stream(request, response, kind as StreamKind, BigInt(`0x${from}`));
    } else if (path === '/raft') this.#message(request, response);
    else if (LEASE_PATHS.has(path)) void this.#leases(path, request, response);
    else if (promoted !== undefined) this.#promote(BigInt(promoted), response);
    else if (request.method !== 'GET') refuse(response, 405, 'Method Not Allowed');
    else this.#get(path, response);
  }

  /** The standby has no learners. A member retries without a pause on any other response (etcd, promoteMemberHTTP). */
  #promote(id: bigint, response: ServerResponse): void {
    const { own, isMember } = this.#options;
    if (!(own.has(id) || isMember(id))) refuse(response, 404, 'membership: ID not found');
    else refuse(response, 412, 'membership: can only promote a learner member');
  }

  #get(path: string, response: ServerResponse): void {
    const version = this.#options.version();
    if (path === '/raft/probing') {
      json(response, JSON.stringify({ OK: true, Now: new Date().toISOString() }));
    } else if (path === '/version' && version !== undefined) json(response, version.body);
    else if (['/version', '/members', '/downgrade/enabled'].includes(path)) {
      refuse(response, 503, 'not known here, ask another member');
    } else refuse(response, 404, '404 page not found');
  }

  /** The checks are those of streamHandler.ServeHTTP (etcd rafthttp/http.go), but for 410. */
  #stream(
    request: IncomingMessage,
    response: ServerResponse,
    kind: StreamKind,
    from: bigint,
  ): void {
    const { own, isMember, version, serveMember, clusterId, onStream } = this.#options;
    const to = request.headers['x-raft-to'];
    const target = typeof to === 'string' && ID.test(to) ? BigInt(`0x${to}`) : undefined;
    const running = version();
    if (request.method !== 'GET') refuse(response, 405, 'Method Not Allowed');
    else if (!this.#isSameCluster(request)) refuse(response, 412, 'cluster ID mismatch');
    else if (!isMember(from)) refuse(response, 404, 'error sender not found');
    else if (target === undefined || !own.has(target)) refuse(response, 412, 'to field mismatch');
    else if (running === undefined) refuse(response, 503, 'version is not known yet');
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

  /** Keepalives and times to live, which members ask their leader for (etcd lease/leasehttp). */
  async #leases(path: string, request: IncomingMessage, response: ServerResponse): Promise<void> {
    try {
      const answer = await this.#options.askLeases(path, await readBody(request));
      // A 404 tells the client that its lease is gone, so only the source may cause one.
      if (answer === undefined) refuse(response, 503, 'the leader of the source cannot be asked');
      else if (answer === 'not found') refuse(response, 404, 'lease not found');
      else response.writeHead(200, { 'Content-Type': 'application/protobuf' }).end(answer);
    } catch (error) {
      refuse(response, 503, errorText(error));
    }
  }

  /** Reads a posted message and drops it. Members post only while they have no stream of ours, and repeat all of it. */
  #message(request: IncomingMessage, response: ServerResponse): void {
    if (request.method !== 'POST') refuse(response, 405, 'Method Not Allowed');
    else if (!this.#isSameCluster(request)) refuse(response, 412, 'cluster ID mismatch');
    else {
      let bytes = 0;
      request.on('data', (chunk: Buffer) => {
        bytes += chunk.length;
        if (bytes > MAX_BODY_BYTES) request.destroy();
      });
      request.once('end', () => response.writeHead(204).end());
    }
  }

  #isSameCluster(request: IncomingMessage): boolean {
    return request.headers['x-etcd-cluster-id'] === formatId(this.#options.clusterId);
  }
}

function refuse(response: ServerResponse, status: number, reason: string): void {
  response.writeHead(status, {
    'Content-Type': 'text/plain; charset=utf-8',
    Connection: 'close',
  });
  response.end(`${reason}\n`);
}

function json(response: ServerResponse, body: string): void {
  response.writeHead(200, { 'Content-Type': 'application/json' }).end(body);
}
