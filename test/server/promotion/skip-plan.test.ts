import { expect, test } from 'vitest';
import {
  estimateLostRevisions,
  planSkip,
  planStandbyOnlySkip,
} from '../../../src/server/promotion/skip-plan.ts';

const SMALL = { databaseBytes: 1e6, quotaBytes: 2e9 };
const LARGE = { databaseBytes: 3e9, quotaBytes: 8e9 };

test("the estimate is twice the source's rate", () => {
  expect([estimateLostRevisions(), estimateLostRevisions(1_000, 3_599)]).toEqual([1_000, 7.2e6]);
});

test.each([
  ['a short outage', 4_000, {}, {}, [4_000, 0, 0]],
  ['expiring leases', 4_000, { skipCompaction: true }, {}, [14_000, 0, 0]],
  ['an hour', 7.2e6, {}, LARGE, [100_000, 7.1e6, 0]],
  ['a cheap snapshot', 600_000, {}, SMALL, [100_000, 500_000, 0]],
  ['an expensive snapshot', 600_000, {}, LARGE, [600_000, 0, 0]],
  ['a tight quota', 600_000, {}, { ...LARGE, quotaBytes: 3.1e9 }, [100_000, 500_000, 0]],
  ['watches that continue', 600_000, { skipCompaction: true }, SMALL, [610_000, 0, 0]],
  ['a forbidden snapshot', 7.2e6, { keepWatches: true }, SMALL, [1e6, 0, 6.2e6]],
  ['weeks', 2e9 + 100_000, {}, SMALL, [100_000, 1e9, 1e9]],
])('plans for %s', (_, lost, options, size, [written, jump, excess]) => {
  expect(planSkip(lost, options, size)).toEqual({ written, jump, excess });
});

test.each([
  [50, {}, [100_000, 0]],
  [3e8, {}, [100_000, 7.1e6]],
  [3e8, { keepWatches: true }, [100_000, 0]],
  [3e8, { bumpMargin: 1e6 }, [1e6, 0]],
  [50, { bumpMargin: 5e6 }, [100_000, 4.9e6]],
  [50, { bumpMargin: 5e6, keepWatches: true }, [5e6, 0]],
])('--standby-only at revision %i with %j', (revision, options, [written, jump]) => {
  expect(planStandbyOnlySkip(revision, options)).toEqual({ written, jump });
});
