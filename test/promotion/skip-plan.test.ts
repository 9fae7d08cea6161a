import { expect, test } from 'vitest';
import {
  estimateLostRevisions,
  extendEntries,
  jumpToCover,
  planSkip,
  planStandbyOnlySkip,
  warnOfEntries,
} from '../../src/promotion/skip-plan.ts';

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

test.each([
  [2_504, {}, [100_000, 0]],
  [150_050, {}, [151_000, 0]],
  [5e6 + 50, {}, [100_000, 4_901_000]],
  [5e6 + 50, { keepWatches: true, skipCompaction: true }, [1e6, 0]],
])("--standby-only passes a gateway's revision %i with %j", (seen, options, [written, jump]) => {
  expect(planStandbyOnlySkip(50, options, seen)).toEqual({ written, jump });
});

test('only a long run of entries is announced', () => {
  expect(warnOfEntries(200_000)).toBeUndefined();
  expect(warnOfEntries(500_000)).toContain('500,000 raft entries, which takes about 13');
});

test('a snapshot covers another hour, up to the largest jump', () => {
  expect(jumpToCover({ rate: 1_000, seconds: 149 })).toBe(7_500_000);
  expect(jumpToCover({ rate: 1_000, seconds: 1e7 })).toBe(1e9);
});

test.each([
  ['a quick failover', 20, 0, {}, 32_000],
  ['a long backlog', 59, 0, {}, 120_000],
  ['an earlier round', 89, 100_000, {}, 80_000],
  ['expiring leases', 59, 0, { skipCompaction: true }, 130_000],
  ['a source that is out of reach', 3_600, 0, {}, 32_000],
])('entries allow for %s', (_, seconds, skipped, options, expected) => {
  const outage = { rate: 1_000, seconds };
  expect(extendEntries({ skipped, owed: 32_000 }, outage, options, SMALL)).toBe(expected);
});
