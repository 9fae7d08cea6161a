import { expect, test, vi } from 'vitest';
import { SharedLearnerPeriod } from '../../../src/mirror/sources/raft/ha/shared-learner-period.ts';

const stored = vi.hoisted(() => ({ record: { memberId: 1n, fruitless: 1 } }));

// A real server cannot be made to answer both reads before either write.
vi.mock('../../../src/mirror/ha/learner-record.ts', () => ({
  readLearnerRecord: async () => ({ ...stored }),
  writeLearnerRecord: async (...[, , , record]: [never, never, never, typeof stored.record]) => {
    stored.record = record;
  },
}));

test('a learner that is promoted just as it catches up stays recorded as promoted', async () => {
  const { signal } = new AbortController();
  const active = { signal, leadership: { check: () => undefined }, instance: { self: {} } };
  const period = new SharedLearnerPeriod({} as never, active as never);
  const promoted = period.recordPromoted(1n);
  period.caughtUp();
  await promoted;
  await expect.poll(() => stored.record.fruitless).toBe(0);
  expect(stored.record).toMatchObject({ promoted: 1n });
});
