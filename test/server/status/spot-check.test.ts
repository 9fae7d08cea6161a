import { expect, test, vi } from 'vitest';
import { blockedBy, CAN_FAIL_OVER } from '../../../src/status/failover-status.ts';
import { SpotCheck } from '../../../src/server/status/probes/spot-check.ts';
import { useFakeClock } from '../../kit/clock.ts';

test.each([
  [2_500, 'yes'],
  [60_000, 'unknown'],
])('a check that takes %i ms gives the answer %s', async (delayMs, expected) => {
  useFakeClock();
  const check = new SpotCheck(() => new Promise(resolve => setTimeout(resolve, delayMs)));
  check.request();
  const answer = check.settled().then(() => check.qualify(CAN_FAIL_OVER).answer);
  await vi.advanceTimersByTimeAsync(3_000);
  expect(await answer).toBe(expected);
});

test('checks only on request, and once for a burst of requests', async () => {
  useFakeClock();
  const confirm = vi.fn(async () => undefined);
  const check = new SpotCheck(confirm);
  check.qualify(CAN_FAIL_OVER);
  expect(confirm).not.toHaveBeenCalled();
  check.request();
  check.request();
  await check.settled();
  check.request();
  expect(confirm).toHaveBeenCalledOnce();
});

test('a failure withdraws only a yes, and does not outlast the requests', async () => {
  useFakeClock();
  const check = new SpotCheck(() => Promise.reject(new Error('reset')));
  const no = blockedBy({ message: 'erased' });
  check.request();
  await check.settled();
  expect([check.qualify(CAN_FAIL_OVER).answer, check.qualify(no)]).toEqual(['unknown', no]);
  await vi.advanceTimersByTimeAsync(5_000);
  expect(check.qualify(CAN_FAIL_OVER)).toBe(CAN_FAIL_OVER);
});
