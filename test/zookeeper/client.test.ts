import { type AddressInfo, createServer, type Socket } from 'node:net';
import { expect, onTestFinished, test, vi } from 'vitest';
import type { ByteString } from '../../src/model/bytes.ts';
import { ZooKeeperClient } from '../../src/zookeeper/client.ts';
import type { Address } from '../../src/zookeeper/connection.ts';

/** What a server grants: version 0, 30 seconds, session 7, a password of 16 bytes, not read-only. */
const GRANTED = Buffer.from(
  `0000002500000000000075300000000000000007${'00000010'}${'00'.repeat(16)}00`,
  'hex',
);
/** An answer to question 1: zxid 5, no error. */
const ANSWERED = '00000001000000000000000500000000';

/** A server for what a real one can't be made to say. */
async function serve(onConnection: (socket: Socket) => void): Promise<Address> {
  const sockets: Socket[] = [];
  const server = createServer(socket => {
    sockets.push(socket);
    socket.on('error', () => undefined);
    onConnection(socket);
  });
  await new Promise<void>(resolve => {
    server.listen(0, '127.0.0.1', resolve);
  });
  onTestFinished(() => {
    for (const socket of sockets) socket.destroy();
    server.close();
  });
  return { host: '127.0.0.1', port: (server.address() as AddressInfo).port, tls: undefined };
}

/** Says these bytes to whoever says something, one after the other. */
function answering(...answers: readonly Buffer[]): (socket: Socket) => void {
  return socket => {
    const left = [...answers];
    socket.on('data', () => {
      const next = left.shift();
      if (next === undefined) socket.destroy();
      else socket.write(next);
    });
  };
}

async function open(...addresses: readonly Address[]): Promise<ZooKeeperClient> {
  const login = { user: undefined, password: undefined };
  const client = await ZooKeeperClient.open({
    addresses,
    login,
    signal: new AbortController().signal,
  });
  onTestFinished(() => client.close());
  return client;
}

function frame(hex: string): Buffer {
  const bytes = Buffer.from(hex, 'hex');
  const length = Buffer.alloc(4);
  length.writeInt32BE(bytes.length);
  return Buffer.concat([length, bytes]);
}

const PATH = '/a' as ByteString;

test('another service behind the address is named, and not taken for ZooKeeper', async () => {
  const web = await serve(answering(Buffer.from('HTTP/1.1 400 Bad Request\r\n\r\n')));
  await expect(open(web)).rejects.toMatchObject({ code: 'ZOOKEEPER_CLIENT_PORT' });
});

test('a server that serves nobody is passed over', async () => {
  const idle = await serve(socket => socket.destroy());
  await expect(open(idle)).rejects.toMatchObject({ code: 'SOURCE_UNREACHABLE' });
  const other = await serve(answering(GRANTED, frame(`${ANSWERED}ffffffff`)));
  expect(await (await open(idle, other)).children(PATH)).toEqual([]);
});

test('a connection that breaks off answers nothing: no node is missing by that', async () => {
  const client = await open(await serve(answering(GRANTED)));
  const questions = [client.read(PATH), client.children(PATH)];
  for (const question of questions) {
    await expect(question).rejects.toMatchObject({ code: 'SOURCE_UNREACHABLE' });
  }
  await expect(client.read(PATH)).rejects.toMatchObject({ code: 'SOURCE_UNREACHABLE' });
});

test.each([
  ['is cut off', `${ANSWERED}00000005aa`],
  ['has more names than bytes', `${ANSWERED}03ffffff`],
  ['belongs to no question', '000000090000000000000005000000000000000000'],
  ['has no head', '00'],
])('an answer that %s is an error', async (_, answer) => {
  const client = await open(await serve(answering(GRANTED, frame(answer))));
  await expect(client.children(PATH)).rejects.toMatchObject({ code: 'ZOOKEEPER_CLIENT_PORT' });
});

test('an ACL that keeps us out is no missing node', async () => {
  // -102, NoAuth.
  const client = await open(
    await serve(answering(GRANTED, frame('000000010000000000000005ffffff9a'))),
  );
  await expect(client.read(PATH)).rejects.toMatchObject({ code: 'SOURCE_PERMISSION' });
});

test('a server that hangs is given up, though it takes our pings', async () => {
  const address = await serve(socket => socket.once('data', () => socket.write(GRANTED)));
  vi.useFakeTimers();
  onTestFinished(() => void vi.useRealTimers());
  const client = await open(address);
  const asked = expect(client.sync()).rejects.toThrow('said nothing');
  await vi.advanceTimersByTimeAsync(30_000);
  await asked;
});
