import { expect, test } from 'vitest';
import { ArrivalMonitor } from '../../../src/mirror/promote/readiness.ts';

const replication = { committed: 5, isSnapshotComing: false, isDrained: true };

test('gives up on missing entries after ten seconds without progress', () => {
  const arrivals = new ArrivalMonitor(replication, 0);
  expect(arrivals.hasStalled(replication, 9, 9_999)).toBe(false);
  expect(arrivals.hasStalled(replication, 9, 10_000)).toBe(true);
});

test.each([
  { what: 'received entries are still being written', change: { isDrained: false } },
  { what: 'a snapshot is in flight', change: { isSnapshotComing: true } },
  { what: 'other entries arrive', change: { committed: 6 } },
  { what: 'all entries have arrived', change: { committed: 9 } },
])('restarts the timeout when $what', ({ change }) => {
  const arrivals = new ArrivalMonitor(replication, 0);
  expect(arrivals.hasStalled({ ...replication, ...change }, 9, 10_000)).toBe(false);
  expect(arrivals.hasStalled(replication, 9, 19_999)).toBe(false);
});
