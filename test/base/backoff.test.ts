import { expect, test } from 'vitest';
import { backoffMs } from '../../src/base/util/backoff.ts';

const LIMITS = { firstMs: 100, maxMs: 500 };

test('the delay starts with the first failure, and doubles up to the maximum', () => {
  const delays = [-1, 0, 1, 2, 3, 4, 5].map(failures => backoffMs(failures, LIMITS));
  expect(delays).toEqual([0, 0, 100, 200, 400, 500, 500]);
});

test('the maximum also limits the first delay', () => {
  expect(backoffMs(1, { ...LIMITS, firstMs: 900 })).toBe(500);
});

test('the delay stays finite during a long outage', () => {
  expect(backoffMs(10_000, LIMITS)).toBe(500);
  expect(backoffMs(10_000, { ...LIMITS, firstMs: 0 })).toBe(0);
});
