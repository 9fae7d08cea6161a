import { once } from 'node:events';
import { setTimeout as sleep } from 'node:timers/promises';
import { Timeout } from '../errors/errors.ts';

/** A pause ends at a multiple of the first of these that divides it, on the monotonic clock. */
const GRIDS_MS = [500, 250, 100];
/** Node.js rounds its timers' times, so they can fire a little early. */
const EARLY_MS = 2;

export interface Ticker {
  stop(): void;
}

/**
 * Waits for `delayMs`, treating a negative delay as 0. On abort, rejects with the signal's reason
 * instead of an AbortError.
 */
export async function pause(delayMs: number, signal: AbortSignal): Promise<void> {
  await sleep(Math.max(0, delayMs), undefined, { signal }).catch(() => signal.throwIfAborted());
}

/**
 * Shortens a periodic task's pause, so that it ends together with those of the other tasks. Waking
 * the process costs several times as much as a typical poll. A task that is quick keeps its period.
 */
export function aligned(delayMs: number): number {
  const gridMs = GRIDS_MS.find(each => delayMs >= each && delayMs % each === 0);
  if (gridMs === undefined) return delayMs;
  const lateMs = ((performance.now() + EARLY_MS) % gridMs) - EARLY_MS;
  return Math.min(delayMs, Math.ceil(delayMs - lateMs));
}

/**
 * Like an unreferenced `setInterval`, with `aligned` pauses.
 *
 * @param delayMs a function is asked before each call of `work`
 */
export function startTicking(work: () => void, delayMs: number | (() => number)): Ticker {
  const schedule = (): NodeJS.Timeout =>
    setTimeout(tick, aligned(typeof delayMs === 'number' ? delayMs : delayMs())).unref();
  const tick = (): void => {
    timer = schedule();
    work();
  };
  let timer = schedule();
  return { stop: () => clearTimeout(timer) };
}

/**
 * Repeats `work` with an `aligned` pause of up to `delayMs` after each run, until the signal is
 * aborted or `work` throws.
 */
export async function repeat(
  work: () => Promise<unknown>,
  delayMs: number,
  signal: AbortSignal,
): Promise<void> {
  let timer: NodeJS.Timeout | undefined;
  let resume: (() => void) | undefined;
  // A listener for each pause would cost more than its timer.
  const onAbort = (): void => {
    clearTimeout(timer);
    resume?.();
  };
  signal.addEventListener('abort', onAbort);
  try {
    while (!signal.aborted) {
      await work();
      if (signal.aborted) return;
      await new Promise<void>(resolve => {
        resume = resolve;
        timer = setTimeout(resolve, aligned(delayMs));
      });
    }
  } finally {
    signal.removeEventListener('abort', onAbort);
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
