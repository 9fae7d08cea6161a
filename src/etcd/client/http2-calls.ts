import { status as grpcStatus, type ServiceError } from '@grpc/grpc-js';
import type { TlsSource } from '../../base/tls/tls.ts';
import { isEndpointFailure } from './grpc-errors.ts';
import {
  GrpcCall,
  type GrpcListener,
  type GrpcRequest,
  Http2Connection,
} from './http2-connection.ts';

/** The most long-lived streams on one connection, however many the server allows. */
const STREAMS_PER_CONNECTION = 32;
/**
 * How many times a read's timeout is extended while only other calls receive data. Its response may
 * be queued behind theirs.
 */
const MAX_EXTENSIONS = 12;
/** With `waitsForLeader`, the minimum age at which a leaderless member's connection is replaced. */
const LEADERLESS_MS = 5_000;

/** Called once, either with an error or with null and the response. */
export type UnaryCallback = (error: ServiceError | null, response?: Buffer) => void;

interface UnaryRequest extends GrpcRequest {
  readonly message: Uint8Array;
  readonly timeoutMs: number;
  /**
   * If true, the timeout is extended while data keeps arriving. Only for reads: a write must not
   * outlive its deadline.
   */
  readonly isRead: boolean;
  /** If true, the timeout is also extended while the server answers pings. */
  readonly hasNoDeadline?: boolean | undefined;
  /** Cancels the call. */
  readonly signal?: AbortSignal | undefined;
}

interface PooledConnection {
  readonly connection: Http2Connection;
  readonly createdMs: number;
  readonly streams: Set<GrpcCall>;
  /** The server's SETTINGS_MAX_CONCURRENT_STREAMS. Node.js queues the calls that exceed it. */
  limit: number;
  /** True once the client has closed or replaced the connection. Its calls are not repeated. */
  isAbandoned: boolean;
}

/**
 * Makes gRPC calls with Node's own HTTP/2 client. This takes a fifth of the CPU of grpc-js and
 * exposes the progress of a partly received message, which distinguishes a slow link from a dead
 * one. Unary calls and the first streams share one connection, and therefore one member, even
 * behind a TCP load balancer.
 */
export class Http2Calls {
  readonly #tls: TlsSource | undefined;
  readonly #waitsForLeader: boolean;
  readonly #address: string | undefined;
  #endpoint = '';
  #pool: PooledConnection[] = [];
  /** The limit that was announced last, which a new connection assumes until it has its own. */
  #lastLimit = Number.POSITIVE_INFINITY;

  constructor(tls: TlsSource | undefined, waitsForLeader = false, address?: string) {
    this.#address = address;
    this.#tls = tls;
    this.#waitsForLeader = waitsForLeader;
  }

  /** False if the next call there would open the first connection. */
  isConnectedTo(endpoint: string): boolean {
    return endpoint === this.#endpoint && this.#pool.some(each => each.connection.acceptsCalls);
  }

  /** Makes a unary call. */
  send(endpoint: string, request: UnaryRequest, callback: UnaryCallback): void {
    let pooled = this.#forUnary(endpoint);
    const { timeoutMs, isRead, hasNoDeadline, signal } = request;
    const cancel = (): void => call.cancel(grpcStatus.CANCELLED, 'cancelled by the caller');
    let response: Buffer | undefined;
    const call = new GrpcCall(pooled.connection.request(request), request, {
      onMessage: message => {
        response = message;
      },
      onRefused: () => {
        if (pooled.isAbandoned) return undefined;
        pooled = this.#forUnary(endpoint);
        chunks = pooled.connection.receivedChunks;
        return pooled.connection.request(request);
      },
      onEnd: error => {
        clearTimeout(timer);
        signal?.removeEventListener('abort', cancel);
        this.#reconnectAfter(error, pooled);
        callback(error, response);
      },
    });
    let [callBytes, chunks, extensions] = [0, pooled.connection.receivedChunks, 0];
    const timer = setTimeout(() => {
      const { connection } = pooled;
      const isArriving = call.receivedBytes > callBytes;
      const isQueued = connection.receivedChunks > chunks && extensions < MAX_EXTENSIONS;
      [callBytes, chunks] = [call.receivedBytes, connection.receivedChunks];
      if ((isRead && (isArriving || isQueued)) || (hasNoDeadline && connection.keepAlive())) {
        if (!isArriving) extensions += 1;
        timer.refresh();
        return;
      }
      call.cancel(grpcStatus.DEADLINE_EXCEEDED, `no response for ${timeoutMs} ms`);
      connection.destroy();
    }, timeoutMs);
    signal?.addEventListener('abort', cancel, { once: true });
    if (signal?.aborted) cancel();
    else call.send(request.message);
  }

