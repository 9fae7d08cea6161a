import { expect, test } from 'vitest';
import { binariesFor } from '../../kit/binaries.ts';
import { generateLife } from './generate.ts';
import { runLife } from './run.ts';

/** A new row in the tables changes every seed's steps. Then choose one with these operations again. */
const SEED = 17_594;
const OPERATIONS = ['failover', 'failback', 'switchover'];

test('a pair keeps its writes through a short life', { timeout: 600_000 }, async () => {
  const options = { programs: await binariesFor('3.6'), timeoutMs: 120_000, log: () => undefined };
  const { steps, failure } = await runLife(generateLife(SEED, 3), options);
  expect(failure).toBeUndefined();
  expect(steps.map(({ name }) => name)).toEqual(expect.arrayContaining(OPERATIONS));
});
