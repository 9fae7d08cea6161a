import { setTimeout as sleep } from 'node:timers/promises';

/**
 * Wraps `work` so that concurrent callers share one execution, with a pause of `gapMs` between
 * executions. This bounds the CPU time that callers can consume. A caller never joins an execution
 * that has already started, so its result is never older than its call.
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
