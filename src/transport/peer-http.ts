import {
  type ClientRequest,
  Agent as HttpAgent,
  request as httpRequest,
  type IncomingMessage,
} from 'node:http';
import { Agent as HttpsAgent, request as httpsRequest } from 'node:https';
import type { ErrorCode } from '../base/errors/error-codes.ts';
import { errorText, SyncerError, systemCode } from '../base/errors/errors.ts';
import { lookup } from '../base/net/lookup.ts';
import type { TlsSource } from '../base/tls/tls.ts';
import { clientOptions } from '../base/tls/tls-context.ts';
import { MemberPaths } from './member-paths.ts';
import { PeerDirectory } from './peer-directory.ts';
import type { PeerMember, PeerResponse, TransportIdentity } from './types.ts';

/** Timeout for a short request. For a stream it covers only connecting and the response headers. */
const DIAL_TIMEOUT_MS = 5_000;
/** Outlasts the pause between two polls, but not the 5 s after which a member drops an idle connection. */
const IDLE_MS = 4_200;
const UPLOAD_IDLE_MS = 60_000;
/** A member syncs an upload to disk in silence before it responds. This allows for 5 MB/s. */
const MIN_SYNCED_BYTES_PER_MS = 5_000;
/** A POST gets more time for its body, enough for a link of 0.5 Mbit/s. */
const MIN_BYTES_PER_MS = 64;
const MAX_RESPONSE_BYTES = 4 * 1024 * 1024;

/** etcd writes IDs in headers and paths as hex without leading zeros (types.ID). */
export function formatId(id: bigint): string {
  return id.toString(16);
}

/**
 * An HTTP/1.1 client for the members' peer ports: short requests, uploads and streams. Failures are
 * thrown as PEER_UNREACHABLE, or as TLS_* if TLS is the cause.
 */
export class PeerHttp {
  readonly paths: MemberPaths;
  readonly #tls: TlsSource;
  #http = new HttpAgent({ keepAlive: true, timeout: IDLE_MS });
  #https: HttpsAgent | undefined;

  /** @param configuredUrls returns the cluster's peer URLs from the options, best first */
  constructor(tls: TlsSource, configuredUrls: () => readonly string[] = () => []) {
    this.paths = new MemberPaths(new PeerDirectory(this, configuredUrls));
    this.#tls = tls;
    tls.onChange(() => {
      this.#https?.destroy();
      this.#https = undefined;
    });
  }

  close(): void {
    this.paths.clear();
    this.#http.destroy();
    this.#https?.destroy();
  }

  /**
   * Returns the peer URL at which a member can be reached. If it has several, they are probed, so
   * that the caller's request is sent only once. Throws if none leads to the member.
   *
   * @param clusterId the member's cluster, which later probes of this member verify too
   */
  urlOf(member: PeerMember, clusterId?: bigint): Promise<string> {
    return this.paths.urlOf(member, clusterId);
  }

  /**
   * Sends a GET and buffers the response, up to 4 MiB.
   *
   * @param body some of etcd's GET requests have one
   * @param timeout for a request that takes a member longer than usual
   */
  get(
    url: string,
    headers: Record<string, string> = {},
    body?: Uint8Array,
    timeout?: RequestTimeout,
  ): Promise<PeerResponse> {
    // Node.js does not set Content-Length for a GET.
    const length = body === undefined ? {} : { 'Content-Length': String(body.length) };
    return this.#fetch('GET', url, { ...headers, ...length }, body, timeout);
  }

  /**
   * POSTs a bare raft message, at most once. After a failure the member may still have received it,
   * and would apply a repeated proposal twice.
   */
  post(url: string, headers: Record<string, string>, body: Uint8Array): Promise<PeerResponse> {
    return this.#fetch('POST', url, { ...headers, 'Content-Type': 'application/protobuf' }, body);
  }

