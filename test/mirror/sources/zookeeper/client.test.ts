import { type AddressInfo, createServer, type Socket } from 'node:net';
import { expect, onTestFinished, test, vi } from 'vitest';
import type { ByteString } from '../../../../src/base/model/bytes.ts';
import { ZooKeeperClient } from '../../../../src/mirror/sources/zookeeper/client.ts';
import type { Address } from '../../../../src/mirror/sources/zookeeper/connection.ts';
import { useFakeClock } from '../../../kit/clock.ts';

vi.mock('../../../../src/base/net/lookup.ts', () => ({
  resolver: { resolve: async () => ['127.0.0.2', '127.0.0.1'] },
  lookup: undefined,
}));

/** A connect response: version 0, 30 s timeout, session 7, a 16-byte password, not read-only. */
const GRANTED = Buffer.from(
  `0000002500000000000075300000000000000007${'00000010'}${'00'.repeat(16)}00`,
  'hex',
);
/** The reply header for request 1: zxid 5, no error. */
const ANSWERED = '00000001000000000000000500000000';

/** Starts a fake server, for responses that a real one cannot be made to send. */
async function serve(
  onConnection: (socket: Socket) => void,
  host = '127.0.0.1',
  port = 0,
): Promise<Address> {
  const sockets: Socket[] = [];
  const server = createServer(socket => {
    sockets.push(socket);
    socket.on('error', () => undefined);
    onConnection(socket);
  });
  await new Promise<void>(resolve => {
    server.listen(port, host, resolve);
  });
  onTestFinished(() => {
    for (const socket of sockets) socket.destroy();
    server.close();
  });
  return { host, port: (server.address() as AddressInfo).port, tls: undefined };
}

/** Sends the next reply each time data arrives, and drops the connection when none is left. */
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

test('reports a service that is not ZooKeeper at the address', async () => {
  const web = await serve(answering(Buffer.from('HTTP/1.1 400 Bad Request\r\n\r\n')));
  await expect(open(web)).rejects.toMatchObject({ code: 'ZOOKEEPER_CLIENT_PORT' });
});

test('skips a server that is not serving clients', async () => {
  const idle = await serve(socket => socket.destroy());
  await expect(open(idle)).rejects.toMatchObject({ code: 'SOURCE_UNREACHABLE' });
  const other = await serve(answering(GRANTED, frame(`${ANSWERED}ffffffff`)));
  expect(await (await open(idle, other)).children(PATH)).toEqual([]);
});

test('fails requests on a dropped connection instead of reporting missing nodes', async () => {
  const client = await open(await serve(answering(GRANTED)));
  const requests = [client.read(PATH), client.children(PATH)];
  for (const request of requests) {
    await expect(request).rejects.toMatchObject({ code: 'SOURCE_UNREACHABLE' });
  }
  await expect(client.read(PATH)).rejects.toMatchObject({ code: 'SOURCE_UNREACHABLE' });
});

test.each([
  ['is truncated', `${ANSWERED}00000005aa`],
  ['has more names than bytes', `${ANSWERED}03ffffff`],
  ['matches no request', '000000090000000000000005000000000000000000'],
  ['has no header', '00'],
])('rejects a reply that %s', async (_, answer) => {
  const client = await open(await serve(answering(GRANTED, frame(answer))));
  await expect(client.children(PATH)).rejects.toMatchObject({ code: 'ZOOKEEPER_CLIENT_PORT' });
});

test('reports an ACL denial as a permission error, not a missing node', async () => {
  // -102, NoAuth.
  const client = await open(
    await serve(answering(GRANTED, frame('000000010000000000000005ffffff9a'))),
  );
  await expect(client.read(PATH)).rejects.toMatchObject({ code: 'SOURCE_PERMISSION' });
});

/** The reply to request `number` with an error code, and no body. */
function failure(code: number, number = 1): Buffer {
  const head = Buffer.alloc(16);
  head.writeInt32BE(number);
  head.writeInt32BE(code, 12);
  return frame(head.toString('hex'));
}

test.each([
  [-4, 'CONNECTIONLOSS', 'ZOOKEEPER_RETRY'],
  [-7, 'OPERATIONTIMEOUT', 'ZOOKEEPER_RETRY'],
  [-112, 'SESSIONEXPIRED', 'ZOOKEEPER_RETRY'],
  [-118, 'SESSIONMOVED', 'ZOOKEEPER_RETRY'],
  [-8, 'BADARGUMENTS', 'SOURCE_REFUSED'],
  [-124, 'SASL', 'SOURCE_UNAUTHORISED'],
  [-999, 'unknown error (-999)', 'ZOOKEEPER_RETRY'],
])('error %i is reported as %s, and never as a missing node', async (number, name, code) => {
  const client = await open(await serve(answering(GRANTED, failure(number), failure(number, 2))));
  const expected = { code, message: expect.stringContaining(name) };
  await expect(client.read(PATH)).rejects.toMatchObject(expected);
  await expect(client.children(PATH)).rejects.toMatchObject(expected);
});

test('a throttled request is sent again in the same session', async () => {
  const listed = frame('00000003000000000000000500000000000000010000000162');
  const server = await serve(answering(GRANTED, failure(-127), failure(-127, 2), listed));
  expect(await (await open(server)).children(PATH)).toEqual(['b']);
});

test('a list of children may exceed 64 MiB', async () => {
  const name = Buffer.concat([Buffer.from('00100000', 'hex'), Buffer.alloc(2 ** 20, 'x')]);
  const head = Buffer.from(`00000000${ANSWERED}00000041`, 'hex');
  const reply = Buffer.concat([head, ...Array.from({ length: 0x41 }, () => name)]);
  reply.writeInt32BE(reply.length - 4);
  const client = await open(await serve(answering(GRANTED, reply)));
  expect((await client.children(PATH)).length).toBe(0x41);
});

test('a list above the limit is refused by its length, with the name of the parent', async () => {
  const address = await serve(answering(GRANTED, Buffer.from(`20000000${ANSWERED}`, 'hex')));
  await expect((await open(address)).children(PATH)).rejects.toMatchObject({
    code: 'ZOOKEEPER_LIST_TOO_LARGE',
    message: expect.stringContaining('"/a"'),
  });
  await expect((await open(address)).read(PATH)).rejects.toThrow('invalid length');
});

// Only Linux has more than one loopback address by default.
test('every address of a DNS name is tried', async () => {
  const { port } = await serve(answering(GRANTED));
  const idle = await serve(socket => socket.destroy(), '127.0.0.2', port);
  expect((await open({ ...idle, host: 'zk.test' })).server).toBe(`zk.test:${port} (127.0.0.1)`);
});

test('the server of a failed session is tried last', async () => {
  const addresses = [await serve(answering(GRANTED)), await serve(answering(GRANTED))];
  const login = { user: undefined, password: undefined };
  const { signal } = new AbortController();
  const servers: string[] = [];
  for (let i = 0; i < 3; i += 1) {
    const client = await ZooKeeperClient.open({ addresses, login, signal, after: servers.at(-1) });
    servers.push(client.server);
    await client.close();
  }
  const [first, second] = addresses.map(({ port }) => `127.0.0.1:${port}`);
  expect(servers).toEqual([first, second, first]);
});

test('times out on a hung server that still accepts pings', async () => {
  const address = await serve(socket => socket.once('data', () => socket.write(GRANTED)));
  useFakeClock();
  const client = await open(address);
  const asked = expect(client.sync()).rejects.toThrow('sent nothing');
  await vi.advanceTimersByTimeAsync(30_000);
  await asked;
});
