import { EventEmitter } from 'node:events';
import * as grpc from '@grpc/grpc-js';
import { ClientCall, type UnaryCallback } from '../etcd/rpc/call.ts';
import { Connection } from '../etcd/rpc/connection.ts';

/* The parts of @grpc/grpc-js that the product uses. */

export const { status, connectivityState, experimental } = grpc;
export const credentials = { createInsecure: (): undefined => undefined };

export class Metadata extends Map<string, string> {}

export class Client {
  readonly #url: string;
  #connection: Connection | undefined;

  constructor(target: string) {
    this.#url = `http://${target}`;
  }

  makeUnaryRequest(
    path: string,
    _encode: unknown,
    _decode: unknown,
    message: Uint8Array,
    metadata: Metadata,
    { deadline }: { readonly deadline?: number },
    callback: UnaryCallback,
  ): void {
    const call = ClientCall.unary(this.#connect(path), Object.fromEntries(metadata), callback);
    call.send(message, deadline === undefined ? undefined : deadline - Date.now());
  }

  makeBidiStreamRequest<Request>(
    path: string,
    encode: (request: Request) => Uint8Array,
    decode: (message: Buffer) => unknown,
    metadata: Metadata,
  ): EventEmitter {
    const stream = new EventEmitter();
    const call = new ClientCall(this.#connect(path), Object.fromEntries(metadata), {
      onMessage: message => stream.emit('data', decode(message)),
      onEnd: error => {
        if (error !== null) stream.emit('error', error);
        stream.emit('status');
        stream.emit('end');
      },
    });
    call.open();
    return Object.assign(stream, {
      write: (request: Request) => call.write(encode(request)),
      cancel: () => call.cancel(status.CANCELLED, 'Cancelled on client'),
    });
  }

  getChannel(): { getConnectivityState(): number } {
    const { READY, IDLE } = connectivityState;
    return { getConnectivityState: () => (this.#connection?.isOpen ? READY : IDLE) };
  }

  /** As in grpc-js, calls in flight continue. */
  close(): void {}

  /** Returns the URL of a method. */
  #connect(path: string): string {
    if (!this.#connection?.isOpen) this.#connection = new Connection(this.#url);
    return `${this.#url}${path}`;
  }
}