  /**
   * POSTs a large body, `bytes` long, on a dedicated connection. Each chunk has been written to the
   * socket when the next is requested, so `body` may reuse its buffer.
   */
  async upload(
    url: string,
    headers: Record<string, string>,
    body: AsyncIterable<Uint8Array>,
    bytes: number,
    signal: AbortSignal,
  ): Promise<PeerResponse> {
    const allHeaders = { ...headers, 'Content-Length': String(bytes) };
    const request = this.#request('POST', url, allHeaders, { pooled: false, signal });
    request.setTimeout(UPLOAD_IDLE_MS, () => request.destroy(new Error('the upload stalled')));
    try {
      const responded = new Promise<IncomingMessage>((resolve, reject) => {
        request.once('response', resolve).once('error', reject);
      });
      // The member may reject the upload and close the connection before the body is complete.
      const sending = writeBody(request, body).then(
        () => request.setTimeout(UPLOAD_IDLE_MS + Math.ceil(bytes / MIN_SYNCED_BYTES_PER_MS)),
        () => undefined,
      );
      const result = await readResponse(await responded);
      await sending;
      return result;
    } catch (error) {
      signal.throwIfAborted();
      throw await this.#explainError(url, error);
    }
  }

  /**
   * Dials a stream, and resolves once the response headers arrive. Aborting `signal` also closes
   * the stream. Its connection leaves the pool only if the member accepts it, so that a refused
   * stream is dialed again without another TLS handshake.
   */
  stream(
    url: string,
    headers: Record<string, string>,
    signal: AbortSignal,
  ): Promise<IncomingMessage> {
    return new Promise((resolve, reject) => {
      const request = this.#request('GET', url, headers, { pooled: true, signal });
      const timer = startDeadline(request);
      request.once('response', response => {
        clearTimeout(timer);
        if (response.statusCode === 200) dedicateConnection(response);
        resolve(response);
      });
      request.on('error', error => {
        clearTimeout(timer);
        this.#explainError(url, error).then(reject, reject);
      });
      request.end();
    });
  }

