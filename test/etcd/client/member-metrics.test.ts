import { expect, test } from 'vitest';
import { MemberMetrics } from '../../../src/etcd/client/member-metrics.ts';

test.each([
  ['has finished', 7, 2, 2, 60_000, 'finished'],
  ['is compacting its database', 7, 2, 1, 60_000, 'running'],
  ['may still be compacting its index', 7, 1, 1, 1_000, 'running'],
  ['has restarted since', 7, 0, 0, 60_000, 'absent'],
  ['has applied another compaction', 9, 2, 2, 60_000, 'absent'],
])('a member with a million keys that %s', (_, revision, indexed, finished, ageMs, state) => {
  const metrics = new MemberMetrics(`etcd_debugging_mvcc_compact_revision ${revision}
etcd_debugging_mvcc_keys_total 1e+06
etcd_debugging_mvcc_index_compaction_pause_duration_milliseconds_count ${indexed}
etcd_debugging_mvcc_db_compaction_total_duration_milliseconds_count ${finished}`);
  expect(metrics.compactionState(7, ageMs)).toBe(state);
});
