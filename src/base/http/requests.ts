import type { IncomingMessage, Server, ServerResponse } from 'node:http';
import type { Socket } from 'node:net';
import { BODY_MS, IDLE_MS, MAX_PIPELINED } from './limits.ts';

export type RequestHandler = (request: IncomingMessage, response: ServerResponse) => void;

/** The request's path without its query. It is neither decoded nor normalized, so routes match exactly. */
export function pathOf({ url = '' }: IncomingMessage): string {
  return url.split('?', 1)[0] ?? '';
}

/**
 * Passes a server's requests to `handler`, one at a time per connection, and closes a connection whose request body
 * stalls. A response may stream for any length of time. Requires that `Connections` tracks the server.
 *
 * @param uploadPath a path whose handler sets its own timeouts, because its body may take hours
 */
export function serveRequests(server: Server, handler: RequestHandler, uploadPath?: string): void {
  const waiting = new WeakMap<Socket, number>();

  const serve: RequestHandler = (request, response) => {
    // The socket is already closed if the client's certificate was refused, but a request that
    // arrived together with the end of the TLS handshake is still parsed. It must not be served.
    if (request.socket.destroyed) return;
    if (hasBody(request) && pathOf(request) !== uploadPath) limitBodyTime(request, response);
    else request.socket.setTimeout(0);
    handler(request, response);
  };

  server.on('request', (request, response) => {
    // A response without a socket belongs to a pipelined request, which must wait: Node.js assigns
    // the socket only once the previous response has been written.
    if (response.socket !== null) {
      serve(request, response);
      return;
    }
    const { socket } = request;
    const count = (waiting.get(socket) ?? 0) + 1;
    waiting.set(socket, count);
    if (count > MAX_PIPELINED) socket.destroy();
    response.once('socket', () => {
      waiting.set(socket, (waiting.get(socket) ?? 1) - 1);
      setImmediate(serve, request, response);
    });
  });
}

function hasBody({ headers }: IncomingMessage): boolean {
  return headers['transfer-encoding'] !== undefined || Number(headers['content-length']) > 0;
}

function limitBodyTime(request: IncomingMessage, response: ServerResponse): void {
  const { socket } = request;
  const deadline = setTimeout(() => socket.destroy(), BODY_MS).unref();
  const cancel = (): void => {
    clearTimeout(deadline);
    socket.off('close', cancel);
  };
  socket.setTimeout(IDLE_MS);
  socket.on('close', cancel);
  request.once('end', () => {
    cancel();
    // After the response, the socket's timeout is the keep-alive timeout, which must stay.
    if (!response.writableFinished) socket.setTimeout(0);
  });
}
