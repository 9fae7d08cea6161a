import { type ClientHttp2Session, connect, type IncomingHttpHeaders } from 'node:http2';

/** The compressed flag and length that precede a gRPC message. */
const PREFIX_BYTES = 5;
/**
 * Node.js closes streams above this session memory limit, and a slow member leaves many streams
 * open.
 */
const SESSION_MB = 256;

/** A failed call. `details` is the server's message, as in the gRPC library's errors. */
class CallError extends Error {
  readonly details: string;

  constructor(path: string, details: string) {
    super(`${path}: ${details}`);
    this.details = details;
  }
}

/**
 * Makes unary gRPC calls over plain HTTP/2, for high request rates. A call takes less than half the
 * CPU time of one through the gRPC library.
 */
export class Http2Calls {
  readonly #url: string;
  #session: ClientHttp2Session | undefined;

  constructor(url: string) {
    this.#url = url;
  }

  close(): void {
    this.#session?.destroy();
  }

  /**
   * Resolves with the response message. Throws CallError if the call fails, the connection is lost
   * or `timeoutMs` passes.
   */
  call(path: string, request: Uint8Array, token?: string, timeoutMs?: number): Promise<Buffer> {
    const frame = Buffer.alloc(PREFIX_BYTES + request.length);
    frame.writeUInt32BE(request.length, 1);
    frame.set(request, PREFIX_BYTES);
    return new Promise((resolve, reject) => {
      const stream = this.#connected().request({
        ':method': 'POST',
        ':path': path,
        'content-type': 'application/grpc',
        te: 'trailers',
        ...(token === undefined ? {} : { token }),
      });
      const chunks: Buffer[] = [];
      let lastHeaders: IncomingHttpHeaders = {};
      let failure = 'the connection was lost';
      // A rejected call has its status in the headers, and no trailers.
      const onHeaders = (headers: IncomingHttpHeaders): void => {
        lastHeaders = headers;
      };
      stream.on('response', onHeaders).on('trailers', onHeaders);
      stream.on('data', (chunk: Buffer) => chunks.push(chunk));
      stream.on('error', ({ message }: Error) => {
        failure = `the connection has failed: ${message}`;
      });
      if (timeoutMs !== undefined) {
        stream.setTimeout(timeoutMs, () => {
          failure = 'deadline exceeded';
          stream.destroy();
        });
      }
      stream.once('close', () => {
        const { 'grpc-status': status, 'grpc-message': text = '' } = lastHeaders;
        if (status === '0') resolve(Buffer.concat(chunks).subarray(PREFIX_BYTES));
        else if (status === undefined) reject(new CallError(path, failure));
        else reject(new CallError(path, decodeURIComponent(String(text))));
      });
      stream.end(frame);
    });
  }

  #connected(): ClientHttp2Session {
    if (this.#session === undefined || this.#session.closed || this.#session.destroyed) {
      this.#session = connect(this.#url, { maxSessionMemory: SESSION_MB });
      // Every call in flight already fails with the session's error.
      this.#session.on('error', () => undefined);
    }
    return this.#session;
  }
}
