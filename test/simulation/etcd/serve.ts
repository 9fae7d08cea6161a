import { createServer, type IncomingMessage, type ServerResponse } from '../edge/http.ts';

export interface Exchange {
  readonly request: IncomingMessage;
  readonly body: Buffer;
  readonly response: ServerResponse;
}

/** Listens on the current host, and calls `handle` for each complete request. */
export function serve(port: number, handle: (exchange: Exchange) => Promise<void>): void {
  const server = createServer();
  server.on('request', (request: IncomingMessage, response: ServerResponse) => {
    const chunks: Buffer[] = [];
    request.on('data', (chunk: Buffer) => chunks.push(chunk));
    request.on('end', () => void handle({ request, body: Buffer.concat(chunks), response }));
  });
  server.listen(port);
}
