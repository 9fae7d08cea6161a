import type { IncomingMessage } from 'node:http';

/** A fake request with the given body and only the fields that the receivers use. */
export function requestOf(
  body: AsyncGenerator<Buffer>,
  socket: object = { setTimeout: () => undefined, destroy: () => undefined },
): IncomingMessage {
  const headers = { 'x-server-from': 'a1' };
  return Object.assign(body, { socket, complete: true, headers }) as unknown as IncomingMessage;
}
