import { expect, test, vi } from 'vitest';
import { createLogger } from '../../../src/base/logger.ts';
import type { EtcdClient } from '../../../src/etcd/client/etcd-client.ts';
import { MemberMetrics } from '../../../src/etcd/client/member-metrics.ts';
import { proveSinceCompaction } from '../../../src/replica/readiness/compaction-proof.ts';

const TOOK_20_SECONDS = new MemberMetrics(`etcd_debugging_mvcc_compact_revision 7
etcd_debugging_mvcc_index_compaction_pause_duration_milliseconds_count 2
etcd_debugging_mvcc_db_compaction_total_duration_milliseconds_count 2
etcd_debugging_mvcc_db_compaction_total_duration_milliseconds_sum 40000`);

test.each([
  [300, true],
  [undefined, true],
  [15, false],
])(
  'after an interval of %s s, asking for the hash is safe: %s',
  async (interval_seconds, isSafe) => {
    const hashKv = vi.fn(async () => ({ hash: 1, compacted: 7 }));
    const member = {
      endpoints: ['member'],
      metrics: async () => TOOK_20_SECONDS,
      memberList: async () => ({ members: [] }),
      onNewConnection: () => member,
      hashKv,
      close: () => undefined,
      [Symbol.dispose]: () => undefined,
    } as unknown as EtcdClient;
    await proveSinceCompaction({
      compaction: { revision: 7, age_seconds: 60, interval_seconds },
      source: member,
      standby: [member],
      logger: createLogger({ level: 'silent', format: 'json' }),
      signal: new AbortController().signal,
    });
    expect(hashKv.mock.calls.length > 0).toBe(isSafe);
  },
);
