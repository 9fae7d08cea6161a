import { type ServiceError, status } from '@grpc/grpc-js';
import { urlOf } from '../../../src/etcd/client/endpoint-url.ts';
import { isEndpointFailure } from '../../../src/etcd/client/grpc-errors.ts';
import type { GrpcRequest } from '../../../src/etcd/client/http2-connection.ts';
import { varintSize } from '../../../src/etcd/wire/cursor.ts';
import type { GrpcError } from '../etcd/errors.ts';
import {
  type CallListener,
  ClientCall,
  OMITTED_BYTES,
  type UnaryCallback,
} from '../etcd/rpc/call.ts';
import { Connection } from '../etcd/rpc/connection.ts';

interface UnaryRequest extends GrpcRequest {
  readonly message: Uint8Array;
  readonly timeoutMs: number;
  readonly signal?: AbortSignal | undefined;
}

/** Padding is the contents of a message's last field. That field is sent empty, to save copying. */
function withoutPadding(request: UnaryRequest): UnaryRequest {
  const { headers, message: head, paddingBytes = 0 } = request;
  if (paddingBytes === 0) return request;
  const message = Uint8Array.of(...head.slice(0, -varintSize(paddingBytes)), 0);
  const omitted = head.length + paddingBytes - message.length;
  return { ...request, message, headers: { ...headers, [OMITTED_BYTES]: String(omitted) } };
}

/** Replaces Http2Calls. Responses are never compressed, and have no size limit. */
export class Http2Calls {
  readonly #unary = new Set<ClientCall>();
  readonly #streams = new Set<ClientCall>();
  #endpoint = '';
  #connection: Connection | undefined;

  isConnectedTo(endpoint: string): boolean {
    return endpoint === this.#endpoint && this.#connection?.isOpen === true;
  }

  send(endpoint: string, request: UnaryRequest, callback: UnaryCallback): void {
    const { path, headers, message, timeoutMs, signal } = withoutPadding(request);
    const connection = this.#connect(endpoint);
    const cancel = (): void => call.cancel(status.CANCELLED, 'cancelled by the caller');
    const call = ClientCall.unary(`${urlOf(endpoint)}${path}`, headers, (error, response) => {
      signal?.removeEventListener('abort', cancel);
      this.#unary.delete(call);
      this.#reconnectAfter(error, connection);
      callback(error, response);
    });
    this.#unary.add(call);
    signal?.addEventListener('abort', cancel);
    if (signal?.aborted) cancel();
    else call.send(message, timeoutMs);
  }

  open(
    endpoint: string,
    { path, headers, isGzip = false }: GrpcRequest,
    listener: CallListener,
  ): ClientCall {
    const connection = this.#connect(endpoint);
    const call = new ClientCall(`${urlOf(endpoint)}${path}`, headers, {
      onMessage: listener.onMessage,
      onEnd: error => {
        this.#streams.delete(call);
        this.#reconnectAfter(error, connection);
        listener.onEnd(error);
      },
    });
    this.#streams.add(call);
    return Object.assign(call, { isGzip });
  }

  close(): void {
    this.#disconnect();
    for (const call of this.#unary) call.cancel(status.UNAVAILABLE, 'the connection was closed');
  }

  #connect(endpoint: string): Connection {
    if (endpoint !== this.#endpoint) this.#disconnect();
    this.#endpoint = endpoint;
    if (!this.#connection?.isOpen) this.#connection = new Connection(urlOf(endpoint));
    return this.#connection;
  }

  #reconnectAfter(error: GrpcError | null, used: Connection): void {
    if (error !== null && used === this.#connection && isEndpointFailure(error as ServiceError))
      this.#disconnect();
  }

  /** Ends the streams, and lets the unary calls in flight finish. */
  #disconnect(): void {
    this.#connection = undefined;
    for (const call of this.#streams) call.cancel(status.CANCELLED, 'the connection was replaced');
  }
}
