import { expect, test, vi } from 'vitest';
import { pause } from '../../src/base/util/pause.ts';
import { searchBriefly } from '../../src/mirror/promote/leftover-check.ts';
import { useFakeClock } from '../kit/clock.ts';

const RUNNING = new AbortController().signal;

test.for([
  { recordMs: 4_000, scanMs: 1_000, doubt: undefined },
  { recordMs: 0, scanMs: 60_000, doubt: expect.stringContaining('at most 2 s') },
])('limits the scan ($scanMs ms), but not the read of the record ($recordMs ms)', async each => {
  useFakeClock();
  const searching = searchBriefly(RUNNING, async (signal, startClock) => {
    await pause(each.recordMs, signal);
    startClock();
    await pause(each.scanMs, signal);
  });
  await vi.advanceTimersByTimeAsync(10_000);
  expect(await searching).toEqual(each.doubt);
});

test('does not take an unreadable record for none', async () => {
  expect(await searchBriefly(RUNNING, () => Promise.reject(new Error('damaged')))).toContain(
    'damaged',
  );
});
