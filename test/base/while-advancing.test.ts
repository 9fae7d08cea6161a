import { expect, test, vi } from 'vitest';
import { pause } from '../../src/base/util/pause.ts';
import {
  type ProgressSampler,
  responsesTo,
  whileAdvancing,
} from '../../src/base/util/while-advancing.ts';
import { useFakeClock } from '../kit/clock.ts';

const STALLED = 'no response within 1 s';
const fail = (): Promise<never> => Promise.reject(new Error('broken'));

test.each<[string, ProgressSampler, string]>([
  ['advances', () => performance.now(), 'done'],
  ['runs in a process that responds', responsesTo(async () => undefined), 'done'],
  ['stops advancing', () => Math.min(performance.now(), 30_000), STALLED],
  ['shows one value now and then', () => (performance.now() % 500 ? 1 : undefined), STALLED],
  ['runs in a process that is down', responsesTo(fail), STALLED],
  ['has a sample that hangs', () => new Promise(() => undefined), STALLED],
  ['has a sample that fails', fail, 'broken'],
])('a minute of work that %s', async (_, progress, expected) => {
  useFakeClock();
  const work = vi.fn((until: AbortSignal) => pause(60_000, until).then(() => 'done'));
  const outcome = whileAdvancing({ progress, stallMs: 1_000 }, work).catch(error => error.message);
  await vi.advanceTimersByTimeAsync(60_000);
  expect(await outcome).toBe(expected);
  expect(work.mock.lastCall?.[0].aborted).toBe(expected !== 'done');
  expect(vi.getTimerCount()).toBe(0);
});
