import { afterAll, beforeAll, expect, test } from 'vitest';
import { Simulation } from './launch.ts';

let simulation: Simulation;

beforeAll(async () => {
  simulation = await Simulation.launch();
});

afterAll(() => simulation[Symbol.asyncDispose]());

test.for([1, 2])('every operation succeeds without faults, with seed %i', async seed => {
  expect((await simulation.run({ seed, scenario: 'no-faults' })).failure).toBeUndefined();
});

test('a seed always gives the same schedule', async () => {
  const job = { seed: 1, isTraced: true };
  expect(await simulation.run(job)).toEqual(await simulation.run(job));
});
