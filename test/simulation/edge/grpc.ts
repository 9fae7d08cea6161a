import * as grpc from '@grpc/grpc-js';
import { type ClientRequest, type IncomingMessage, request } from './http.ts';

/* The parts of @grpc/grpc-js that replica mode uses. A call is one request of http.ts. */

export const { status, connectivityState, experimental } = grpc;
export const credentials = { createInsecure: (): undefined => undefined };

export class Metadata extends Map<string, string> {}

export class GrpcError extends Error {
  readonly code: number;
  readonly details: string;

  constructor(code: number, details: string) {
    super(details);
    this.code = code;
    this.details = details;
  }
}

export class Client {
  readonly #target: string;

  constructor(target: string) {
    this.#target = target;
  }

  makeUnaryRequest(
    path: string,
    _encode: unknown,
    _decode: unknown,
    message: Uint8Array,
    metadata: Metadata,
    { deadline }: { readonly deadline?: number },
    callback: (error: Error | null, response?: Buffer) => void,
  ): void {
    const call = send(`http://${this.#target}${path}`, Object.fromEntries(metadata), message);
    if (deadline !== undefined)
      call.setTimeout(Math.ceil(deadline - Date.now()), () =>
        call.destroy(new GrpcError(status.DEADLINE_EXCEEDED, 'Deadline exceeded')),
      );
    responseTo(call).then(response => callback(null, response), callback);
  }

  getChannel(): { getConnectivityState(): number } {
    return { getConnectivityState: () => connectivityState.READY };
  }

  /** As in grpc-js, calls in flight continue. */
  close(): void {}
}

export function send(
  url: string,
  headers: Record<string, string>,
  message: Uint8Array,
): ClientRequest {
  const call = request(url, { method: 'POST', headers });
  call.end(message);
  return call;
}

export async function responseTo(call: ClientRequest): Promise<Buffer> {
  const response = await new Promise<IncomingMessage>((resolve, reject) => {
    call.on('response', resolve).on('error', (error: Error) => {
      reject(error instanceof GrpcError ? error : new GrpcError(status.UNAVAILABLE, error.message));
    });
  });
  const body = await response.readAll();
  const code = response.headers['grpc-status'];
  if (code !== undefined) throw new GrpcError(Number(code), body.toString());
  return body;
}
