import { expect, onTestFinished, test, vi } from 'vitest';
import { createLogger } from '../../../src/base/logger.ts';
import { PairAccess } from '../../../src/clusters/primary/pair-access.ts';
import { loadConfig } from '../../../src/config/load.ts';
import type { EtcdClient } from '../../../src/etcd/client/etcd-client.ts';
import { toLong } from '../../../src/etcd/client/int64.ts';
import {
  type IndexDuty,
  IndexKeeper,
  LATE_ENTRIES,
} from '../../../src/mirror/tokens/index-keeper.ts';
import { findLateRestarts } from '../../../src/server/restarts/restarts.ts';
import { AtomicFile } from '../../../src/storage/data-dir/atomic-file.ts';
import { useFakeClock } from '../../kit/clock.ts';

/** Returns the raft indexes of two clusters with simple tokens. */
function fakeClusters(source: number): { source: number; destination: number } {
  useFakeClock();
  onTestFinished(() => void vi.restoreAllMocks());
  const indexes = { source, destination: 0 };
  vi.spyOn(AtomicFile.prototype, 'read').mockResolvedValue(undefined);
  vi.spyOn(AtomicFile.prototype, 'write').mockResolvedValue();
  vi.spyOn(PairAccess.prototype, 'use').mockImplementation((side, request) =>
    request({
      user: 'root',
      currentToken: async () => 'token.1',
      readKeys: async () => ({}),
      status: async () => ({ raftIndex: toLong(indexes[side]) }),
      bulk: { addRaftEntry: async () => indexes[side]++ },
    } as unknown as EtcdClient),
  );
  return indexes;
}

function keeperFor(duty: IndexDuty): IndexKeeper {
  const config = { ...loadConfig({}, {}), sourceEndpoints: ['a:1'], destEndpoints: ['b:1'] };
  vi.spyOn(config.dataDir, 'clusterId').mockResolvedValue(1n);
  const logger = createLogger({ level: 'silent', format: 'json' });
  return new IndexKeeper(
    { config, environment: {}, logger },
    { duty: () => duty, received: () => undefined },
  );
}

test('pairs that share a standby close its gap once', async () => {
  const indexes = fakeClusters(10_000);
  await using _one = keeperFor('prepare').start();
  await using _other = keeperFor('prepare').start();
  await vi.advanceTimersByTimeAsync(30_000);
  expect(indexes.destination).toBeGreaterThanOrEqual(10_000);
  expect(indexes.destination).toBeLessThanOrEqual(11_000);
});

test("a promoted cluster follows the old source's index up to a total, and the rest is reported", async () => {
  const indexes = fakeClusters(3);
  const keeper = keeperFor('finish');
  await using _running = keeper.start();
  await vi.advanceTimersByTimeAsync(1_000);
  expect(indexes.destination).toBe(3);
  expect(findLateRestarts(keeper.status)).toBeUndefined();
  indexes.source = LATE_ENTRIES + 1;
  await vi.advanceTimersByTimeAsync(10_000);
  expect(indexes.destination).toBe(3);
  expect(findLateRestarts(keeper.status)).toMatchObject([{ kind: 'tokens' }]);
});
