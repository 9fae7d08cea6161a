import { readFileSync } from 'node:fs';
import { type AddressInfo, createServer, type Server, type Socket } from 'node:net';
import { fileURLToPath } from 'node:url';
import { gunzipSync } from 'node:zlib';

/** A packet that a learner has sent. */
export interface SentPacket {
  readonly type: number;
  readonly zxid: bigint;
  /** undefined = null. */
  readonly data: Buffer | undefined;
}

/** What a leader of a release has sent to an observer under load: see record.ts. */
export function recorded(release: string): Buffer {
  const path = new URL(`../../../../testdata/zookeeper/${release}.bin.gz`, import.meta.url);
  return gunzipSync(readFileSync(fileURLToPath(path)));
}

/** Sends the same to whoever connects, whatever it is told, and keeps that. For what a real leader can't be made to do. */
export class FakeLeader {
  readonly #server: Server;
  readonly #sockets: Socket[] = [];
  readonly #heard: Buffer[][] = [];

  private constructor(server: Server) {
    this.#server = server;
  }

  /** @param pieces in which the bytes are cut; the connection stays open behind them with `stays` */
  static async start(
    bytes: Buffer,
    options: { pieces?: number; stays?: boolean } = {},
  ): Promise<FakeLeader> {
    const { pieces = bytes.length, stays = false } = options;
    const server = createServer(socket => {
      const heard: Buffer[] = [];
      leader.#heard.push(heard);
      leader.#sockets.push(socket);
      socket.on('error', () => undefined);
      socket.on('data', chunk => heard.push(chunk));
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
    return this.#heard.length;
  }

  /** What came on a connection, read by nothing that the product has. */
  packets(connection = 0): readonly SentPacket[] {
    const bytes = Buffer.concat(this.#heard[connection] ?? []);
    const packets: SentPacket[] = [];
    for (let at = 0; at < bytes.length; ) {
      const length = bytes.readInt32BE(at + 12);
      const end = at + 16 + Math.max(0, length);
      packets.push({
        type: bytes.readInt32BE(at),
        zxid: bytes.readBigInt64BE(at + 4),
        data: length < 0 ? undefined : bytes.subarray(at + 16, end),
      });
      // The list of identities behind it is null.
      if (bytes.readInt32BE(end) !== -1) throw new Error('a learner shows no identity');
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
