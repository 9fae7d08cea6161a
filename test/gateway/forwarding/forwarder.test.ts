import { execFileSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { type AddressInfo, connect, createServer, type Server, type Socket } from 'node:net';
import { buffer, text } from 'node:stream/consumers';
import { connect as connectTls } from 'node:tls';
import { expect, onTestFinished, test, vi } from 'vitest';
import { createLogger } from '../../../src/base/logger.ts';
import { resolver } from '../../../src/base/net/lookup.ts';
import { clientOptions } from '../../../src/base/tls/tls-context.ts';
import { HOLD_MS, PROMPT_MS } from '../../../src/gateway/forwarding/connection.ts';
import {
  Forwarder,
  type ForwarderStats,
  type Target,
} from '../../../src/gateway/forwarding/forwarder.ts';
import { isGatewayAt } from '../../../src/gateway/forwarding/loop-probe.ts';
import { protocolOf } from '../../../src/gateway/forwarding/protocol.ts';
import { CONNECT_TIMEOUT_MS } from '../../../src/gateway/forwarding/targets.ts';
import { useFakeClock } from '../../kit/clock.ts';
import { until } from '../../kit/until.ts';

const host = '127.0.0.1';
const MIB = 1024 * 1024;

interface Member {
  readonly target: Target;
  readonly server: Server;
  readonly sockets: Socket[];
}

interface Running {
  readonly forwarder: Forwarder;
  readonly port: number;
  readonly log: string[];
  open(): Socket;
}

/** Tests look for a reset in `errored`. */
function owned(socket: Socket): Socket {
  return socket.on('error', () => {});
}

/** By default, it greets each client with its cluster's name. */
async function startMember(
  cluster: string,
  serve: (socket: Socket) => unknown = socket => socket.resume().write(cluster),
): Promise<Member> {
  const sockets: Socket[] = [];
  const server = createServer({ allowHalfOpen: true, pauseOnConnect: true }, socket => {
    sockets.push(owned(socket));
    serve(socket);
  });
  onTestFinished(() => {
    server.close();
    for (const socket of sockets) socket.destroy();
  });
  await once(server.listen(0, host), 'listening');
  const { port } = server.address() as AddressInfo;
  return { target: { cluster, host, port }, server, sockets };
}

async function start(members: readonly Member[], maxConnections = 300): Promise<Running> {
  const log: string[] = [];
  const destination = { write: (line: string) => log.push(line) };
  const logger = createLogger({ level: 'info', format: 'json', destination });
  const forwarder = new Forwarder({ maxConnections, logger });
  onTestFinished(() => forwarder.close());
  const port = await forwarder.listen({ host, port: 0 });
  forwarder.setTargets(members.map(({ target }) => target));
  const open = (): Socket => {
    const socket = owned(connect({ host, port, allowHalfOpen: true }));
    onTestFinished(() => void socket.destroy());
    return socket;
  };
  return { forwarder, port, log, open };
}

async function greeting(socket: Socket): Promise<string> {
  return String(await once(socket, 'data'));
}

/** A connect to this target stays in flight, because its name is never resolved. */
function stalledTarget(): Target {
  const spy = vi.spyOn(resolver, 'resolve').mockReturnValue(new Promise(() => {}));
  onTestFinished(() => spy.mockRestore());
  return { cluster: 'stalled', host: 'stalled.invalid', port: 2379 };
}

/** The bytes that the kernel has yet to deliver to a member. */
function unsentBytes({ target }: Member): number {
  const remote = `0100007F:${target.port.toString(16).toUpperCase().padStart(4, '0')}`;
  return readFileSync('/proc/net/tcp', 'utf8')
    .split('\n')
    .map(line => line.trim().split(/ +/))
    .filter(fields => fields[2] === remote)
    .reduce((sum, fields) => sum + Number.parseInt(fields[4] ?? '', 16), 0);
}

/** The answer to a probe shows that the earlier connections have been read. */
async function untilRead(port: number, signal: AbortSignal): Promise<void> {
  await isGatewayAt({ host, port }, { signal });
}

function seededBytes(seed: number, outputLength: number): Buffer {
  return createHash('shake128', { outputLength }).update(String(seed)).digest();
}

test('spreads connections over the targets', async () => {
  const { forwarder, open } = await start([await startMember('a'), await startMember('b')]);
  const names = await Promise.all([open(), open(), open(), open()].map(greeting));
  expect(names.sort()).toEqual(['a', 'a', 'b', 'b']);
  expect(forwarder.stats()).toMatchObject({
    accepted: 4,
    open: 4,
    receivedBytes: 4,
  });
});

test('keeps concurrent transfers intact, also if a member is slow to read', async () => {
  useFakeClock();
  const member = await startMember('a', () => {});
  const { forwarder, open } = await start([member]);
  const sizes = [0, 1, 2047, 2048, 2049, 2048 + 65_536, MIB, 8 * MIB, 8 * MIB + 1];
  const sent = sizes.map((size, seed) => seededBytes(seed, size));
  const echoes = sent.map(async bytes => (await buffer(open().end(bytes))).equals(bytes));
  await until(() => member.sockets.length === sizes.length && unsentBytes(member) > 0, 'a backlog');
  for (const socket of member.sockets) socket.pipe(socket);
  expect(await Promise.all(echoes)).not.toContain(false);

  await until(() => forwarder.stats().open === 0, 'the connections to close');
  const total = sizes.reduce((sum, size) => sum + size);
  expect(forwarder.stats()).toMatchObject({ sentBytes: total, receivedBytes: total });
});

test('keeps forwarding requests after the member has closed its half', async () => {
  const member = await startMember('a', socket => socket.end());
  const client = (await start([member])).open().resume();
  await once(client, 'end');
  client.end('late');
  expect(await Promise.all(member.sockets.map(text))).toEqual(['late']);
});

test('passes a reset on, in both directions', async () => {
  const member = await startMember('a');
  const { forwarder, open } = await start([member]);
  const first = open();
  await greeting(first);
  const second = open();
  await greeting(second);
  first.resetAndDestroy();
  member.sockets[1]?.resetAndDestroy();
  await until(() => Boolean(second.errored && member.sockets[0]?.errored), 'both resets');
  expect(forwarder.stats().open).toBe(0);
});

test('skips a member that refuses, until it accepts again', async () => {
  const down = await startMember('down');
  const { forwarder, open } = await start([down, await startMember('up')]);
  down.server.close();
  for (let count = 0; count < 3; count++) expect(await greeting(open())).toBe('up');
  expect(forwarder.stats().connectFailures).toBe(1);

  forwarder.setTargets([down.target]);
  const held = greeting(open());
  await until(() => forwarder.stats().waiting === 1, 'the hold');
  down.server.listen(down.target.port, host);
  expect(await held).toBe('down');
});

test('tries the next member if a connect stalls', async () => {
  useFakeClock();
  const { forwarder, open } = await start([]);
  forwarder.setTargets([stalledTarget(), (await startMember('up')).target]);
  const name = greeting(open());
  await until(() => forwarder.stats().waiting === 1, 'the connect');
  vi.advanceTimersByTime(CONNECT_TIMEOUT_MS);
  expect(await name).toBe('up');
});

test.each([
  ['held', (): Target[] => []],
  ['still connecting', (): Target[] => [stalledTarget()]],
])('sends a client that is %s to a new target, with its first bytes', async (_state, targets) => {
  useFakeClock();
  const { forwarder, open } = await start([]);
  forwarder.setTargets(targets());
  const echo = text(open().end('hello'));
  await until(() => forwarder.stats().waiting === 1, 'the client');
  forwarder.setTargets([(await startMember('new', socket => socket.pipe(socket))).target]);
  expect(await echo).toBe('hello');
});

test('ends a hold after a bounded time, and leaves forwarded connections open', async () => {
  useFakeClock();
  const { forwarder, open } = await start([await startMember('a')]);
  await greeting(open());
  forwarder.setTargets([]);
  const held = open();
  await until(() => forwarder.stats().waiting === 1, 'the hold');
  vi.advanceTimersByTime(HOLD_MS);
  await expect(greeting(held)).rejects.toThrow('ECONNRESET');
  expect(forwarder.stats()).toMatchObject({ open: 1, waiting: 0, expired: 1 });
});

test.each([
  ['is still sending', 32 * MIB, 1],
  ['has closed its half', MIB / 4, MIB / 4],
])("disconnecting a client that %s discards the kernel's queue", async (_state, size, read) => {
  const old = await startMember('old', () => {});
  const { forwarder, open } = await start([await startMember('new'), old]);
  await greeting(open());
  const client = open().end(Buffer.alloc(size)).resume();
  await until(() => forwarder.stats().sentBytes >= read && unsentBytes(old) > 0, 'a backlog');
  expect(forwarder.stats().sentBytes).toBeLessThan(32 * MIB);

  expect(forwarder.disconnect(({ cluster }) => cluster === 'old')).toBe(1);
  await until(() => client.destroyed, 'the reset');
  expect(unsentBytes(old)).toBe(0);
  expect(forwarder.stats()).toMatchObject({ open: 1, disconnected: 1 });
});

test('drains evenly, and a repeated call postpones nothing', async () => {
  useFakeClock();
  const { forwarder, open } = await start([await startMember('a')]);
  await Promise.all([open(), open(), open(), open()].map(greeting));
  for (const left of [3, 2, 1, 0]) {
    forwarder.drain(() => true, 4_000);
    vi.advanceTimersByTime(1_000);
    expect(forwarder.stats()).toMatchObject({ open: left, disconnected: 4 - left });
  }
});

test('rejects connections over the limit, and warns once', async () => {
  const { forwarder, open, log } = await start([await startMember('a')], 1);
  const first = open();
  await greeting(first);
  expect([await text(open()), await text(open())]).toEqual(['', '']);
  expect(forwarder.stats()).toMatchObject({ accepted: 1, rejected: 2 });
  expect(log).toEqual([expect.stringContaining('raise --max-connections')]);

  first.resetAndDestroy();
  await until(() => forwarder.stats().open === 0, 'a free place');
  expect(await greeting(open())).toBe('a');
});

test.for([
  ['without', undefined],
  ['with', { ...clientOptions(), host }],
] as const)(
  'answers a probe %s TLS, whether it holds, forwards or loops',
  async ([, tls], { signal }) => {
    const { forwarder, port } = await start([]);
    const { target } = await startMember('silent', socket => socket.resume());
    for (const targets of [[], [target], [{ ...target, port }]]) {
      await until(() => forwarder.stats().open === 0, 'the last probe to be closed');
      forwarder.setTargets(targets);
      expect(await isGatewayAt({ host, port }, { tls, signal })).toBe(true);
    }
  },
);

test('a probe takes neither a member nor a failure for a gateway', async ({ signal }) => {
  const member = await startMember('member');
  const closing = await startMember('closing', socket => socket.resume().end());
  expect(await isGatewayAt(member.target, { signal })).toBe(false);
  await expect(isGatewayAt(closing.target, { signal })).rejects.toThrow('no response');
  closing.server.close();
  for (const { target } of [member, closing])
    await expect(
      isGatewayAt(target, { tls: { ...clientOptions(), host }, signal }),
    ).rejects.toThrow();
});

test.for([0, 5, 10_000, MIB])(
  'delivers %i bytes that a held client has sent, if it is still there',
  async (length, { signal }) => {
    const { forwarder, port, open } = await start([]);
    const sent = seededBytes(1, length);
    const client = open();
    await new Promise(resolve => client.write(sent, resolve));
    await untilRead(port, signal);
    forwarder.setTargets([(await startMember('echo', socket => socket.pipe(socket))).target]);
    await until(() => forwarder.stats().waiting === 0, 'the end of the hold');
    expect((await buffer(client.end())).equals(sent)).toBe(true);
    expect(forwarder.stats().sentBytes).toBe(length);
  },
);

test.for([
  ['closes its connection', (client: Socket) => client.end('put')],
  [
    'resets its connection',
    (client: Socket) => client.write('put', () => client.resetAndDestroy()),
  ],
  ['sends more than is held', (client: Socket) => client.write(Buffer.alloc(8 * MIB))],
] as const)('sends nothing for a waiting client that %s', async ([, leave], { signal }) => {
  useFakeClock();
  const member = await startMember('new');
  const { forwarder, port, open } = await start([]);
  for (const targets of [[], [stalledTarget()]]) {
    forwarder.setTargets(targets);
    const client = open();
    await until(() => forwarder.stats().waiting === 1, 'the hold');
    vi.advanceTimersByTime(PROMPT_MS);
    leave(client);
    await until(() => forwarder.stats().open === 0, 'the hold to end');
    forwarder.setTargets([member.target]);
    await untilRead(port, signal);
  }
  expect(forwarder.stats().sentBytes).toBe(0);
});

test('a client that closes its half at once is forwarded promptly or never', async ({ signal }) => {
  useFakeClock();
  const { forwarder, port, open } = await start([]);
  await once(open().end('put'), 'finish');
  await untilRead(port, signal);
  expect(forwarder.stats().waiting).toBe(1);
  vi.advanceTimersByTime(PROMPT_MS);
  await until(() => forwarder.stats().open === 0, 'the hold to end');
});

test('sends nothing for a client that has left while the gateway was frozen', async () => {
  const { forwarder, port, open } = await start([await startMember('a')]);
  const client = `net.connect(${port}, '${host}').write('put'); setTimeout(process.exit, 600)`;
  execFileSync(process.execPath, ['-e', client]);
  expect(await greeting(open())).toBe('a');
  await until(() => forwarder.stats().open === 1, 'the first client to be dropped');
  expect(forwarder.stats()).toMatchObject({ accepted: 2, sentBytes: 0 });
});

test('all waiting clients together hold a bounded number of bytes', async () => {
  const { forwarder, open } = await start([]);
  const clients = Array.from({ length: 40 }, open);
  for (const client of clients) client.resume().write(Buffer.alloc(MIB));
  const isBounded = ({ accepted, waiting }: ForwarderStats) => accepted === 40 && waiting <= 16;
  await until(() => isBounded(forwarder.stats()), 'the excess to be refused');
  expect(forwarder.stats().expired).toBe(0);
});

test('sends gRPC and JSON to their own ports, if the members have both', async () => {
  const [grpc, json] = [await startMember('grpc'), await startMember('json')];
  const { forwarder, open } = await start([]);
  forwarder.setTargets([
    { ...grpc.target, protocol: 'grpc' },
    { ...json.target, protocol: 'json' },
  ]);
  const reached = ['PRI * HTTP/2.0', 'PRI * HTTP/2.0', 'POST /v3/kv/put'].map(request => {
    const client = open();
    client.write(request);
    return greeting(client);
  });
  expect(await Promise.all(reached)).toEqual(['grpc', 'grpc', 'json']);
});

test.each([
  [['h2'], 'grpc'],
  [['h2', 'http/1.1'], 'json'],
  [[], 'json'],
])('takes a TLS client that offers %j for %s', async (ALPNProtocols, protocol) => {
  const { target, server } = await startMember('a', () => {});
  owned(connectTls({ host, port: target.port, ALPNProtocols }));
  const [socket] = await once(server, 'connection');
  const [hello] = await once(socket.resume(), 'data');
  expect(protocolOf(hello)).toBe(protocol);
});
