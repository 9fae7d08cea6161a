import { connect, type Socket } from 'node:net';
import { JuteWriter } from '../../../../../src/mirror/sources/zookeeper/jute.ts';
import type { Ensemble } from './ensemble.ts';

const CREATE = 1;
const EPHEMERAL = 1;
const ALL = 31;

export interface ManySessionsOptions {
  readonly sessions: number;
  readonly nodesPerSession: number;
  readonly pathOf: (session: number, node: number) => string;
}

/**
 * More sessions with ephemeral nodes than the Java client has threads for. They send no pings, so
 * they last only until their timeout.
 */
export class ManySessions {
  readonly #sockets: readonly Socket[];

  private constructor(sockets: readonly Socket[]) {
    this.#sockets = sockets;
  }

  static async open(
    { servers }: Ensemble,
    { sessions, nodesPerSession, pathOf }: ManySessionsOptions,
  ): Promise<ManySessions> {
    const sockets: Socket[] = [];
    for (let session = 0; session < sessions; session += 1) {
      const socket = connect(servers[0]?.clientPort ?? 0, '127.0.0.1');
      sockets.push(socket);
      const answers = answersOf(socket);
      const hello = new JuteWriter()
        .int(0)
        .long(0n)
        .int(600_000)
        .long(0n)
        .buffer(Buffer.alloc(16))
        .bool(false);
      socket.write(framed(hello.finish()));
      await answers.next();
      for (let node = 0; node < nodesPerSession; node += 1) {
        const request = new JuteWriter()
          .int(node + 1)
          .int(CREATE)
          .text(pathOf(session, node))
          .buffer(Buffer.from('10.0.0.1'))
          .int(1)
          .int(ALL)
          .text('world')
          .text('anyone')
          .int(EPHEMERAL);
        socket.write(framed(request.finish()));
      }
      for (let node = 0; node < nodesPerSession; node += 1) {
        const { value } = await answers.next();
        const code = (value as Buffer).readInt32BE(12);
        if (code !== 0) throw new Error(`ZooKeeper rejected a create with error ${code}`);
      }
    }
    return new ManySessions(sockets);
  }

  [Symbol.dispose](): void {
    for (const socket of this.#sockets) socket.destroy();
  }
}

function framed(bytes: Buffer): Buffer {
  const length = Buffer.alloc(4);
  length.writeInt32BE(bytes.length);
  return Buffer.concat([length, bytes]);
}

async function* answersOf(socket: Socket): AsyncGenerator<Buffer> {
  let rest = Buffer.alloc(0);
  for await (const chunk of socket) {
    rest = Buffer.concat([rest, chunk as Buffer]);
    while (rest.length >= 4 && rest.length >= 4 + rest.readInt32BE(0)) {
      const end = 4 + rest.readInt32BE(0);
      yield rest.subarray(4, end);
      rest = rest.subarray(end);
    }
  }
}
