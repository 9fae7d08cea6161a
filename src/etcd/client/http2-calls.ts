import { status as grpcStatus, type ServiceError } from '@grpc/grpc-js';
import type { TlsSource } from '../../base/tls/tls.ts';
import { isEndpointFailure } from './grpc-errors.ts';
import {
  type GrpcCall,
  type GrpcListener,
  type GrpcRequest,
  Http2Connection,
} from './http2-connection.ts';
import type { UnaryCallback } from './preopened-calls.ts';

/** The most long-lived streams on one connection, however many the server allows. */
const STREAMS_PER_CONNECTION = 32;
/**
 * How many times a read's timeout is extended while only other calls receive data. Its response may
 * be queued behind theirs.
 */
const MAX_EXTENSIONS = 12;

interface UnaryRequest extends GrpcRequest {
  readonly message: Uint8Array;
  readonly timeoutMs: number;
  /**
   * If true, the timeout is extended while data keeps arriving. Only for reads: a write must not
   * outlive its deadline.
   */
  readonly isRead: boolean;
}

interface PooledConnection {
  readonly connection: Http2Connection;
  readonly streams: Set<GrpcCall>;
  /** The server's SETTINGS_MAX_CONCURRENT_STREAMS. Node.js queues the calls that exceed it. */
  limit: number;
}

/**
 * Makes gRPC calls with Node's own HTTP/2 client. This takes a fifth of the CPU of grpc-js and
 * exposes the progress of a partly received message, which distinguishes a slow link from a dead
 * one. Unary calls and the first streams share one connection, and therefore one member, even
 * behind a TCP load balancer.
 */
export class Http2Calls {
  readonly #tls: TlsSource | undefined;
  #endpoint = '';
  #pool: PooledConnection[] = [];
  /** The limit that was announced last, which a new connection assumes until it has its own. */
  #lastLimit = Number.POSITIVE_INFINITY;

  constructor(tls: TlsSource | undefined) {
    this.#tls = tls;
  }

  /** Makes a unary call. */
  send(endpoint: string, request: UnaryRequest, callback: UnaryCallback<Buffer>): void {
    const { connection } =
      this.#poolFor(endpoint).find(({ streams, limit }) => streams.size < Math.max(1, limit)) ??
      this.#connect();
    const { timeoutMs, isRead } = request;
    let response: Buffer | undefined;
    const call = connection.call(request, {
      onMessage: message => {
        response = message;
      },
      onEnd: error => {
        clearTimeout(timer);
        this.#reconnectAfter(error, connection);
        callback(error, response);
      },
    });
    let [callBytes, chunks, extensions] = [0, connection.receivedChunks, 0];
    const timer = setTimeout(() => {
      const isArriving = call.receivedBytes > callBytes;
      const isQueued = connection.receivedChunks > chunks && extensions < MAX_EXTENSIONS;
      [callBytes, chunks] = [call.receivedBytes, connection.receivedChunks];
      if (isRead && (isArriving || isQueued)) {
        if (!isArriving) extensions += 1;
        timer.refresh();
        return;
      }
      call.cancel(grpcStatus.DEADLINE_EXCEEDED, `no response for ${timeoutMs} ms`);
      connection.destroy();
    }, timeoutMs);
    call.send(request.message);
  }

  /**
   * Opens a bidirectional stream. It has no timeout, because only the caller knows how long the
   * stream may be silent.
   */
  open(endpoint: string, request: GrpcRequest, listener: GrpcListener): GrpcCall {
    const { connection, streams } =
      this.#poolFor(endpoint).find(({ streams, limit }) => streams.size < streamCapacity(limit)) ??
      this.#connect();
    const call = connection.call(request, {
      onMessage: listener.onMessage,
      onEnd: error => {
        streams.delete(call);
        this.#reconnectAfter(error, connection);
        listener.onEnd(error);
      },
    });
    streams.add(call);
    return call;
  }

  close(): void {
    for (const { connection } of this.#pool.splice(0)) connection.destroy();
  }

  /** Several members may be behind one address, so a new connection may reach a healthy one. */
  #reconnectAfter(error: ServiceError | null, used: Http2Connection): void {
    if (error === null || !isEndpointFailure(error)) return;
    if (this.#pool.some(({ connection }) => connection === used)) this.#reconnect();
  }

  /** Ends the streams, and lets the unary calls in flight finish. */
  #reconnect(): void {
    for (const { connection, streams } of this.#pool.splice(0)) {
      for (const call of streams) call.cancel(grpcStatus.CANCELLED, 'the connection was replaced');
      connection.closeGracefully();
    }
  }

  #poolFor(endpoint: string): readonly PooledConnection[] {
    if (endpoint !== this.#endpoint) this.#reconnect();
    this.#endpoint = endpoint;
    if (this.#pool.some(({ connection }) => !connection.isUsable)) {
      this.#pool = this.#pool.filter(({ connection }) => connection.isUsable);
    }
    return this.#pool;
  }

  #connect(): PooledConnection {
    const connection = new Http2Connection(this.#endpoint, this.#tls, limit => {
      this.#lastLimit = limit;
      pooled.limit = limit;
      // Callers reopen these streams, which then get another connection.
      for (const call of [...pooled.streams].slice(streamCapacity(limit)))
        call.cancel(grpcStatus.CANCELLED, `the server allows only ${limit} streams per connection`);
    });
    const pooled: PooledConnection = { connection, streams: new Set(), limit: this.#lastLimit };
    this.#pool.push(pooled);
    return pooled;
  }
}

/** Long-lived streams get half of the server's limit, so that they cannot starve unary calls. */
function streamCapacity(limit: number): number {
  return Math.min(STREAMS_PER_CONNECTION, Math.max(1, Math.floor(limit / 2)));
}
