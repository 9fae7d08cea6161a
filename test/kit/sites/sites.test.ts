// @module-tag ci
// @module-tag sites

import { spawn } from 'node:child_process';
import type { Socket as UdpSocket } from 'node:dgram';
import { once } from 'node:events';
import { existsSync, readFileSync } from 'node:fs';
import { connect, type Server, type Socket } from 'node:net';
import { text } from 'node:stream/consumers';
import { setTimeout as sleep } from 'node:timers/promises';
import { afterAll, afterEach, beforeAll, expect, onTestFinished, test } from 'vitest';
import { until } from '../until.ts';
import type { PathName } from './addresses.ts';
import type { Host } from './host.ts';
import { Sites } from './sites.ts';

const PORT = 7;
/** How long a test watches to show that a packet does not arrive. */
const SILENCE_MS = 400;
const UDP_HEADERS_BYTES = 28;

let sites: Sites;
let a1: Peer;
let a2: Peer;
let b1: Peer;

/** Creates a socket on a host and hands it to this process, in which it stays on that host. */
async function socketOn<Handle>(host: Host, expression: string, event: string): Promise<Handle> {
  const script = `const handle = ${expression}; handle.once('${event}', () => process.send('', handle))`;
  const [program = '', ...args] = [...host.launcher, process.execPath, '--eval', script];
  const child = spawn(program, args, { stdio: ['ignore', 'inherit', 'inherit', 'ipc'] });
  const [, handle] = await once(child, 'message');
  child.kill('SIGKILL');
  await once(child, 'exit');
  return handle;
}

/** A host that counts the datagrams that it receives. */
class Peer {
  readonly host: Host;
  readonly socket: UdpSocket;
  received = 0;

  private constructor(host: Host, socket: UdpSocket) {
    this.host = host;
    this.socket = socket.on('message', () => {
      this.received += 1;
    });
  }

  static async on(host: Host): Promise<Peer> {
    const bound = `dgram.createSocket('udp4').bind(${PORT})`;
    return new Peer(host, await socketOn(host, bound, 'listening'));
  }

  /** @param bytes the size of the IP packet */
  send(to: Peer, path: PathName = 'line', bytes = 100): void {
    this.socket.send(Buffer.alloc(bytes - UDP_HEADERS_BYTES), PORT, to.host.address(path));
  }
}

async function expectDelivered(from: Peer, to: Peer, path?: PathName, bytes?: number) {
  from.send(to, path, bytes);
  await once(to.socket, 'message');
}

async function expectDropped(from: Peer, to: Peer, path?: PathName, bytes?: number) {
  const before = to.received;
  from.send(to, path, bytes);
  await sleep(SILENCE_MS);
  expect(to.received).toBe(before);
}

let nextPort = 1_000;

async function listenOn({ host }: Peer): Promise<{ server: Server; port: number }> {
  const port = nextPort++;
  const server = await socketOn<Server>(
    host,
    `net.createServer().listen(${port}, '0.0.0.0')`,
    'listening',
  );
  onTestFinished(() => void server.close());
  return { server, port };
}

/** Returns both ends of a new TCP connection from b to a. */
async function connectSites(): Promise<{ atA: Socket; atB: Socket }> {
  const { server, port } = await listenOn(a1);
  const [[atA], atB] = await Promise.all([
    once(server, 'connection'),
    socketOn<Socket>(b1.host, `net.connect(${port}, '${a1.host.address()}')`, 'connect'),
  ]);
  onTestFinished(() => {
    for (const socket of [atA, atB]) socket.destroy();
  });
  return { atA, atB };
}

async function expectWorking({ atA, atB }: { atA: Socket; atB: Socket }): Promise<void> {
  atB.write('?');
  await once(atA, 'data');
}

/** Neither end receives data, an error or the end of the stream. */
async function expectSilent({ atA, atB }: { atA: Socket; atB: Socket }): Promise<void> {
  const events: string[] = [];
  for (const socket of [atA, atB]) {
    for (const event of ['data', 'error', 'end']) socket.on(event, () => events.push(event));
    socket.write('?');
  }
  await sleep(SILENCE_MS);
  expect(events).toEqual([]);
}

async function resolve({ host }: Peer, name: string): Promise<string | undefined> {
  return (await host.run(['getent', 'ahostsv4', name])).split(' ')[0];
}

beforeAll(async () => {
  sites = await Sites.create();
  a1 = await Peer.on(await sites.a.addHost());
  a2 = await Peer.on(await sites.a.addHost());
  b1 = await Peer.on(await sites.b.addHost());
});

afterEach(async () => {
  await Promise.all([sites.line.heal(), sites.a.reconnect()]);
});

afterAll(async () => {
  for (const { socket } of [a1, a2, b1]) socket.close();
  await sites[Symbol.asyncDispose]();
});

