import { once } from 'node:events';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import { expect, test, vi } from 'vitest';
import { errorText, isAbort, toOperationError } from '../../src/base/errors/errors.ts';
import { startRepeating, startTicking, withTimeout } from '../../src/base/util/pause.ts';
import { useFakeClock } from '../kit/clock.ts';

test('a timeout still fires after a garbage collection', async () => {
  setFlagsFromString('--expose-gc');
  const timeout = withTimeout(new AbortController().signal, 200);
  const aborted = once(timeout, 'abort');
  await nextTurn();
  runInNewContext('gc')();
  await aborted;
  expect(timeout.aborted).toBe(true);
});

test('a timeout says how long it waited, also if Node.js wraps it, and counts as an abort', async () => {
  const signal = withTimeout(new AbortController().signal, 10);
  const wrapped = await once(new EventTarget(), 'never', { signal }).catch(error => error);
  for (const error of [signal.reason, wrapped]) {
    expect([errorText(error), isAbort(error)]).toEqual(['no response within 0.01 s', true]);
    expect(toOperationError(error).message).toContain('no response within');
  }
});

test('periodic tasks that start apart wake together, and none waits longer than its delay', async () => {
  useFakeClock();
  const [polls, ticks]: [number[], number[]] = [[], []];
  await vi.advanceTimersByTimeAsync(130);
  await using _ = startRepeating(async () => polls.push(performance.now()), 1_000);
  await vi.advanceTimersByTimeAsync(210);
  const ticker = startTicking(() => ticks.push(performance.now()), 250);
  await vi.advanceTimersByTimeAsync(700);
  ticker.stop();
  await vi.advanceTimersByTimeAsync(1_000);
  expect({ polls, ticks }).toEqual({ polls: [130, 1_000, 2_000], ticks: [500, 750, 1_000] });
});

test('a task that is stopped in its pause leaves no timer', async () => {
  useFakeClock();
  const running = startRepeating(async () => undefined, 60_000);
  await vi.advanceTimersByTimeAsync(10);
  await running[Symbol.asyncDispose]();
  expect(vi.getTimerCount()).toBe(0);
});
