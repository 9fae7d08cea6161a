import { expect, test, vi } from 'vitest';
import { SyncerError } from '../../../src/base/errors/errors.ts';
import { PlanCache } from '../../../src/replica/control/failover-readiness.ts';

test('a plan is repeated once a minute while its inputs stay the same', async () => {
  const plan = vi.fn(async () => undefined);
  const cache = new PlanCache(plan);
  for (let nowMs = 0; nowMs < 120_000; nowMs += 3_000) await cache.refusalFor('a', nowMs);
  expect(plan).toHaveBeenCalledTimes(2);
});

test('new inputs are planned at once, and a refusal expires sooner', async () => {
  const plan = vi.fn(async () => undefined);
  const cache = new PlanCache(plan);
  const refusal = new SyncerError('PROMOTE_INCONSISTENT', 'it has a learner');
  await cache.refusalFor('a', 0);
  plan.mockRejectedValueOnce(refusal);
  expect(await cache.refusalFor('b', 0)).toBe(refusal);
  expect(await cache.refusalFor('b', 3_000)).toBe(refusal);
  expect(await cache.refusalFor('b', 15_000)).toBeUndefined();
});
