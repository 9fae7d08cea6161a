// @module-tag ci

import { afterAll, beforeAll, expect, test } from 'vitest';
import { type NamedJob, seeds, sweepCases } from './jobs.ts';
import { Simulation } from './launch.ts';
import { MODES } from './world/setup.ts';

const SEEDS = 12;
/** A prime, so that the sample has every kind of failure. */
const SWEEP_STRIDE = 101;
const LIMITS = { timeout: 300_000 };

let simulation: Simulation;

beforeAll(async () => {
  simulation = await Simulation.launch();
});

afterAll(() => simulation[Symbol.asyncDispose]());

/** Returns the options that replay each failure, and the events that have occurred. */
async function run(jobs: Iterable<NamedJob> | AsyncIterable<NamedJob>) {
  const failures: string[] = [];
  const events = new Set<string>();
  for await (const job of jobs) {
    const { failure, counts } = await simulation.run(job);
    if (failure !== undefined) failures.push(`${job.name}: ${failure}`);
    for (const event of counts.keys()) events.add(event);
  }
  return { failures, events: [...events] };
}

test.for(MODES)('random accidents lose nothing in %s mode', LIMITS, async mode => {
  const { failures, events } = await run(seeds({ seed: 1, mode }, SEEDS));
  expect(failures).toEqual([]);
  expect(events).toEqual(expect.arrayContaining(['clients moved', 'failback: 0']));
});

test('a sample of the sweep loses nothing', LIMITS, async () => {
  const { failures, events } = await run(sweepCases(simulation, { seed: 1, stride: SWEEP_STRIDE }));
  expect(failures).toEqual([]);
  expect(events).toEqual(expect.arrayContaining(['refusal', 'timeout', 'lost-response', 'kill']));
});

test('a seed takes the same course after any other, with or without a trace', LIMITS, async () => {
  const first = await simulation.run({ seed: 2, isTraced: true });
  await simulation.run({ seed: 3 });
  expect(first.trace).not.toEqual([]);
  expect((await simulation.run({ seed: 2 })).counts).toEqual(first.counts);
  expect(await simulation.run({ seed: 2, isTraced: true })).toEqual(first);
});
