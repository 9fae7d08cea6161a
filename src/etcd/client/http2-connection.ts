import { type ClientHttp2Session, type ClientHttp2Stream, connect, constants } from 'node:http2';
import { status as grpcStatus, type ServiceError } from '@grpc/grpc-js';
import { errorText } from '../../base/errors/errors.ts';
import { lookupAt, lookupRotated } from '../../base/net/lookup.ts';
import type { TlsSource } from '../../base/tls/tls.ts';
import { clientOptions } from '../../base/tls/tls-context.ts';
import type { ResponseCompression } from './compression.ts';
import { urlOf } from './endpoint-url.ts';
import { KEEPALIVE_MS, WINDOW_BYTES } from './endpoints.ts';
import { FrameReader, frame, MessageTooLarge } from './grpc-frames.ts';

/**
 * Node.js closes streams once a session exceeds this much memory, and many calls may be in flight
 * at once.
 */
const SESSION_MB = 256;
const ZEROS = Buffer.alloc(64 * 1024);

export interface GrpcRequest {
  /** The method's path, such as `/etcdserverpb.KV/Txn`. */
  readonly path: string;
  readonly headers: Readonly<Record<string, string>>;
  /** The largest response message that is accepted. */
  readonly maxBytes: number;
  /** The message of a unary call continues with this many zeros, which take no memory. */
  readonly paddingBytes?: number;
  /** Asks for responses in gzip. The request's own messages are sent as they are. */
  readonly isGzip?: boolean;
  /** Measures the responses. */
  readonly meter?: Pick<ResponseCompression, 'onChunk' | 'onMessage'> | undefined;
}

export interface GrpcListener {
  readonly onMessage: (message: Buffer) => void;
  /**
   * Called once, with an error in grpc-js's form, or with null if the server ended the call with
   * OK.
   */
  readonly onEnd: (error: ServiceError | null) => void;
  /**
   * Called at most once, if the server refuses the stream, as it does after a GOAWAY. The server has
   * not processed such a call, so even a write can be repeated on the stream that this returns.
   */
  readonly onRefused?: () => ClientHttp2Stream | undefined;
}

/** One HTTP/2 connection to a gRPC server. Unlike grpc-js, it exposes partly received messages. */
export class Http2Connection {
  readonly #session: ClientHttp2Session;
  /** Destroys the socket. The session only ends it, which a silent server never completes. */
  readonly #destroyed = new AbortController();
  /** Chunks received across all calls, used to tell a slow link from a dead one. */
  receivedChunks = 0;
  #lastPing = { sentMs: Number.NEGATIVE_INFINITY, isAnswered: true };