  async #fetch(
    method: string,
    url: string,
    headers: Record<string, string>,
    body?: Uint8Array,
    timeout?: RequestTimeout,
  ): Promise<PeerResponse> {
    try {
      return await this.#attempt(method, url, headers, body, timeout);
    } catch (error) {
      // Repeat a GET once if the member closed the idle connection during the send.
      if (method !== 'GET' || !(error instanceof StaleConnectionError))
        throw await this.#explainError(url, error);
    }
    try {
      return await this.#attempt(method, url, headers, body, timeout);
    } catch (error) {
      throw await this.#explainError(url, error);
    }
  }

  /** Converts a failure to a SyncerError, with a TLS diagnosis if there is one. */
  async #explainError(url: string, error: unknown): Promise<SyncerError> {
    this.paths.markSuspect(url);
    const found = await this.#tls.explain(new URL(url).origin, error);
    return found ?? unreachable(url, error);
  }

  #attempt(
    method: string,
    url: string,
    headers: Record<string, string>,
    body?: Uint8Array,
    timeout?: RequestTimeout,
  ): Promise<PeerResponse> {
    return new Promise((resolve, reject) => {
      const request = this.#request(method, url, headers, { pooled: true, ...timeout });
      const timer = startDeadline(
        request,
        timeout?.limitMs ?? DIAL_TIMEOUT_MS + (body?.length ?? 0) / MIN_BYTES_PER_MS,
      );
      let hasResponse = false;
      request.on('error', error => {
        clearTimeout(timer);
        const isStale = !hasResponse && request.reusedSocket && systemCode(error) === 'ECONNRESET';
        reject(isStale ? new StaleConnectionError('the connection was closed') : error);
      });
      request.once('response', response => {
        hasResponse = true;
        readResponse(response)
          .then(resolve, reject)
          .finally(() => clearTimeout(timer));
      });
      request.end(body);
    });
  }

  #request(
    method: string,
    url: string,
    headers: Record<string, string>,
    { pooled, signal }: ConnectionUse,
  ): ClientRequest {
    const options = { method, headers, lookup, ...(signal === undefined ? {} : { signal }) };
    // Unlike `setTimeout`, this option also covers connecting.
    const dedicated = { ...options, agent: false, timeout: UPLOAD_IDLE_MS };
    if (url.startsWith('https:')) {
      const tlsOptions = clientOptions(this.#tls.material);
      if (!pooled) return httpsRequest(url, { ...dedicated, ...tlsOptions });
      this.#https ??= new HttpsAgent({ keepAlive: true, timeout: IDLE_MS, ...tlsOptions });
      return httpsRequest(url, { ...options, agent: this.#https });
    }
    return httpRequest(url, pooled ? { ...options, agent: this.#http } : dedicated);
  }
}

interface ConnectionUse {
  readonly pooled: boolean;
  readonly signal?: AbortSignal;
}

/** A custom timeout for a request, and a signal that cancels it earlier. */
interface RequestTimeout {
  readonly limitMs: number;
  readonly signal: AbortSignal;
}

/** The peer closed a keep-alive connection without a response. */
class StaleConnectionError extends Error {}

/** Takes a response's connection out of the pool, and closes it with the response. */
function dedicateConnection(response: IncomingMessage): void {
  const { socket } = response;
  socket.emit('agentRemove');
  socket.setTimeout(0);
  response.once('close', () => socket.destroy());
}

function startDeadline(
  request: ClientRequest,
  limitMs = DIAL_TIMEOUT_MS,
): NodeJS.Timeout | undefined {
  if (limitMs === Number.POSITIVE_INFINITY) return undefined;
  return setTimeout(() => request.destroy(new Error('the request timed out')), limitMs);
}

/**
 * Reads a response and its body. When etcd rejects a message (removed sender, wrong To), it sends
 * status 500, truncates the body and closes the connection. A truncated body is therefore tolerated
 * with an error status, but not on success.
 */
async function readResponse(response: IncomingMessage): Promise<PeerResponse> {
  const status = response.statusCode ?? 0;
  const chunks: Buffer[] = [];
  let bytes = 0;
  try {
    for await (const chunk of response) {
      bytes += (chunk as Buffer).length;
      if (bytes > MAX_RESPONSE_BYTES) throw new Error('the response is too long');
      chunks.push(chunk as Buffer);
    }
  } catch (error) {
    if (status < 400) throw error;
  }
  const clusterId = response.headers['x-etcd-cluster-id'];
  return {
    status,
    clusterId: typeof clusterId === 'string' ? clusterId : undefined,
    body: Buffer.concat(chunks),
  };
}

/** The headers for every request to a member (etcd rafthttp). */
export function peerHeaders(identity: TransportIdentity, version: string): Record<string, string> {
  return {
    'X-Server-From': formatId(identity.memberId),
    'X-Server-Version': version,
    'X-Min-Cluster-Version': '3.0.0',
    'X-Etcd-Cluster-ID': formatId(identity.clusterId),
    'X-PeerURLs': identity.peerUrls.join(','),
  };
}

export function peerUrl(base: string, path: string): string {
  return `${base.replace(/\/+$/, '')}${path}`;
}

/** Maps a member's error response to an error code (etcd rafthttp/http.go). */
export function peerErrorCode(status: number, body: string): ErrorCode {
  if (status === 410) return 'PEER_REMOVED';
  // Go's net/http sends this to a client that uses plain HTTP on a TLS port.
  if (status === 400 && body.includes('HTTP request to an HTTPS server')) return 'TLS_MISMATCH';
  if (status === 412 && body.includes('cluster ID mismatch')) return 'PEER_CLUSTER_MISMATCH';
  if (status === 412 && body.includes('incompatible version')) return 'PEER_INCOMPATIBLE';
  return 'PEER_UNREACHABLE';
}

function unreachable(url: string, error: unknown): SyncerError {
  return new SyncerError(
    'PEER_UNREACHABLE',
    `${url}: ${errorText(error)}`,
    { url },
    { cause: error },
  );
}

/** Destroys the request if `body` fails. */
async function writeBody(request: ClientRequest, body: AsyncIterable<Uint8Array>): Promise<void> {
  // A write that was queued before the connection failed never calls back.
  let onWritten: (error?: Error | null) => void = () => undefined;
  request.once('close', () => onWritten(new Error('the connection was closed')));
  try {
    for await (const chunk of body) {
      await new Promise<void>((resolve, reject) => {
        onWritten = error => (error ? reject(error) : resolve());
        request.write(chunk, onWritten);
      });
    }
    request.end();
  } catch (error) {
    request.destroy(error as Error);
    throw error;
  }
}
