import { once } from 'node:events';
import { setTimeout as sleep } from 'node:timers/promises';
import { Timeout } from '../errors/errors.ts';

/**
 * Waits for `delayMs`, treating a negative delay as 0. On abort, rejects with the signal's reason
 * instead of an AbortError.
 */
export async function pause(delayMs: number, signal: AbortSignal): Promise<void> {
  await sleep(Math.max(0, delayMs), undefined, { signal }).catch(() => signal.throwIfAborted());
}

/**
 * Repeats `work` with a pause of `delayMs` after each run, until the signal is aborted or `work`
 * throws.
 */
export async function repeat(
  work: () => Promise<unknown>,
  delayMs: number,
  signal: AbortSignal,
): Promise<void> {
  while (!signal.aborted) {
    await work();
    await sleep(delayMs, undefined, { signal }).catch(() => undefined);
  }
}

/** Disposing of the result aborts the signal, and waits for `work` to end. */
export function startInBackground(work: (signal: AbortSignal) => Promise<void>): AsyncDisposable {
  const stopped = new AbortController();
  const running = work(stopped.signal);
  return {
    [Symbol.asyncDispose]: async () => {
      stopped.abort();
      await running;
    },
  };
}

/** Starts `repeat`. Disposing of the result aborts the signal, and waits for the current run. */
export function startRepeating(
  work: (signal: AbortSignal) => Promise<unknown>,
  delayMs: number,
): AsyncDisposable {
  return startInBackground(signal => repeat(() => work(signal), delayMs, signal));
}

/**
 * Returns a signal that is aborted with `signal`, or after `timeoutMs`. Unlike the reason of
 * AbortSignal.timeout, a `Timeout` counts as an abort, and tells the operator how long the wait was.
 */
export function withTimeout(signal: AbortSignal, timeoutMs: number): AbortSignal {
  const timeout = new AbortController();
  const combined = AbortSignal.any([signal, timeout.signal]);
  const timer = setTimeout(() => timeout.abort(new Timeout(timeoutMs)), timeoutMs).unref();
  combined.addEventListener('abort', () => clearTimeout(timer), { once: true });
  return combined;
}

/** Resolves when the signal is aborted. */
export async function untilAborted(signal: AbortSignal): Promise<void> {
  if (!signal.aborted) await once(signal, 'abort');
}
