import { once } from 'node:events';
import { setTimeout as sleep } from 'node:timers/promises';

/** Waits `delayMs`, or not at all if negative. Errors: the signal's reason, in place of the timer's own AbortError. */
export async function pause(delayMs: number, signal: AbortSignal): Promise<void> {
  await sleep(Math.max(0, delayMs), undefined, { signal }).catch(() => signal.throwIfAborted());
}

/** Repeats `work` with a pause of `delayMs` after each run, until the signal is aborted. Errors: those of `work`. */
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

/**
 * A signal that is aborted with `signal`, or after so many milliseconds. AbortSignal.timeout will not do: within
 * AbortSignal.any Node.js 20 collects it as garbage, and it never fires.
 */
export function withTimeout(signal: AbortSignal, timeoutMs: number): AbortSignal {
  const late = new AbortController();
  const both = AbortSignal.any([signal, late.signal]);
  const timer = setTimeout(() => late.abort(), timeoutMs).unref();
  both.addEventListener('abort', () => clearTimeout(timer), { once: true });
  return both;
}

/** Resolves when the signal is aborted. */
export async function untilAborted(signal: AbortSignal): Promise<void> {
  if (!signal.aborted) await once(signal, 'abort');
}
