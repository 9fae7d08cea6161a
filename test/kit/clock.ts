import { syncBuiltinESMExports } from 'node:module';
import type { TimerOptions } from 'node:timers';
import timers from 'node:timers/promises';
import { onTestFinished, vi } from 'vitest';

const STEP_MS = 10;

const realSleep = timers.setTimeout;

/**
 * Stops all clocks and timers until the test ends; `vi.advanceTimersByTime` moves them together.
 * I/O, `setImmediate` and `until` keep working. Node.js's internal timers, which drive socket
 * timeouts and `AbortSignal.timeout`, stay real.
 *
 * Call it before creating the code under test, because `performance.now()` restarts at 0. The
 * clock belongs to the process, so concurrent tests cannot use it.
 */
export function useFakeClock(): void {
  vi.useFakeTimers({
    toFake: [
      'Date',
      'performance',
      'hrtime',
      'setTimeout',
      'clearTimeout',
      'setInterval',
      'clearInterval',
    ],
  });
  // Vitest fakes only the globals, not node:timers/promises.
  replaceSleep(fakeSleep);
  onTestFinished(() => {
    vi.useRealTimers();
    replaceSleep(realSleep);
  });
}

/**
 * Advances the fake clock until `condition` holds, by at most `limitMs`. The condition must not
 * depend on I/O, which the clock would outrun: wait for that with `until`.
 */
export async function advanceUntil(
  condition: () => boolean,
  what: string,
  limitMs = 60_000,
): Promise<void> {
  for (let elapsedMs = 0; !condition(); elapsedMs += STEP_MS) {
    if (elapsedMs >= limitMs) throw new Error(`waited ${limitMs} ms of fake time for ${what}`);
    await vi.advanceTimersByTimeAsync(STEP_MS);
  }
}

function replaceSleep(sleep: typeof realSleep): void {
  timers.setTimeout = sleep;
  // Updates the named imports of modules that are already loaded.
  syncBuiltinESMExports();
}

function fakeSleep<T>(delayMs = 1, value?: T, { signal }: TimerOptions = {}): Promise<T> {
  return new Promise(resolve => {
    const abort = (): void => {
      clearTimeout(timer);
      // Rejects at once, with Node.js's own AbortError.
      resolve(realSleep(0, value, { signal }));
    };
    const timer = setTimeout(() => {
      signal?.removeEventListener('abort', abort);
      resolve(value as T);
    }, delayMs);
    if (signal?.aborted) abort();
    else signal?.addEventListener('abort', abort, { once: true });
  });
}
