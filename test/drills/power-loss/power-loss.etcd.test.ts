// @module-tag ci
// @module-tag data-safety

import { expect, test } from 'vitest';
import { binariesFor } from '../../kit/binaries.ts';
import type { Cut } from './plan.ts';
import { runCuts } from './run.ts';

/** The shortest run that notices each missing fsync in mutations.json. */
const CUTS: readonly Cut[] = (['first-copy', 'load'] as const).map(moment => ({
  moment,
  position: 0.5,
  target: 'all',
  writtenShare: 0,
  seed: 1,
  reboots: true,
}));

test('a power loss costs no acknowledged entry', {
  tags: ['power-loss'],
  timeout: 600_000,
}, async () => {
  const options = { programs: await binariesFor('3.6'), timeoutMs: 120_000, log: () => undefined };
  const checkedLogs = await runCuts({ mode: 'mirror', instances: 1 }, CUTS, options);
  expect(checkedLogs).toBeGreaterThan(0);
});
