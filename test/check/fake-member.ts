import { Server, ServerCredentials, type ServerDuplexStream } from '@grpc/grpc-js';
import { onTestFinished } from 'vitest';

/** An endpoint on which nothing listens. */
export const DEAD = 'http://127.0.0.1:1';

/** Handlers take and return encoded protobuf messages. */
type Unary = (request: Buffer) => Uint8Array;
type Streamed = (stream: ServerDuplexStream<Buffer, Uint8Array>) => void;

/**
 * Serves the given methods of etcd's API until the test ends, and returns the endpoint.
 *
 * @param unary handlers keyed by `Service/Method`
 * @param streamed streaming handlers, keyed the same way
 */
export async function fakeMember(
  unary: Readonly<Record<string, Unary>>,
  streamed: Readonly<Record<string, Streamed>> = {},
): Promise<string> {
  const server = new Server();
  const register = (method: string, type: 'unary' | 'bidi', handler: unknown): void => {
    const asIs = (bytes: Uint8Array): Buffer => Buffer.from(bytes);
    server.register(`/etcdserverpb.${method}`, handler as never, asIs, asIs, type);
  };
  for (const [method, answer] of Object.entries(unary)) {
    const handler = (
      { request }: { readonly request: Buffer },
      done: (error: null, response: Uint8Array) => void,
    ): void => done(null, answer(request));
    register(method, 'unary', handler);
  }
  for (const [method, handler] of Object.entries(streamed)) register(method, 'bidi', handler);
  const port = await new Promise<number>((resolve, reject) =>
    server.bindAsync('127.0.0.1:0', ServerCredentials.createInsecure(), (error, bound) =>
      error === null ? resolve(bound) : reject(error),
    ),
  );
  onTestFinished(() => server.forceShutdown());
  return `http://127.0.0.1:${port}`;
}
