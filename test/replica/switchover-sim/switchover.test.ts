import { beforeAll, expect, test } from 'vitest';
import { CRASH_POINTS } from './faults.ts';
import { runSchedule, type ScheduleResult } from './schedule.ts';

const SEEDS = 120;
const results: ScheduleResult[] = [];

beforeAll(async () => {
  for (let seed = 1; seed <= SEEDS; seed += 1) results.push(await runSchedule(seed));
}, 240_000);

test('no schedule has two writable clusters, loses a write or fails to recover', () => {
  const failures = results.flatMap(({ failure }, i) =>
    failure ? `seed ${i + 1}: ${failure}` : [],
  );
  expect(failures).toEqual([]);
});

test('the sample covers every crash point, fault, outcome and cluster size', () => {
  const expected = [
    ...CRASH_POINTS.map(point => `crash ${point}`),
    ...[1, 2, 3, 5].map(size => `source of ${size}`),
    'schedule with faults: none',
    'member crash',
    'isolation',
    'partition',
    'abort accepted',
    'abort refused',
    'restart from a stale copy',
    'second process',
    'fence repeated',
    'claim-refused',
    'wrote completed',
    'wrote rolled-back',
  ];
  const missing = expected.filter(event => !results.some(({ counts }) => counts.has(event)));
  expect(missing).toEqual([]);
  const writes = results.reduce((sum, { counts }) => sum + (counts.get('writes') ?? 0), 0);
  expect(writes).toBeGreaterThan(10 * SEEDS);
});

test('a seed always gives the same schedule', async () => {
  expect((await runSchedule(1)).trace).toEqual(results[0]?.trace);
});
