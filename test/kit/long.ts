import { test } from 'vitest';
import { RUNS_ALL_VERSIONS } from './releases.ts';

/**
 * A test that is slow or overlaps with another. Runs under `npm run test:all` and is skipped
 * otherwise.
 */
export const longTest = test.runIf(RUNS_ALL_VERSIONS);
