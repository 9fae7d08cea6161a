import { expect, test } from 'vitest';
import { Arrivals } from '../../../src/mirror/promote/readiness.ts';

const replication = { committed: 5, isSnapshotComing: false, isDrained: true };

test('what does not come for ten seconds does not come', () => {
  const arrivals = new Arrivals(replication, 0);
  expect(arrivals.haveStopped(replication, 9, 9_999)).toBe(false);
  expect(arrivals.haveStopped(replication, 9, 10_000)).toBe(true);
});

test.each([
  { what: 'the destination lacks some that are here', change: { isDrained: false } },
  { what: 'a snapshot is on its way', change: { isSnapshotComing: true } },
  { what: 'others come', change: { committed: 6 } },
  { what: 'all is here', change: { committed: 9 } },
])('it is waited for while $what', ({ change }) => {
  const arrivals = new Arrivals(replication, 0);
  expect(arrivals.haveStopped({ ...replication, ...change }, 9, 10_000)).toBe(false);
  expect(arrivals.haveStopped(replication, 9, 19_999)).toBe(false);
});
