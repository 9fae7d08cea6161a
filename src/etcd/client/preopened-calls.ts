import {
  type Client,
  type ClientWritableStream,
  type Metadata,
  type ServiceError,
  status,
} from '@grpc/grpc-js';

/** Called once, either with an error or with null and the response. */
export type UnaryCallback<T> = (error: ServiceError | null, response?: T) => void;

interface PreopenedCallOptions<T> {
  readonly client: Client;
  /** The method's path, such as `/etcdserverpb.KV/Txn`. */
  readonly path: string;
  readonly decode: (bytes: Buffer) => T;
  readonly metadata: Metadata;
}

/**
 * A unary call whose stream is opened before the request exists, so that the request goes out as a
 * single frame. Opening a stream takes longer than all other client work for a single put.
 *
 * The server does not act on the call until the request arrives, and makes all its checks then:
 * grpc-go's processUnaryRPC reads the request before it runs the handler and its interceptors.
 */
class PreopenedCall<T> {
  readonly #call: ClientWritableStream<Uint8Array>;
  #callback: UnaryCallback<T> | undefined;
  #deadline: NodeJS.Timeout | undefined;
  #hasEnded = false;

  constructor({ client, path, decode, metadata }: PreopenedCallOptions<T>) {
    this.#call = client.makeClientStreamRequest(path, asBuffer, decode, metadata, {}, (...end) => {
      this.#hasEnded = true;
      clearTimeout(this.#deadline);
      this.#callback?.(...end);
    });
    // The callback receives the error that ends the call, whether or not a request has been sent.
    this.#call.on('error', () => undefined);
  }

  /** A call can end before its request is sent, for example when the connection is lost. */
  get hasEnded(): boolean {
    return this.#hasEnded;
  }

  /**
   * Call at most once, and only if the call has not ended. Aborting `signal` fails the call, but
   * the request may already have arrived.
   */
  send(
    request: Uint8Array,
    deadlineMs: number,
    callback: UnaryCallback<T>,
    signal?: AbortSignal,
  ): void {
    const cancel = (): void => this.cancel();
    signal?.addEventListener('abort', cancel);
    this.#callback = (...end) => {
      signal?.removeEventListener('abort', cancel);
      callback(...end);
    };
    const onDeadline = (): void =>
      this.#call.call?.cancelWithStatus(
        status.DEADLINE_EXCEEDED,
        `no response for ${deadlineMs} ms`,
      );
    this.#deadline = setTimeout(onDeadline, deadlineMs);
    this.#call.end(request);
    if (signal?.aborted === true) cancel();
  }

  cancel(): void {
    this.#call.cancel();
  }
}

/** Keeps a call to one method open in advance, ready for the next request. */
export class PreopenedCalls<T> {
  readonly #options: Omit<PreopenedCallOptions<T>, 'client' | 'metadata'>;
  readonly #metadataOf: (token: string) => Metadata;
  #next:
    | { readonly call: PreopenedCall<T>; readonly client: Client; readonly token: string }
    | undefined;

  constructor(
    options: Omit<PreopenedCallOptions<T>, 'client' | 'metadata'>,
    metadataOf: (token: string) => Metadata,
  ) {
    this.#options = options;
    this.#metadataOf = metadataOf;
  }

  /** Returns the pre-opened call if it has the same client and token, otherwise a new call. */
  take(client: Client, token: string): PreopenedCall<T> {
    const next = this.#next;
    if (next !== undefined && next.client === client && next.token === token) {
      this.#next = undefined;
      if (!next.call.hasEnded) return next.call;
    }
    this.drop();
    return this.#open(client, token);
  }

  /** Opens a call for the next request, unless one is already open. */
  open(client: Client, token: string): void {
    this.#next ??= { call: this.#open(client, token), client, token };
  }

  /** Cancels the pre-opened call, when no further request is expected on its client. */
  drop(): void {
    this.#next?.call.cancel();
    this.#next = undefined;
  }

  #open(client: Client, token: string): PreopenedCall<T> {
    return new PreopenedCall({ ...this.#options, client, metadata: this.#metadataOf(token) });
  }
}

/** Returns a Buffer view of the bytes, without copying. */
export function asBuffer(bytes: Uint8Array): Buffer {
  return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength);
}