test.each([
  ['line', 30],
  ['public', 50],
] as const)('the path "%s" takes at least %i ms, and counts its bytes', async (path, ms) => {
  const counters = (): number[] => [sites[path].bytesFrom('a'), sites[path].bytesFrom('b')];
  const [before, startedMs] = [counters(), performance.now()];
  await expectDelivered(a1, b1, path, 1_500);
  await expectDelivered(b1, a1, path, 100);
  expect(performance.now() - startedMs).toBeGreaterThanOrEqual(ms);
  expect(counters().map((bytes, i) => bytes - (before[i] ?? 0))).toEqual([1_500, 100]);
});

test('a cut affects only its path and direction, until it heals', async () => {
  await sites.line.cut('a');
  await expectDropped(a1, b1);
  await expectDelivered(b1, a1);
  await sites.line.cut();
  await expectDropped(b1, a1);
  await expectDelivered(a1, b1, 'public');
  await sites.line.heal();
  await expectDelivered(a1, b1);
});

test('loss drops its share of the packets', async () => {
  await sites.line.lose(50);
  const before = b1.received;
  for (let i = 0; i < 200; i += 1) a1.send(b1);
  // Both bounds are seven standard deviations from the mean.
  await until(() => b1.received - before > 50, 'half of the packets');
  await sleep(SILENCE_MS);
  expect(b1.received - before).toBeLessThan(150);
});

test('an MTU black hole drops only large packets', async () => {
  await sites.line.dropLargerThan(1_400);
  await expectDelivered(a1, b1, 'line', 1_400);
  await expectDropped(a1, b1, 'line', 1_401);
});

test('a rate limit slows a transfer', async () => {
  const { atA, atB } = await connectSites();
  await sites.line.limitRate(4);
  onTestFinished(() => sites.line.limitRate(10_000));
  const startedMs = performance.now();
  atA.end('x'.repeat(600_000));
  expect(await text(atB)).toHaveLength(600_000);
  expect(performance.now() - startedMs).toBeGreaterThan(1_000);
});

test('a firewall reset silences old connections, and lets new ones through', async () => {
  const old = await connectSites();
  await expectWorking(old);
  await sites.b.resetFirewall();
  await expectSilent(old);
  await expectWorking(await connectSites());
});

test('a NAT change silences old connections, and gives new ones another address', async () => {
  await sites.b.changeNatAddress();
  const first = await connectSites();
  await expectWorking(first);
  await sites.b.changeNatAddress();
  await expectSilent(first);
  const second = await connectSites();
  expect([first.atA.remoteAddress, second.atA.remoteAddress]).toEqual(['10.1.1.1', '10.1.1.2']);
});

test('a disconnected site loses both paths, but its hosts reach each other', async () => {
  await sites.a.disconnect();
  await expectDropped(a1, b1);
  await expectDropped(b1, a1, 'public');
  await expectDelivered(a1, a2);
  await expectDelivered(a1, a2, 'public');
});

test('a disconnected host is reached only by the test', async () => {
  const { server, port } = await listenOn(a1);
  server.on('connection', socket => socket.end('hello'));
  const { local } = await a1.host.openPort(port);
  await a1.host.disconnect();
  await expectDropped(a2, a1);
  expect(await text(connect(local, '127.0.0.1'))).toBe('hello');
  await a1.host.reconnect();
  await expectDelivered(a2, a1);
});

test('each host asks its own name servers, which are lost with their sites', async () => {
  const machineFile = readFileSync('/etc/resolv.conf', 'utf8');
  expect(await resolve(b1, 'a2.public.test')).toBe('10.200.0.2');
  sites.setRecord('moved.test', '10.0.0.9');
  await sites.a.disconnect();
  b1.host.setNameServers(['a'], ['timeout:1', 'attempts:1']);
  await expect(resolve(b1, 'moved.test')).rejects.toThrow('exit code 2');
  expect(await resolve(a1, 'moved.test')).toBe('10.0.0.9');
  b1.host.setNameServers(['b']);
  expect(await resolve(b1, 'moved.test')).toBe('10.0.0.9');
  expect(readFileSync('/etc/resolv.conf', 'utf8')).toBe(machineFile);
});

test('no process outlives a test that is killed', async () => {
  const script = `
    import { spawn } from 'node:child_process';
    import { Sites } from '${new URL('sites.ts', import.meta.url)}';
    const host = await (await Sites.create()).a.addHost();
    await host.openPort(80);
    const [program, ...args] = [...host.launcher, 'sh', '-c', 'echo ready; exec sleep 600'];
    spawn(program, args, { stdio: 'inherit' });`;
  const owner = spawn(process.execPath, ['--import=tsx', '--input-type=module', '--eval', script]);
  onTestFinished(() => void owner.kill('SIGKILL'));
  await once(owner.stdout, 'data');
  const children = readFileSync(`/proc/${owner.pid}/task/${owner.pid}/children`, 'utf8');
  const pids = children.trim().split(' ');
  expect(pids.length).toBeGreaterThanOrEqual(11);
  owner.kill('SIGKILL');
  // A zombie has no namespaces either.
  await until(() => !pids.some(pid => existsSync(`/proc/${pid}/ns/net`)), 'all processes to end');
});
