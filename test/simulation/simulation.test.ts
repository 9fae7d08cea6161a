// @module-tag ci

import { afterAll, beforeAll, beforeEach, expect, type TestContext, test } from 'vitest';
import { skipIfLate } from '../kit/deadline.ts';
import { type NamedJob, runsOf, sampler, seeds, sweepCases } from './jobs.ts';
import { Simulation, UsageError } from './launch.ts';
import { FAILURES } from './machine/network.ts';
import type { RegressionName } from './world/regressions.ts';
import { MODES } from './world/setup.ts';
import type { SituationName } from './world/situations.ts';

const SEEDS = 12;
const SWEEP_STRIDE = 350;
/** This pair has only about 200 cases of each fault. */
const HA_STRIDE = 200;
const ARCHIVE_SEEDS = 4;
const ARCHIVE_STRIDE = 40;
const LIMITS = { timeout: 600_000 };

let simulation: Simulation;
let current: Pick<TestContext, 'skip'>;

beforeAll(async () => {
  simulation = await Simulation.launch();
});

beforeEach(({ skip }) => {
  current = { skip };
  skipIfLate(current);
});

afterAll(() => simulation[Symbol.asyncDispose]());

/** Returns the options that replay each failure, and the events that have occurred. */
async function run(jobs: Iterable<NamedJob> | AsyncIterable<NamedJob>) {
  const failures: string[] = [];
  const events = new Set<string>();
  for await (const job of jobs) {
    if (failures.length === 0) skipIfLate(current);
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
  const options = { seed: 1, stride: SWEEP_STRIDE };
  const only = 'mirror,watch,replica,mirror-ha';
  const { failures, events } = await run(sweepCases(simulation, { ...options, only }));
  expect(failures).toEqual([]);
  expect(events).toEqual(expect.arrayContaining([...FAILURES, 'write-at-standby', 'primary-lost']));
});

test('so does a sample of the other faults of a replica under --ha', LIMITS, async () => {
  const only = `replica-ha/*/*/${[...FAILURES, 'write-at-primary', 'write-at-standby']}`;
  const { failures } = await run(sweepCases(simulation, { seed: 1, stride: HA_STRIDE, only }));
  expect(failures).toEqual([]);
});

test('an archive restores its reported periods after random accidents', LIMITS, async () => {
  const { failures, events } = await run(seeds({ seed: 1, hasArchive: true }, ARCHIVE_SEEDS));
  expect(failures).toEqual([]);
  expect(events).toEqual(expect.arrayContaining(['archive audited', 'store: refusal']));
});

test(
  'an archive restores its reported periods after faults during its first start',
  LIMITS,
  async () => {
    const options = { seed: 1, stride: ARCHIVE_STRIDE, only: 'archive/archive-first-start' };
    const { failures, events } = await run(sweepCases(simulation, options));
    expect(failures).toEqual([]);
    expect(events).toEqual(expect.arrayContaining(['archive audited', 'refusal']));
  },
);

test('a seed takes the same course after any other, with or without a trace', LIMITS, async () => {
  const first = await simulation.run({ seed: 2, isTraced: true });
  await simulation.run({ seed: 3 });
  expect(first.trace).not.toEqual([]);
  expect((await simulation.run({ seed: 2 })).counts).toEqual(first.counts);
  expect(await simulation.run({ seed: 2, isTraced: true })).toEqual(first);
});

test('the options that name a failure replay one seed', () => {
  expect(runsOf({ seed: '7' })).toBe('1');
  expect(runsOf({ seed: '7', runs: '200' })).toBe('200');
  expect(runsOf({})).toBe('1000');
});

test('each seed samples other cases, and the same share of each kind', () => {
  const sample = (seed: number): number[] => {
    const isSampled = sampler(seed, 10);
    const cases = Array.from({ length: 200 }, (_, i) => i);
    return cases.filter(i => isSampled(i % 20 === 0 ? 'rare' : 'common'));
  };
  expect(sample(1)).toHaveLength(20);
  expect(sample(1).filter(i => i % 20 === 0)).toHaveLength(1);
  expect(sample(1)).toEqual(sample(1));
  expect(sample(2)).not.toEqual(sample(1));
});

test('an unknown script is refused with the names that are similar', LIMITS, async () => {
  const refusal = simulation.run({ seed: 1, regression: 'site-lost' as RegressionName });
  await expect(refusal).rejects.toThrow(UsageError);
  await expect(refusal).rejects.toThrow('second-site-lost');
});

test("a failure's stack names the sources", LIMITS, async () => {
  const sweep = { pair: 'mirror', situation: 'unknown' as SituationName } as const;
  const [frame] = await simulation.summarize({ seed: 1, sweep });
  expect(frame).toMatch(/^at sweep\w* \(test\/simulation\/world\/sweep\.ts:\d+\)$/);
});
