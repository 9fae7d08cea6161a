import { createSocket } from 'node:dgram';
import { once } from 'node:events';
import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { beforeEach, expect, onTestFinished, test, vi } from 'vitest';
import { type Answer, NameService } from '../../../src/base/net/name-service.ts';
import { parseResolvConf, searchList } from '../../../src/base/net/system-files.ts';
import { until } from '../../kit/until.ts';

const { getaddrinfo } = vi.hoisted(() => ({ getaddrinfo: vi.fn() }));
// The real one would ask this machine's name servers.
vi.mock('node:dns/promises', async original => ({ ...(await original()), lookup: getaddrinfo }));
beforeEach(() => {
  getaddrinfo.mockReset().mockRejectedValue(Object.assign(new Error(), { code: 'ENOTFOUND' }));
});

const [SERVFAIL, NXDOMAIN] = [2, 3];
const HEADER_BYTES = 12;
/** An IPv4 address or a response code for each name. Other names do not exist. */
type Zone = Readonly<Record<string, string | number>>;

/** Starts a name server. Without a zone it never responds. */
async function nameServer(zone?: Zone, { dropsAaaa = false } = {}) {
  const asked: string[] = [];
  const socket = createSocket('udp4', (query, { port, address }) => {
    const labels: string[] = [];
    let at = HEADER_BYTES;
    for (let length = query.readUInt8(at); length > 0; length = query.readUInt8(at)) {
      labels.push(query.toString('latin1', at + 1, at + 1 + length));
      at += 1 + length;
    }
    const isA = query.readUInt16BE(at + 1) === 1;
    if (isA) asked.push(labels.join('.'));
    if (zone === undefined || (dropsAaaa && !isA)) return;
    const value = zone[labels.join('.')] ?? NXDOMAIN;
    const octets = typeof value === 'string' && isA ? value.split('.').map(Number) : undefined;
    const code = typeof value === 'number' ? value : 0;
    const header = Buffer.from([0x85, 0x80 | code, 0, 1, 0, octets ? 1 : 0, 0, 0, 0, 0]);
    const record = Buffer.from(octets ? [0xc0, 12, 0, 1, 0, 1, 0, 0, 0, 5, 0, 4, ...octets] : []);
    const question = query.subarray(HEADER_BYTES, at + 5);
    socket.send(Buffer.concat([query.subarray(0, 2), header, question, record]), port, address);
  });
  await once(socket.bind(0, '127.0.0.1'), 'listening');
  onTestFinished(() => void socket.close());
  return { line: `nameserver 127.0.0.1:${socket.address().port}`, asked };
}

async function serviceWith(resolvConf: readonly string[], hosts = '') {
  const folder = await mkdtemp(join(tmpdir(), 'names-'));
  onTestFinished(() => rm(folder, { recursive: true }));
  const files = { hosts: join(folder, 'hosts'), resolvConf: join(folder, 'resolv.conf') };
  await writeFile(files.hosts, hosts);
  await writeFile(files.resolvConf, ['search .', ...resolvConf].join('\n'));
  const service = new NameService(files);
  return (name: string, signal = new AbortController().signal): Promise<Answer> =>
    service.find(name, signal);
}

const found = (...addresses: string[]): Answer => ({ kind: 'found', addresses });

test('asks the next server without waiting for a dead one, and never calls getaddrinfo', async () => {
  const [dead, alive] = [await nameServer(), await nameServer({ 'b1.test': '10.1.0.1' })];
  const find = await serviceWith([dead.line, alive.line]);
  expect(await find('b1.test')).toEqual(found('10.1.0.1'));
  expect(dead.asked).toContain('b1.test');
  expect(getaddrinfo).not.toHaveBeenCalled();
});

test('prefers the hosts file', async () => {
  const server = await nameServer({ b1: '10.9.9.9' });
  const hosts = '# 10.8.8.8 b1\n10.1.0.1\tb1.test B1 # standby\nfd00::1 b1\n10.1.0.2 b10';
  expect(await (await serviceWith([server.line], hosts))('b1')).toEqual(
    found('10.1.0.1', 'fd00::1'),
  );
  expect(server.asked).toEqual([]);
});

test('tries the search domains in order, as in a pod, and skips one that fails', async () => {
  const server = await nameServer({
    'etcd.db.app.svc.cluster.local': SERVFAIL,
    'etcd.db.svc.cluster.local': '10.1.0.1',
    'etcd.db': '10.9.9.9',
  });
  const search = 'search app.svc.cluster.local svc.cluster.local cluster.local';
  const find = await serviceWith([server.line, search, 'options ndots:5']);
  expect(await find('etcd.db')).toEqual(found('10.1.0.1'));
});

test('does not wait for AAAA records that a network drops', async () => {
  const server = await nameServer({ b1: '10.1.0.1' }, { dropsAaaa: true });
  expect(await (await serviceWith([server.line]))('b1')).toEqual(found('10.1.0.1'));
});

test("asks the system's other sources for a name that the first server does not know", async () => {
  const find = await serviceWith([(await nameServer({})).line]);
  expect(await find('b1.local')).toMatchObject({ kind: 'absent' });
  getaddrinfo.mockResolvedValue([{ address: '10.1.0.1', family: 4 }]);
  expect(await find('b1.local')).toEqual(found('10.1.0.1'));
});

test('does not believe a later server that a name is absent', async () => {
  const servers = [await nameServer({ b1: SERVFAIL }), await nameServer({})];
  expect(await (await serviceWith(servers.map(({ line }) => line)))('b1')).toEqual({
    kind: 'failed',
    reason: expect.stringMatching(/responded with SERVFAIL; .* does not know the name$/),
  });
  expect(getaddrinfo).not.toHaveBeenCalled();
});

test('can be cancelled, and names the silent server', async () => {
  const dead = await nameServer();
  const cancellation = new AbortController();
  const answer = (await serviceWith([dead.line]))('b1', cancellation.signal);
  await until(() => dead.asked.length > 0, 'the query');
  cancellation.abort();
  expect(await answer).toEqual({
    kind: 'failed',
    reason: expect.stringMatching(/^name server 127.0.0.1:\d+ does not respond$/),
  });
});

test.each([
  ['b1', 'search x y.', {}, 'b1.x b1.y b1'],
  ['b1.z', 'search x', {}, 'b1.z b1.z.x'],
  ['b1.z.', 'search x\noptions ndots:5', {}, 'b1.z'],
  ['b1', 'search x\ndomain y ; old', {}, 'b1.y b1'],
  ['b1', '', {}, 'b1.site.test b1'],
  ['b1.z', 'search x', { LOCALDOMAIN: 'y', RES_OPTIONS: 'timeout:1 ndots:2' }, 'b1.z.y b1.z'],
])('searches for %s with %j and %j as: %s', (name, text, environment, expected) => {
  const conf = parseResolvConf(text, environment, 'host.site.test');
  expect(searchList(name, conf).join(' ')).toBe(expected);
});
