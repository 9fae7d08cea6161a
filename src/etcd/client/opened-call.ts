import {
  type Client,
  type ClientWritableStream,
  type Metadata,
  type ServiceError,
  status,
} from '@grpc/grpc-js';

/** Called once: with the failure, or with null and the answer. */
export type Answered<T> = (error: ServiceError | null, response?: T) => void;

interface OpenedCallOptions<T> {
  readonly client: Client;
  /** The method's path, such as `/etcdserverpb.KV/Txn`. */
  readonly path: string;
  readonly decode: (bytes: Buffer) => T;
  readonly metadata: Metadata;
}

/**
 * A unary call whose stream is open before there is a request, which then goes out as one frame: to open a stream takes
 * longer than all else that is done here for a single put. The server hears of it when the request is there and
 * checks everything then (grpc-go processUnaryRPC, which reads the request before the handler and its interceptors
 * run).
 */
class OpenedCall<T> {
  readonly #call: ClientWritableStream<Uint8Array>;
  #answered: Answered<T> | undefined;
  #deadline: NodeJS.Timeout | undefined;
  #hasEnded = false;

  constructor({ client, path, decode, metadata }: OpenedCallOptions<T>) {
    this.#call = client.makeClientStreamRequest(path, asBuffer, decode, metadata, {}, (...end) => {
      this.#hasEnded = true;
      clearTimeout(this.#deadline);
      this.#answered?.(...end);
    });
    // The error that ends the call reaches the callback, before a request as well as after it.
    this.#call.on('error', () => undefined);
  }

  /** True when the call has ended, which it may before there is a request, as when its connection is gone. */
  get hasEnded(): boolean {
    return this.#hasEnded;
  }

  /** Call once, and only when the call has not ended. The signal ends it as a failure: the request may have arrived. */
  send(request: Uint8Array, deadlineMs: number, answered: Answered<T>, signal?: AbortSignal): void {
    const cancel = (): void => this.cancel();
    signal?.addEventListener('abort', cancel);
    this.#answered = (...end) => {
      signal?.removeEventListener('abort', cancel);
      answered(...end);
    };
    const isOver = (): void =>
      this.#call.call?.cancelWithStatus(status.DEADLINE_EXCEEDED, `no answer for ${deadlineMs} ms`);
    this.#deadline = setTimeout(isOver, deadlineMs);
    this.#call.end(request);
    if (signal?.aborted === true) cancel();
  }

  /** Ends a call that is not needed. */
  cancel(): void {
    this.#call.cancel();
  }
}

/** Opens calls of one method, each for the request after the one in hand. */
export class CallsAhead<T> {
  readonly #options: Omit<OpenedCallOptions<T>, 'client' | 'metadata'>;
  readonly #metadataOf: (token: string) => Metadata;
  #next:
    | { readonly call: OpenedCall<T>; readonly client: Client; readonly token: string }
    | undefined;

  constructor(
    options: Omit<OpenedCallOptions<T>, 'client' | 'metadata'>,
    metadataOf: (token: string) => Metadata,
  ) {
    this.#options = options;
    this.#metadataOf = metadataOf;
  }

  /** Returns a call for a request: the one opened ahead, if it has this client and token, else a new one. */
  take(client: Client, token: string): OpenedCall<T> {
    const next = this.#next;
    if (next !== undefined && next.client === client && next.token === token) {
      this.#next = undefined;
      if (!next.call.hasEnded) return next.call;
    }
    this.drop();
    return this.#open(client, token);
  }

  /** Opens a call for the next request, unless one is open. */
  open(client: Client, token: string): void {
    this.#next ??= { call: this.#open(client, token), client, token };
  }

  /** Cancels the call opened ahead: no request comes, or not on this client. */
  drop(): void {
    this.#next?.call.cancel();
    this.#next = undefined;
  }

  #open(client: Client, token: string): OpenedCall<T> {
    return new OpenedCall({ ...this.#options, client, metadata: this.#metadataOf(token) });
  }
}

/** A view of the bytes, without a copy. */
export function asBuffer(bytes: Uint8Array): Buffer {
  return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength);
}
