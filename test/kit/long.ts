import { test } from 'vitest';
import { IS_NIGHTLY } from './tiers.ts';

/** A test that is slow or overlaps with another. Only the nightly run includes it. */
export const longTest = test.runIf(IS_NIGHTLY);
