import { expect, test } from 'vitest';
import { createLogger } from '../../src/base/logger.ts';
import { KeyspacePoller, type KeyspacePollerOptions } from '../../src/replica/keyspace-poller.ts';

function setUp(change: Partial<KeyspacePollerOptions> = {}) {
  const now = { revision: 5, index: 10, confirmed: 0 };
  const figures = new KeyspacePoller({
    revision: async () => now.revision,
    leaseCount: async () => 3,
    readIndex: async () => now.index,
    confirmed: () => now.confirmed,
    logger: createLogger({ level: 'silent', format: 'json' }),
    ...change,
  });
  return { now, figures };
}

test('a reading counts once the standby has reached it, also under constant lag', async () => {
  const { now, figures } = setUp();
  await figures.poll();
  Object.assign(now, { revision: 50, index: 100, confirmed: 9 });
  await figures.poll();
  expect(figures.atStandby).toEqual({ revision: undefined, leases: undefined });
  now.confirmed = 10;
  await figures.poll();
  expect(figures.atStandby).toMatchObject({ revision: 5, leases: 3 });
  now.confirmed = 100;
  expect(figures.atStandby.revision).toBe(50);
});

test('a value that the source denies is unknown, and the other one is kept', async () => {
  const { now, figures } = setUp({ leaseCount: () => Promise.reject(new Error('denied')) });
  now.confirmed = 10;
  await figures.poll();
  expect(figures.atStandby).toMatchObject({ revision: 5, leases: undefined });
});
