import { once } from 'node:events';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { pino } from 'pino';
import { expect, onTestFinished, test, vi } from 'vitest';
import { loadConfig } from '../../../src/config/load.ts';
import type { Entry, Message } from '../../../src/etcd/wire/types.ts';
import type { SourceLink } from '../../../src/learner/node/source-link.ts';
import { Proposals } from '../../../src/raft/proposals.ts';
import { VirtualMemberRoutes } from '../../../src/replica/peer/routes.ts';
import { Forwarder } from '../../../src/replica/requests/forwarder.ts';
import { checkForwarding } from '../../../src/replica/requests/forwarding-checks.ts';
import { useFakeClock } from '../../kit/clock.ts';

test('only an explicit false keeps forwarding off after a switchover', () => {
  const dir = mkdtempSync(join(tmpdir(), 'forwarding-'));
  onTestFinished(() => rmSync(dir, { recursive: true }));
  const config = join(dir, 'config.yaml');
  writeFileSync(config, 'forward-writes: false\n');
  const forwards = (flags: object, environment = {}) =>
    loadConfig(flags, environment).forwardsAfterSwitchover;
  expect(forwards({})).toBe(true);
  expect(forwards({ config, forwardWrites: true })).toBe(true);
  expect(forwards({ config })).toBe(false);
  expect(forwards({ forwardWrites: false })).toBe(false);
  expect(forwards({}, Object.fromEntries([['ETCD_SYNCER_FORWARD_WRITES', 'false']]))).toBe(false);
});

test.each([
  [false, 'http', 'ok'],
  [true, 'https', 'notice'],
  [true, 'http', 'warning'],
])('preflight of a source with TLS, forwarding %s, standby on %s: %s', (isOn, scheme, state) => {
  const source = [{ peerUrls: ['https://a:2380'], clientUrls: [] }];
  const standby = [{ peerUrls: [`${scheme}://b:2380`], clientUrls: [] }];
  expect(checkForwarding(isOn, source, standby).state).toBe(state);
});

test('keepalives that keep failing are a problem until one succeeds', async () => {
  useFakeClock();
  let status = 404;
  const report = vi.fn();
  const link = { learner: { leader: 1n }, members: [{ id: 1n }], hasLeaderContact: true };
  const forwarder = new Forwarder({
    link: link as unknown as SourceLink,
    http: {
      urlOf: async () => 'http://a:2380',
      post: async () => ({ status, clusterId: undefined, body: Buffer.alloc(0) }),
    },
    forwardsWrites: true,
    hold: { isActive: false, noteRejection: () => undefined },
    hasSource: () => true,
    report,
  });
  const keepAlive = () => forwarder.leaseRequest('/leases', new Uint8Array(0));
  for (const problems of [0, 0, 1, 1]) {
    await expect(keepAlive()).rejects.toThrow('status 404');
    expect(forwarder.problems).toHaveLength(problems);
    await vi.advanceTimersByTimeAsync(2_000);
  }
  expect(report.mock.calls).toMatchObject([[{ code: 'STANDBY_KEEPALIVES' }]]);
  status = 200;
  await keepAlive();
  expect(forwarder.problems).toEqual([]);
});

test('a write that the leader does not append is a problem until another one arrives', async () => {
  useFakeClock();
  const report = vi.fn();
  const proposed: Entry[] = [];
  const learner = { leader: 1n, proposals: new Proposals(9n, () => 1n) };
  const link = {
    learner,
    members: [],
    versions: [],
    hasLeaderContact: true,
    transport: { hasRoomFor: () => true },
    node: { propose: ({ entries }: Message) => proposed.push(...entries) > 0 },
  };
  const forwarder = new Forwarder({
    link: link as unknown as SourceLink,
    http: { urlOf: vi.fn(), post: vi.fn() },
    forwardsWrites: true,
    hold: { isActive: false, noteRejection: () => undefined },
    hasSource: () => true,
    report,
  });
  const problemsAfter = async (id: number, arrives: boolean): Promise<number> => {
    // InternalRaftRequest { 1 ID }
    expect(forwarder.write(Uint8Array.of(0x08, id))).toBe(true);
    if (arrives) forwarder.appended(proposed.slice(-1));
    await vi.advanceTimersByTimeAsync(3_000);
    return forwarder.problems.length;
  };
  expect(await problemsAfter(1, true)).toBe(0);
  expect(await problemsAfter(2, false)).toBe(1);
  expect(await problemsAfter(3, false)).toBe(1);
  expect(report.mock.calls).toMatchObject([[{ code: 'STANDBY_KEEPALIVES' }]]);
  expect(await problemsAfter(4, true)).toBe(0);

  // An election loses writes at every member.
  forwarder.write(Uint8Array.of(0x08, 5));
  learner.leader = 2n;
  await vi.advanceTimersByTimeAsync(3_000);
  expect(forwarder.problems).toEqual([]);
});

test('a keepalive that cannot be forwarded leaves its connection open', async () => {
  const routes = new VirtualMemberRoutes({
    clusterId: 1n,
    isVirtual: () => false,
    promoteLearner: async () => 'not found',
    isMember: () => true,
    version: () => undefined,
    forwardLeaseRequest: async () => undefined,
    logger: pino({ enabled: false }),
    serveMember: () => () => undefined,
    onStream: () => undefined,
  });
  const server = createServer((request, response) => routes.handle(request, response));
  await once(server.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => server.close().closeAllConnections());
  const { port } = server.address() as AddressInfo;
  const { status, headers } = await fetch(`http://127.0.0.1:${port}/leases`, {
    method: 'POST',
    body: 'x',
  });
  expect([status, headers.get('connection')]).toEqual([503, 'keep-alive']);
});
