import { type ClientHttp2Session, connect, constants } from 'node:http2';
import { status as grpcStatus, type ServiceError } from '@grpc/grpc-js';
import type { TlsSource } from '../ops/tls.ts';
import { checkServerIdentity } from '../ops/tls-names.ts';
import { urlOf, WINDOW_BYTES } from './endpoints.ts';
import type { Answered } from './opened-call.ts';

/** Compressed-flag and length, in front of a gRPC message. */
const PREFIX_BYTES = 5;
/** Node.js closes streams when a session takes more, and very many may wait for their answers. */
const SESSION_MB = 256;

interface Http2Call {
  readonly endpoint: string;
  /** The method's path, such as `/etcdserverpb.KV/Txn`. */
  readonly path: string;
  readonly headers: Readonly<Record<string, string>>;
  readonly request: Uint8Array;
  readonly deadlineMs: number;
}

/**
 * Unary gRPC calls by Node's HTTP/2 alone, which take a fifth of the CPU that gRPC's library does: for requests that come by
 * the ten thousand. All go over one connection, to the endpoint that was named last.
 */
export class Http2Calls {
  readonly #tls: TlsSource | undefined;
  #session: { readonly endpoint: string; readonly http2: ClientHttp2Session } | undefined;

  constructor(tls: TlsSource | undefined) {
    this.#tls = tls;
  }

  /** Sends a call, and gives `answered` the answer's bytes, or an error like those of gRPC's library. */
  send(
    { endpoint, path, headers, request, deadlineMs }: Http2Call,
    answered: Answered<Buffer>,
  ): void {
    const http2 = this.#sessionTo(endpoint);
    const stream = http2.request({
      ':method': 'POST',
      ':path': path,
      'content-type': 'application/grpc',
      te: 'trailers',
      ...headers,
    });
    const chunks: Buffer[] = [];
    let [status, message]: (string | undefined)[] = [];
    let failure: Error | undefined;
    const note = (fields: Readonly<Record<string, unknown>>): void => {
      if (fields['grpc-status'] !== undefined) status = String(fields['grpc-status']);
      if (fields['grpc-message'] !== undefined) message = String(fields['grpc-message']);
    };
    const deadline = setTimeout(() => {
      failure = new Error(`no answer for ${deadlineMs} ms`);
      status = String(grpcStatus.DEADLINE_EXCEEDED);
      stream.close(constants.NGHTTP2_CANCEL);
    }, deadlineMs);
    stream.on('response', note);
    stream.on('trailers', note);
    stream.on('data', (chunk: Buffer) => chunks.push(chunk));
    stream.on('error', error => {
      failure ??= error;
    });
    stream.once('close', () => {
      clearTimeout(deadline);
      const code = Number(status ?? grpcStatus.UNAVAILABLE);
      if (code === grpcStatus.OK && failure === undefined) {
        answered(null, Buffer.concat(chunks).subarray(PREFIX_BYTES));
        return;
      }
      // A connection on which nothing comes any more is not used again.
      if (code === grpcStatus.DEADLINE_EXCEEDED) this.#drop(http2);
      answered(errorOf(code, message, failure));
    });
    stream.end(framed(request));
  }

  close(): void {
    if (this.#session !== undefined) this.#drop(this.#session.http2);
  }

  #sessionTo(endpoint: string): ClientHttp2Session {
    const found = this.#session;
    if (found?.endpoint === endpoint && !found.http2.closed && !found.http2.destroyed)
      return found.http2;
    this.close();
    const http2 = connect(urlOf(endpoint), {
      checkServerIdentity,
      ...this.#tls?.material,
      maxSessionMemory: SESSION_MB,
      settings: { initialWindowSize: WINDOW_BYTES },
    });
    // The setting is for each stream; the connection has a window of its own.
    http2.once('connect', () => {
      if (!http2.destroyed) http2.setLocalWindowSize(WINDOW_BYTES);
    });
    // A session's error also reaches each of its calls, which reports it.
    http2.on('error', () => undefined);
    this.#session = { endpoint, http2 };
    return http2;
  }

  #drop(http2: ClientHttp2Session): void {
    http2.destroy();
    if (this.#session?.http2 === http2) this.#session = undefined;
  }
}

function framed(request: Uint8Array): Buffer {
  const frame = Buffer.allocUnsafe(PREFIX_BYTES + request.length);
  frame.writeUInt8(0);
  frame.writeUInt32BE(request.length, 1);
  frame.set(request, PREFIX_BYTES);
  return frame;
}

function errorOf(code: number, text: string | undefined, failure: Error | undefined): ServiceError {
  const details =
    text === undefined ? (failure?.message ?? 'the connection was closed') : decoded(text);
  return Object.assign(new Error(details), { code, details }) as unknown as ServiceError;
}

/** The text of a `grpc-message`, in which bytes are percent-encoded. */
function decoded(text: string): string {
  try {
    return decodeURIComponent(text);
  } catch {
    return text;
  }
}
