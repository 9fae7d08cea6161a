import { createSocket } from 'node:dgram';
import { on, once } from 'node:events';
import { connect, isIPv6 } from 'node:net';
import { isResponseTo } from './dns-message.ts';

/** One lost packet must not make a server look dead, even with `options timeout:1`. */
const RETRANSMIT_MS = 700;

export interface Endpoint {
  readonly protocol: 'udp' | 'tcp';
  readonly address: string;
  readonly port: number;
}

/** Returns a name server's response. Each query has its own socket, and so a random port. */
export async function exchange(to: Endpoint, query: Buffer, signal: AbortSignal): Promise<Buffer> {
  signal.throwIfAborted();
  for await (const message of (to.protocol === 'udp' ? overUdp : overTcp)(to, query, signal))
    if (isResponseTo(query, message)) return message;
  throw new Error('it closed the connection');
}

async function* overUdp(to: Endpoint, query: Buffer, signal: AbortSignal): AsyncIterable<Buffer> {
  const socket = createSocket(isIPv6(to.address) ? 'udp6' : 'udp4');
  let retransmission: NodeJS.Timeout | undefined;
  try {
    // A connected socket receives only from the server, and reports a closed port.
    socket.connect(to.port, to.address);
    await once(socket, 'connect');
    socket.send(query);
    retransmission = setInterval(() => socket.send(query), RETRANSMIT_MS);
    for await (const [message] of on(socket, 'message', { signal })) yield message;
  } finally {
    clearInterval(retransmission);
    socket.close();
  }
}

/** Each message follows its length, in two bytes. */
async function* overTcp(to: Endpoint, query: Buffer, signal: AbortSignal): AsyncIterable<Buffer> {
  const socket = connect({ host: to.address, port: to.port, signal });
  socket.write(Buffer.of(query.length >> 8, query.length & 0xff, ...query));
  let received = Buffer.alloc(0);
  for await (const chunk of socket) {
    received = Buffer.concat([received, chunk]);
    while (received.length >= 2 && received.length >= 2 + received.readUInt16BE(0)) {
      const end = 2 + received.readUInt16BE(0);
      yield received.subarray(2, end);
      received = received.subarray(end);
    }
  }
}
