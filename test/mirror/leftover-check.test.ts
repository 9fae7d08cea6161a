import { expect, test, vi } from 'vitest';
import { pause } from '../../src/base/util/pause.ts';
import { runSearch } from '../../src/mirror/promote/leftover-check.ts';
import { useFakeClock } from '../kit/clock.ts';

const RUNNING = new AbortController().signal;
const FAILOVER = { dryRun: false, acceptLoss: true };

test.for([
  { recordMs: 4_000, scanMs: 1_000, uncertainty: undefined },
  { recordMs: 0, scanMs: 60_000, uncertainty: expect.stringContaining('at most 2 s') },
])('limits the scan ($scanMs ms), but not the read of the record ($recordMs ms)', async each => {
  useFakeClock();
  const searching = runSearch(FAILOVER, RUNNING, async (signal, startClock) => {
    await pause(each.recordMs, signal);
    startClock();
    await pause(each.scanMs, signal);
  });
  await vi.advanceTimersByTimeAsync(10_000);
  expect(await searching).toEqual(each.uncertainty);
});

test.for([
  { request: { dryRun: true, acceptLoss: false }, finishes: true },
  { request: { dryRun: true, acceptLoss: true, rehearsal: true }, finishes: true },
  { request: { dryRun: true, acceptLoss: true }, finishes: false },
])('finishes a long scan only if no clients wait for it: $request', async each => {
  useFakeClock();
  const searching = runSearch(each.request, RUNNING, async (signal, startClock) => {
    startClock();
    await pause(60_000, signal);
  });
  await vi.advanceTimersByTimeAsync(61_000);
  expect((await searching) === undefined).toBe(each.finishes);
});

test('does not take an unreadable record for none', async () => {
  expect(await runSearch(FAILOVER, RUNNING, () => Promise.reject(new Error('damaged')))).toContain(
    'damaged',
  );
});
