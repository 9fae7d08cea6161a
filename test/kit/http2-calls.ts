import { type ClientHttp2Session, connect, type IncomingHttpHeaders } from 'node:http2';

/** Compressed-flag and length, in front of a gRPC message. */
const PREFIX_BYTES = 5;
/** Node.js closes streams above it, and a member that answers late has many open. */
const SESSION_MB = 256;

/** A call that has failed; `details` is the server's text, as in the errors of gRPC's library. */
class CallError extends Error {
  readonly details: string;

  constructor(path: string, details: string) {
    super(`${path}: ${details}`);
    this.details = details;
  }
}

/** Unary gRPC calls by HTTP/2 alone, in less than half of the CPU that gRPC's library takes for one: for high rates. */
export class Http2Calls {
  readonly #url: string;
  #session: ClientHttp2Session | undefined;

  constructor(url: string) {
    this.#url = url;
  }

  close(): void {
    this.#session?.destroy();
  }

  /** Resolves with the answer's message. Errors: CallError, also when the connection is lost or `timeoutMs` has passed. */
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
      let ending: IncomingHttpHeaders = {};
      let failure = 'the connection was lost';
      // A refusal has its status in the headers, and no trailers.
      const note = (headers: IncomingHttpHeaders): void => {
        ending = headers;
      };
      stream.on('response', note).on('trailers', note);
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
        const { 'grpc-status': status, 'grpc-message': text = '' } = ending;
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
      // Each call that is under way fails with the session's error.
      this.#session.on('error', () => undefined);
    }
    return this.#session;
  }
}
