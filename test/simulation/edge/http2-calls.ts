import { GrpcError, responseTo, send, status } from './grpc.ts';
import type { ClientRequest } from './http.ts';

/* Replaces Http2Calls, which replica mode uses for transactions and snapshots. A stream has one message. */

interface Request {
  readonly path: string;
  readonly headers: Record<string, string>;
}

interface Listener {
  onMessage(message: Buffer): void;
  onEnd(error: Error | null): void;
}

export class Http2Calls {
  send(
    endpoint: string,
    { path, headers, message, timeoutMs }: Request & { message: Uint8Array; timeoutMs: number },
    callback: (error: Error | null, response?: Buffer) => void,
  ): void {
    const call = send(`${endpoint}${path}`, headers, message);
    call.setTimeout(timeoutMs, () =>
      call.destroy(new GrpcError(status.DEADLINE_EXCEEDED, 'Deadline exceeded')),
    );
    responseTo(call).then(response => callback(null, response), callback);
  }

  open(endpoint: string, { path, headers }: Request, listener: Listener): unknown {
    let call: ClientRequest | undefined;
    const write = (message: Uint8Array): void => {
      call = send(`${endpoint}${path}`, headers, message);
      responseTo(call).then(response => {
        listener.onMessage(response);
        listener.onEnd(null);
      }, listener.onEnd);
    };
    return {
      receivedBytes: 0,
      pause: () => undefined,
      resume: () => undefined,
      cancel: (code: number, reason: string) => call?.destroy(new GrpcError(code, reason)),
      send: write,
      write,
    };
  }

  isConnectedTo(): boolean {
    return true;
  }

  close(): void {}
}
