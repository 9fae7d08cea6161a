import { once } from 'node:events';
import {
  connect,
  constants,
  createServer,
  type Http2Server,
  type ServerHttp2Stream,
} from 'node:http2';
import type { AddressInfo } from 'node:net';

/** A gRPC load balancer in front of one member. */
export class Balancer implements Disposable {
  /** The most bytes that one Range call has delivered. */
  largestPage = 0;
  readonly #server: Http2Server;
  readonly #upstream;

  private constructor(target: string, maxConcurrentStreams: number) {
    this.#upstream = connect(target, { maxSessionMemory: 256 }).on('error', () => undefined);
    this.#server = createServer({ settings: { maxConcurrentStreams }, maxSessionMemory: 256 });
    this.#server.on('stream', (client: ServerHttp2Stream, headers) =>
      this.#forward(client, headers),
    );
  }

  static async start(target = '', maxConcurrentStreams = 128): Promise<Balancer> {
    const balancer = new Balancer(target, maxConcurrentStreams);
    await once(balancer.#server.listen(0, '127.0.0.1'), 'listening');
    return balancer;
  }

  get url(): string {
    return `http://127.0.0.1:${(this.#server.address() as AddressInfo).port}`;
  }

  #forward(
    client: ServerHttp2Stream,
    headers: Record<string, string | string[] | undefined>,
  ): void {
    // A client can still open calls on its connection after the balancer was disposed of.
    if (this.#upstream.closed || this.#upstream.destroyed) {
      client.on('error', () => undefined).close(constants.NGHTTP2_REFUSED_STREAM);
      return;
    }
    const isWatch = headers[':path'] === '/etcdserverpb.Watch/Watch';
    const member = this.#upstream.request(headers);
    let [bytes, trailers] = [0, {}];
    for (const stream of [client, member]) stream.on('error', () => undefined);
    client.pipe(member);
    client.on('close', () => member.destroy());
    client.on('wantTrailers', () => client.sendTrailers(trailers));
    member.on('response', response => {
      if (!client.closed) client.respond(response, { waitForTrailers: !response['grpc-status'] });
    });
    member.on('trailers', received => {
      trailers = received;
    });
    member.on('data', (chunk: Buffer) => {
      bytes += chunk.length;
      if (!isWatch) this.largestPage = Math.max(this.largestPage, bytes);
      if (client.closed || client.write(chunk)) return;
      member.pause();
      client.once('drain', () => member.resume());
    });
    member.on('end', () => client.end());
  }

  [Symbol.dispose](): void {
    this.#server.close();
    this.#upstream.destroy();
  }
}
