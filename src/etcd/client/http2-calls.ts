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

/**
 * Servers and proxies limit the streams per connection (nginx to 128), and unary calls need some of
 * them.
 */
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

  constructor(tls: TlsSource | undefined) {
    this.#tls = tls;
  }

  /** Makes a unary call. */
  send(endpoint: string, request: UnaryRequest, callback: UnaryCallback<Buffer>): void {
    const { connection } = this.#poolFor(endpoint)[0] ?? this.#connect();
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
      this.#poolFor(endpoint).find(({ streams }) => streams.size < STREAMS_PER_CONNECTION) ??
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
    const connection = new Http2Connection(this.#endpoint, this.#tls);
    const pooled = { connection, streams: new Set<GrpcCall>() };
    this.#pool.push(pooled);
    return pooled;
  }
}
