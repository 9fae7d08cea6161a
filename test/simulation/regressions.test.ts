// @module-tag ci

import { afterAll, beforeAll, expect, test } from 'vitest';
import { skipIfLate } from '../kit/deadline.ts';
import { Simulation } from './launch.ts';
import { REGRESSIONS, type RegressionName } from './world/regressions.ts';

/** With one thread, this file would run long after all others have ended. */
let simulations: [Simulation, Simulation];

beforeAll(async () => {
  simulations = [await Simulation.launch(), await Simulation.launch()];
});

afterAll(() => Promise.all(simulations.map(each => each[Symbol.asyncDispose]())));

for (const [i, regression] of (Object.keys(REGRESSIONS) as RegressionName[]).entries()) {
  test.concurrent(REGRESSIONS[regression].title, { timeout: 300_000 }, async context => {
    skipIfLate(context);
    const { failure } = await simulations[i % 2 === 0 ? 0 : 1].run({ seed: 1, regression });
    expect(failure, `--regression ${regression}`).toBeUndefined();
  });
}
