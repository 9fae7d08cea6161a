import { status } from '@grpc/grpc-js';
import {
  type ClientRequest,
  type IncomingMessage,
  request,
  type ServerResponse,
} from '../../edge/http.ts';
import { GrpcError } from '../errors.ts';

/*
 * A gRPC call is one exchange of edge/http.ts, which preserves the boundaries of chunks. Each chunk
 * of the request is a message. Each chunk of the response is a status code, followed by a message
 * if that is OK, and by the error's text if not.
 */

/** The header for bytes that count towards a request's size, but are not sent. */
export const OMITTED_BYTES = 'omitted-bytes';

/** TLS is not modelled. This header stands for the name in a client's certificate. */
export const COMMON_NAME = 'common-name';

export interface CallListener {
  onMessage(message: Buffer): void;
  /** Called once, with null if the server ended the call with OK. */
  onEnd(error: GrpcError | null): void;
}

export type UnaryCallback = (error: GrpcError | null, response?: Buffer) => void;

/** The client's end of a call from the current host. */
export class ClientCall {
  receivedBytes = 0;
  readonly #request: ClientRequest;
  readonly #listener: CallListener;
  /** The calls of the listener that wait for `resume`. */
  readonly #held: (() => void)[] = [];
  #isPaused = false;
  #hasEnded = false;

  constructor(url: string, headers: Readonly<Record<string, string>>, listener: CallListener) {
    this.#listener = listener;
    this.#request = request(url, { method: 'POST', headers });
    this.#request.on('error', (error: Error) => this.#broken(error.message));
    this.#request.on('response', (response: IncomingMessage) => {
      response.on('data', (chunk: Buffer) => this.#deliver(() => this.#receive(chunk)));
      response.on('end', () => this.#deliver(() => this.#end(null)));
      response.on('close', () => response.complete || this.#broken('Connection dropped'));
    });
  }

  /** Starts a call whose only response message goes to `callback`. */
  static unary(
    url: string,
    headers: Readonly<Record<string, string>>,
    callback: UnaryCallback,
  ): ClientCall {
    let response: Buffer | undefined;
    return new ClientCall(url, headers, {
      onMessage: message => {
        response = message;
      },
      onEnd: error => callback(error, response),
    });
  }

  /** Opens a stream before its first message. */
  open(): void {
    this.#request.flushHeaders();
  }

  write(message: Uint8Array): void {
    this.#request.write(message);
  }

  /** Sends the last request message. */
  send(message: Uint8Array, timeoutMs?: number): void {
    this.#request.end(message);
    if (timeoutMs === undefined) return;
    const expire = (): void => this.cancel(status.DEADLINE_EXCEEDED, 'Deadline exceeded');
    this.#request.setTimeout(Math.max(1, Math.ceil(timeoutMs)), expire);
  }

  pause(): void {
    this.#isPaused = true;
  }

  resume(): void {
    this.#isPaused = false;
    queueMicrotask(() => this.#drain());
  }

  cancel(code: number, reason: string): void {
    this.#request.destroy();
    if (this.#hasEnded) return;
    this.#hasEnded = true;
    queueMicrotask(() => this.#listener.onEnd(new GrpcError(code, reason)));
  }

  #deliver(action: () => void): void {
    this.#held.push(action);
    this.#drain();
  }

  #drain(): void {
    while (this.#held.length > 0 && !this.#isPaused && !this.#hasEnded) this.#held.shift()?.();
  }

  #receive(chunk: Buffer): void {
    const code = chunk.readUInt8();
    this.receivedBytes += chunk.length;
    if (code === status.OK) this.#listener.onMessage(chunk.subarray(1));
    else this.#end(new GrpcError(code, chunk.toString('utf8', 1)));
  }

  #broken(reason: string): void {
    this.#end(new GrpcError(status.UNAVAILABLE, reason));
  }

  #end(error: GrpcError | null): void {
    if (this.#hasEnded) return;
    this.#hasEnded = true;
    this.#listener.onEnd(error);
  }
}

const OK = Uint8Array.of(status.OK);

/** The member's end of a call. */
export class ServerCall {
  readonly #response: ServerResponse;

  constructor(response: ServerResponse) {
    this.#response = response;
  }

  get token(): string | undefined {
    return this.#response.req.headers.token;
  }

  get commonName(): string | undefined {
    return this.#response.req.headers[COMMON_NAME];
  }

  get isOpen(): boolean {
    return !this.#response.destroyed;
  }

  /** Call this only while the call is open. */
  onClose(listener: () => void): void {
    this.#response.on('close', listener);
  }

  write(message: Uint8Array): void {
    this.#response.write(Buffer.concat([OK, message]));
  }

  /** Sends the last response message. */
  end(message: Uint8Array): void {
    this.#response.end(Buffer.concat([OK, message]));
  }

  fail({ code, details }: GrpcError): void {
    this.#response.end(Buffer.concat([Uint8Array.of(code), Buffer.from(details)]));
  }
}
