import { pino } from 'pino';
import { expect, test, vi } from 'vitest';
import type { Member } from '../../../src/base/model/changes.ts';
import type { Context } from '../../../src/config/context.ts';
import { MemberMetrics } from '../../../src/etcd/client/member-metrics.ts';
import { awaitSeeded } from '../../../src/replica/peer/catching-up.ts';
import { ClientPorts } from '../../../src/replica/peer/client-ports.ts';
import { PeerPorts } from '../../../src/replica/peer/peer-ports.ts';
import { useFakeClock } from '../../kit/clock.ts';

vi.mock('../../../src/replica/peer/peer-client.ts', () => ({
  standbyPeerSettings: () => ({}),
  openPeerClient: async () => ({ [Symbol.dispose]: () => undefined }),
}));

test.each([
  { servingAt: [30, 35, 40], isLoading: true, expected: /^$/ },
  { servingAt: [30, 90, 35], isLoading: true, expected: /^member m1 serves no reads yet: check/ },
  { servingAt: [0, 90, 90], isLoading: false, expected: /^member m1 .*\(503\); member m2 / },
])('a seeding names the members that do not serve, if they begin at $servingAt s', async row => {
  useFakeClock();
  const page = `etcd_server_snapshot_apply_in_progress_total ${Number(row.isLoading)}`;
  const port = { url: '', metrics: async () => new MemberMetrics(page) };
  vi.spyOn(ClientPorts.prototype, 'findResponding').mockResolvedValue([port as never]);
  vi.spyOn(PeerPorts.prototype, 'awaitApplied').mockImplementation(async ({ id }) => {
    if (performance.now() < 1_000 * (row.servingAt[Number(id)] ?? 0)) throw new Error('503');
  });
  const real = [0n, 1n, 2n].map(id => ({ id, name: `m${id}` }) as Member);
  const context = { logger: pino({ enabled: false }) } as unknown as Context;
  const warning = awaitSeeded(context, { clusterId: 1n, real }, new AbortController().signal);
  await vi.advanceTimersByTimeAsync(60_000);
  expect((await warning) ?? '').toMatch(row.expected);
});
