import { setTimeout as sleep } from 'node:timers/promises';

/**
 * Lets concurrent callers share one run of `work`, and leaves `gapMs` between two runs, which bounds the CPU time that
 * callers can consume. A result is never stale: its run starts after the call.
 */
export function coalesce<T>(work: () => Promise<T>, gapMs: number): () => Promise<T> {
  let next: Promise<T> | undefined;
  let gap: Promise<unknown> = Promise.resolve();
  const pause = (): Promise<void> => sleep(gapMs);
  return () => {
    if (next !== undefined) return next;
    next = gap.then(() => {
      next = undefined;
      return work();
    });
    gap = next.then(pause, pause);
    return next;
  };
}
