// @module-tag ci

import { afterAll, beforeAll, expect, test } from 'vitest';
import { Simulation } from '../../simulation/launch.ts';

let simulation: Simulation;

beforeAll(async () => {
  simulation = await Simulation.launch();
});

afterAll(() => simulation[Symbol.asyncDispose]());

test.for([
  ['leaves a new primary alone', 'asleep-until-failover'],
  ['does not take a later rehearsal for its own', 'asleep-until-rehearsal'],
  ['does not resume its undo at a new primary', 'asleep-in-undo'],
  ['keeps what its overtaken undo has saved', 'asleep-with-only-copy'],
] as const)('an instance that has slept %s', async ([, scenario]) => {
  const { failure } = await simulation.run({ seed: 1, scenario });
  expect(failure, `--scenario ${scenario} --seed 1`).toBeUndefined();
});