  /**
   * Opens a bidirectional stream. It has no timeout, because only the caller knows how long the
   * stream may be silent.
   */
  open(endpoint: string, request: GrpcRequest, listener: GrpcListener): GrpcCall {
    let pooled = this.#forStream(endpoint);
    const call = new GrpcCall(pooled.connection.request(request), request, {
      onMessage: listener.onMessage,
      onRefused: () => {
        if (pooled.isAbandoned) return undefined;
        pooled.streams.delete(call);
        pooled = this.#forStream(endpoint);
        pooled.streams.add(call);
        return pooled.connection.request(request);
      },
      onEnd: error => {
        pooled.streams.delete(call);
        this.#reconnectAfter(error, pooled);
        listener.onEnd(error);
      },
    });
    pooled.streams.add(call);
    return call;
  }

  close(): void {
    for (const { connection } of this.#abandonPool()) connection.destroy();
  }

  /** Several members may be behind one address, so a new connection may reach a healthy one. */
  #reconnectAfter(error: ServiceError | null, used: PooledConnection): void {
    if (error === null || !isEndpointFailure(error)) return;
    const mayWait = this.#waitsForLeader && performance.now() - used.createdMs < LEADERLESS_MS;
    if (mayWait && error.details.includes('no leader')) return;
    if (this.#pool.includes(used)) this.#reconnect();
  }

  /** Ends the streams, and lets the unary calls in flight finish. */
  #reconnect(): void {
    for (const { connection, streams } of this.#abandonPool()) {
      for (const call of streams) call.cancel(grpcStatus.CANCELLED, 'the connection was replaced');
      connection.closeGracefully();
    }
  }

  #abandonPool(): readonly PooledConnection[] {
    for (const pooled of this.#pool) pooled.isAbandoned = true;
    return this.#pool.splice(0);
  }

  #forUnary(endpoint: string): PooledConnection {
    return this.#pick(endpoint, limit => Math.max(1, limit));
  }

  #forStream(endpoint: string): PooledConnection {
    return this.#pick(endpoint, streamCapacity);
  }

  /**
   * Returns a connection with fewer streams than `capacity`. One that has received a GOAWAY stays in
   * the pool until its calls have ended, so that `close` still reaches them.
   */
  #pick(endpoint: string, capacity: (limit: number) => number): PooledConnection {
    if (endpoint !== this.#endpoint) this.#reconnect();
    this.#endpoint = endpoint;
    if (this.#pool.some(({ connection }) => connection.isClosed)) {
      this.#pool = this.#pool.filter(({ connection }) => !connection.isClosed);
    }
    const hasRoom = ({ connection, streams, limit }: PooledConnection): boolean =>
      connection.acceptsCalls && streams.size < capacity(limit);
    return this.#pool.find(hasRoom) ?? this.#connect();
  }

  #connect(): PooledConnection {
    const onLimit = (limit: number): void => {
      this.#lastLimit = limit;
      pooled.limit = limit;
      // Callers reopen these streams, which then get another connection.
      for (const call of [...pooled.streams].slice(streamCapacity(limit)))
        call.cancel(grpcStatus.CANCELLED, `the server allows only ${limit} streams per connection`);
    };
    const connection = new Http2Connection(this.#endpoint, this.#tls, onLimit, this.#address);
    const pooled: PooledConnection = {
      connection,
      createdMs: performance.now(),
      streams: new Set(),
      limit: this.#lastLimit,
      isAbandoned: false,
    };
    this.#pool.push(pooled);
    return pooled;
  }
}

/** Long-lived streams get half of the server's limit, so that they cannot starve unary calls. */
function streamCapacity(limit: number): number {
  return Math.min(STREAMS_PER_CONNECTION, Math.max(1, Math.floor(limit / 2)));
}
