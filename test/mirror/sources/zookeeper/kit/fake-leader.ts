import { readFileSync } from 'node:fs';
import { type AddressInfo, createServer, type Server, type Socket } from 'node:net';
import { fileURLToPath } from 'node:url';
import { gunzipSync } from 'node:zlib';

/** A packet that the observer sent. */
export interface SentPacket {
  readonly type: number;
  readonly zxid: bigint;
  /** Undefined if the buffer was null on the wire. */
  readonly data: Buffer | undefined;
}

/** The bytes that a real leader of this release sent to an observer under load. See record.ts. */
export function recorded(release: string): Buffer {
  const path = new URL(`../../../../../testdata/zookeeper/${release}.bin.gz`, import.meta.url);
  return gunzipSync(readFileSync(fileURLToPath(path)));
}

/**
 * Replays the same bytes on every connection and records what it receives. Covers cases that a real
 * leader cannot be made to produce.
 */
export class FakeLeader {
  readonly #server: Server;
  readonly #sockets: Socket[] = [];
  readonly #received: Buffer[][] = [];

  private constructor(server: Server) {
    this.#server = server;
  }

  /**
   * Sends `bytes` in chunks of `pieces` bytes, then closes the connection unless `stays` is set.
   */
  static async start(
    bytes: Buffer,
    options: { pieces?: number; stays?: boolean } = {},
  ): Promise<FakeLeader> {
    const { pieces = bytes.length, stays = false } = options;
    const server = createServer(socket => {
      const chunks: Buffer[] = [];
      leader.#received.push(chunks);
      leader.#sockets.push(socket);
      socket.on('error', () => undefined);
      socket.on('data', (chunk: Buffer) => chunks.push(chunk));
      for (let at = 0; at < bytes.length; at += pieces)
        socket.write(bytes.subarray(at, at + pieces));
      if (!stays) socket.end();
    });
    const leader = new FakeLeader(server);
    await new Promise<void>(resolve => {
      server.listen(0, '127.0.0.1', resolve);
    });
    return leader;
  }

  get port(): number {
    return (this.#server.address() as AddressInfo).port;
  }

  get connections(): number {
    return this.#received.length;
  }

  /** The packets received on a connection, decoded independently of the production code. */
  packets(connection = 0): readonly SentPacket[] {
    const bytes = Buffer.concat(this.#received[connection] ?? []);
    const packets: SentPacket[] = [];
    for (let at = 0; at < bytes.length;) {
      const length = bytes.readInt32BE(at + 12);
      const end = at + 16 + Math.max(0, length);
      packets.push({
        type: bytes.readInt32BE(at),
        zxid: bytes.readBigInt64BE(at + 4),
        data: length < 0 ? undefined : bytes.subarray(at + 16, end),
      });
      // The trailing authinfo list must be null.
      if (bytes.readInt32BE(end) !== -1)
        throw new Error('the observer sent an authinfo list, but it must be null');
      at = end + 4;
    }
    return packets;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    for (const socket of this.#sockets) socket.destroy();
    await new Promise(resolve => {
      this.#server.close(resolve);
    });
  }
}
