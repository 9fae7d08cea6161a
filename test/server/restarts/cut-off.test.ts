import { expect, test } from 'vitest';
import type { PromotionStatus } from '../../../src/promotion/types.ts';
import { cutOffOf } from '../../../src/server/restarts/facts.ts';
import { FOLLOWING } from '../status/example-status.ts';

const at = (seconds: number): string => `2026-01-01T03:00:${seconds}.000Z`;

test.each([
  ['in a dry run', undefined, at(15), at(15)],
  ['after a failover', at(27), at(15), at(15)],
  ['after the learner has caught up with the old primary', at(27), at(30), at(14)],
])('the lost period begins when replication stopped, %s', (_, promoted_at, caught_up_at, begin) => {
  const status = { ...FOLLOWING, caught_up_at, replicated_at: at(14) };
  expect(cutOffOf({ promoted_at } as PromotionStatus, status)).toBe(begin);
});
