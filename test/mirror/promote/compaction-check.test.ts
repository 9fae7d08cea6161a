import { pino } from 'pino';
import { expect, test, vi } from 'vitest';
import { readCompactionFacts } from '../../../src/promotion/compaction-facts.ts';
import { MemberMetrics } from '../../../src/etcd/client/member-metrics.ts';
import { useFakeClock } from '../../kit/clock.ts';

const PORT = {
  metrics: async () => new MemberMetrics('etcd_debugging_mvcc_compact_revision 0'),
  json: async () => ({ cmdline: ['etcd'] }),
  connect: (): never => {
    throw new Error('no gRPC');
  },
};

test.each([
  ['is read, although another hangs', 3_000, { isCompacted: false, autoCompacts: [false] }],
  ['is given up eventually', 60_000, { isCompacted: undefined, autoCompacts: [] }],
])('a port that is slow to find %s', async (_, delayMs, expected) => {
  useFakeClock();
  const slow = new Promise<typeof PORT>(resolve => setTimeout(resolve, delayMs, PORT));
  const hanging = new Promise<never>(() => undefined);
  const { signal } = new AbortController();
  const facts = readCompactionFacts([slow, hanging], pino({ enabled: false }), signal);
  await vi.runAllTimersAsync();
  expect(await facts).toEqual(expected);
});
