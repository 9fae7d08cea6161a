// @module-tag ci

import { afterAll, beforeAll, expect, test } from 'vitest';
import { Simulation } from './launch.ts';
import { REGRESSIONS, type RegressionName } from './world/regressions.ts';

let simulation: Simulation;

beforeAll(async () => {
  simulation = await Simulation.launch();
});

afterAll(() => simulation[Symbol.asyncDispose]());

for (const regression of Object.keys(REGRESSIONS) as RegressionName[]) {
  test(REGRESSIONS[regression].title, { timeout: 300_000 }, async () => {
    const { failure } = await simulation.run({ seed: 1, regression });
    expect(failure, `--regression ${regression}`).toBeUndefined();
  });
}
