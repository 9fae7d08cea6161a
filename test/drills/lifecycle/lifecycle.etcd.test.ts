// @module-tag ci

import { expect, test } from 'vitest';
import { binariesFor } from '../../kit/binaries.ts';
import { generateLife } from './generate.ts';
import { parseLife } from './life.ts';
import { runLife } from './run.ts';

const LIFE = parseLife(`
  mode=replica setup=adopted a=1 b=1 instances=1 busy=true auth=false healthChecks=true forwarding=true
  dryRuns=false switchover recover failover:dead recover failback recover`);
const OPERATIONS = ['failover', 'failback', 'switchover'];

test('a pair keeps its writes through a short life', { timeout: 600_000 }, async () => {
  const options = { programs: await binariesFor('3.6'), timeoutMs: 120_000, log: () => undefined };
  const life = { ...generateLife(1, 0, LIFE.conditions), steps: LIFE.steps };
  const { steps, failure } = await runLife(life, options);
  expect(failure).toBeUndefined();
  expect(steps.map(({ name }) => name)).toEqual(expect.arrayContaining(OPERATIONS));
});