  /** @param onStreamLimit called whenever the server announces how many concurrent calls it allows */
  constructor(
    endpoint: string,
    tls: TlsSource | undefined,
    onStreamLimit: (limit: number) => void,
    address?: string,
  ) {
    const lookup = address === undefined ? lookupRotated : lookupAt(address);
    const socketOptions = { lookup, signal: this.#destroyed.signal };
    const url = urlOf(endpoint);
    const session = connect(url, {
      ...(url.startsWith('https:') && clientOptions(tls?.material)),
      ...socketOptions,
      maxSessionMemory: SESSION_MB,
      // Further calls are queued until the server's limit is known, or it might refuse them.
      peerMaxConcurrentStreams: 1,
      settings: { initialWindowSize: WINDOW_BYTES },
    });
    session.once('connect', (_, socket) => {
      socket.once('finish', () => socket.destroy());
      // The setting applies to each stream; the connection has its own window.
      if (!session.destroyed) session.setLocalWindowSize(WINDOW_BYTES);
    });
    session.on('remoteSettings', ({ maxConcurrentStreams }) =>
      onStreamLimit(maxConcurrentStreams ?? Number.POSITIVE_INFINITY),
    );
    // A session error is also delivered to each call, which reports it.
    session.on('error', () => undefined);
    this.#session = session;
  }

  /** False after a GOAWAY, although the calls that the server has accepted continue. */
  get acceptsCalls(): boolean {
    return !this.#session.closed && !this.#session.destroyed;
  }

  get isClosed(): boolean {
    return this.#session.destroyed;
  }

  /** Sends a keepalive ping if one is due. Returns false if the previous one is still unanswered then. */
  keepAlive(): boolean {
    const nowMs = performance.now();
    if (nowMs - this.#lastPing.sentMs < KEEPALIVE_MS) return true;
    if (!this.#lastPing.isAnswered || this.#session.connecting || this.isClosed) return false;
    const ping = { sentMs: nowMs, isAnswered: false };
    this.#lastPing = ping;
    this.#session.ping(error => {
      ping.isAnswered = error === null;
    });
    return true;
  }

  /** Opens the stream for a GrpcCall. */
  request(request: GrpcRequest): ClientHttp2Stream {
    const stream = this.#session.request({
      ':method': 'POST',
      ':path': request.path,
      'content-type': 'application/grpc',
      te: 'trailers',
      ...(request.isGzip === true && { 'grpc-encoding': 'gzip', 'grpc-accept-encoding': 'gzip' }),
      ...request.headers,
    });
    stream.on('data', () => {
      this.receivedChunks += 1;
    });
    return stream;
  }

  /** Closes the connection once the calls in flight have ended. */
  closeGracefully(): void {
    this.#session.close();
    // A connection to a dead host may take minutes to close, and must not keep the process alive.
    this.#session.unref();
  }

  /** Closes the connection now, which fails the calls in flight. */
  destroy(): void {
    this.#session.destroy();
    this.#destroyed.abort();
  }
}

/** One gRPC call, unary or streaming, on an HTTP/2 stream. */
export class GrpcCall {
  #stream: ClientHttp2Stream;
  readonly #listener: GrpcListener;
  readonly #frames: FrameReader;
  readonly #meter: GrpcRequest['meter'];
  readonly #paddingBytes: number;
  /** Node.js can emit the body's first chunks just before the `response` event. */
  readonly #earlyChunks: Buffer[] = [];
  /** The request messages so far, for as long as the call may have to be repeated. */
  #repeatable: Uint8Array[] | undefined = [];
  #isUnary = false;
  #httpStatus: unknown;
  #status: number | undefined;
  #message: string | undefined;
  #hasEnded = false;
  /** True if the last chunk ended within a message, and the stream has not been paused since. */
  #awaitsRest = false;
  readonly isGzip: boolean;
  /** Response bytes so far, including those of an incomplete message. */
  receivedBytes = 0;

  constructor(stream: ClientHttp2Stream, request: GrpcRequest, listener: GrpcListener) {
    this.#stream = stream;
    this.#listener = listener;
    this.isGzip = request.isGzip === true;
    this.#meter = request.meter;
    this.#paddingBytes = request.paddingBytes ?? 0;
    this.#frames = new FrameReader(request.maxBytes, this.isGzip);
    this.#listenTo(stream);
  }

