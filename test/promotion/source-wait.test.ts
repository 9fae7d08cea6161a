import { expect, it } from 'vitest';
import { sourceWaitMs } from '../../src/promotion/source-wait.ts';

it.each([
  ['the full timeout if the silence is unknown', undefined, 5_000],
  ['the full timeout for a source that has just responded', 0, 5_000],
  ['no longer than the timeout if the clock has gone back', -60_000, 5_000],
  ['the rest of the timeout after a short silence', 3_000, 2_000],
  ['for a probe after a long silence', 3_600_000, 750],
])('waits %s', (_, silentMs, waitMs) => {
  expect(sourceWaitMs(silentMs)).toBe(waitMs);
});
