import { test } from 'vitest';
import { IS_NIGHTLY } from './tiers.ts';

/** A test that is slow or overlaps with another. Only the nightly run includes it. */
export const longTest = test.runIf(IS_NIGHTLY);

/** The rows of a table whose tests are slow and alike. Only the nightly run has more than the first. */
export function variants<Row>(rows: readonly Row[]): readonly Row[] {
  return IS_NIGHTLY ? rows : rows.slice(0, 1);
}
