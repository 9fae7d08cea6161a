import { status } from '@grpc/grpc-js';
import { expect, test } from 'vitest';
import { SyncerError } from '../../../src/base/errors/errors.ts';
import {
  APPLIED_METRIC,
  COMMITTED_METRIC,
  readWhenCaughtUp,
} from '../../../src/etcd/client/catch-up.ts';
import { MemberMetrics } from '../../../src/etcd/client/member-metrics.ts';

const TIMEOUT = new SyncerError('SOURCE_UNREACHABLE', 'timeout', {
  status: status.DEADLINE_EXCEEDED,
});
const page = async (applied: number, committed: number) =>
  new MemberMetrics(`${APPLIED_METRIC} ${applied}\n${COMMITTED_METRIC} ${committed}`);

test.each<[string, (reads: number) => Promise<MemberMetrics>, number, unknown]>([
  ['works off a backlog', reads => page(reads, 100), 10, 'value'],
  ['is stuck', () => page(1, 100), 2, TIMEOUT],
  ['only keeps up with new writes', reads => page(reads, reads), 2, TIMEOUT],
  ['is down', () => Promise.reject(new Error('refused')), 1, TIMEOUT],
])('reads that time out at a member that %s', async (_, pageAfter, attempts, outcome) => {
  let reads = 0;
  const client = { endpoint: 'm1:2379', metrics: () => pageAfter(reads) };
  const read = async () => (++reads < 10 ? Promise.reject(TIMEOUT) : 'value');
  expect(await readWhenCaughtUp(client, read).catch(error => error)).toBe(outcome);
  expect(reads).toBe(attempts);
});