  #listenTo(stream: ClientHttp2Stream): void {
    stream.on('response', headers => {
      this.#repeatable = undefined;
      this.#httpStatus = headers[':status'];
      this.#readStatus(headers);
      for (const chunk of this.#earlyChunks.splice(0)) this.#read(chunk);
    });
    stream.on('trailers', trailers => this.#readStatus(trailers));
    stream.on('data', (chunk: Buffer) => {
      if (this.#httpStatus === undefined) this.#earlyChunks.push(chunk);
      else this.#read(chunk);
    });
    stream.on('error', error => {
      this.#message ??= error.message;
    });
    // A streaming call is over when the server closes its half of the stream, even if the client's
    // half is still open.
    stream.once('end', () => {
      if (!stream.writableEnded) stream.close();
    });
    stream.once('close', () => {
      if (!this.#repeatIfRefused()) this.#closed();
    });
  }

  /** Sends the only request message of a unary call. */
  send(message: Uint8Array): void {
    this.#isUnary = true;
    this.#repeatable?.push(message);
    sendPadded(this.#stream, frame(message, this.#paddingBytes), this.#paddingBytes);
  }

  write(message: Uint8Array): void {
    this.#repeatable?.push(message);
    if (this.#stream.writable) this.#stream.write(frame(message));
  }

  pause(): void {
    this.#awaitsRest = false;
    this.#stream.pause();
  }

  resume(): void {
    this.#stream.resume();
  }

  /** Ends the call with this status, without waiting for the server. */
  cancel(code: number, reason: string): void {
    this.#stream.close(constants.NGHTTP2_CANCEL);
    // A paused stream would keep its unread data, and never close.
    this.#stream.resume();
    this.#end(serviceError(code, reason));
  }

  #readStatus(fields: Readonly<Record<string, unknown>>): void {
    const { 'grpc-status': status, 'grpc-message': message } = fields;
    if (status !== undefined) this.#status = Number(status);
    if (message !== undefined) this.#message = percentDecoded(String(message));
  }

  #read(chunk: Buffer): void {
    // The body of a load balancer's error page is not gRPC.
    if (this.#hasEnded || this.#httpStatus !== 200) return;
    this.receivedBytes += chunk.length;
    this.#meter?.onChunk(this.isGzip, chunk.length, this.#awaitsRest);
    try {
      this.#frames.push(chunk, this.#deliver);
      this.#awaitsRest = this.#frames.isPartial && !this.#stream.isPaused();
    } catch (error) {
      const isTooLarge = error instanceof MessageTooLarge;
      const code = isTooLarge ? grpcStatus.RESOURCE_EXHAUSTED : grpcStatus.INTERNAL;
      this.cancel(code, errorText(error));
    }
  }

  readonly #deliver = (message: Buffer): void => {
    this.#meter?.onMessage(this.isGzip, message);
    this.#listener.onMessage(message);
  };

  #repeatIfRefused(): boolean {
    const messages = this.#repeatable;
    const isRefused = this.#stream.rstCode === constants.NGHTTP2_REFUSED_STREAM;
    if (!isRefused || this.#hasEnded || messages === undefined) return false;
    const stream = this.#listener.onRefused?.();
    if (stream === undefined) return false;
    this.#listenTo(stream);
    if (this.#stream.isPaused()) stream.pause();
    this.#stream = stream;
    this.#repeatable = undefined;
    this.#message = undefined;
    for (const message of messages) {
      if (this.#isUnary) this.send(message);
      else this.write(message);
    }
    return true;
  }

  #closed(): void {
    if (this.#status !== grpcStatus.OK) {
      const isHttpError = this.#httpStatus !== undefined && this.#httpStatus !== 200;
      const reason = isHttpError
        ? `Received HTTP status code ${this.#httpStatus}`
        : 'the connection was closed';
      this.#end(serviceError(this.#status ?? grpcStatus.UNAVAILABLE, this.#message ?? reason));
    } else if (this.#frames.isPartial) {
      this.#end(serviceError(grpcStatus.INTERNAL, 'the response ended in the middle of a message'));
    } else this.#end(null);
  }

  #end(error: ServiceError | null): void {
    if (this.#hasEnded) return;
    this.#hasEnded = true;
    this.#listener.onEnd(error);
  }
}

/** Ends the stream with `chunk` and the padding. It stops early if the server closes the stream. */
function sendPadded(stream: ClientHttp2Stream, chunk: Buffer, paddingBytes: number): void {
  if (paddingBytes === 0) {
    stream.end(chunk);
    return;
  }
  const zeros = ZEROS.subarray(0, paddingBytes);
  stream.write(chunk, () => {
    if (stream.writable) sendPadded(stream, zeros, paddingBytes - zeros.length);
  });
}

function serviceError(code: number, details: string): ServiceError {
  return Object.assign(new Error(details), { code, details }) as unknown as ServiceError;
}

function percentDecoded(text: string): string {
  try {
    return decodeURIComponent(text);
  } catch {
    return text;
  }
}
