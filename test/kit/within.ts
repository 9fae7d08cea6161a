import { setTimeout as sleep } from 'node:timers/promises';

/**
 * Rejects if `work` takes longer than `ms`. Needed because the etcd3 client re-authenticates
 * forever when a member does not know its token, and its deadline only covers a single call.
 */
export async function within<T>(ms: number, work: Promise<T>): Promise<T> {
  const timer = new AbortController();
  const timeout = async (): Promise<never> => {
    await sleep(ms, undefined, { signal: timer.signal });
    throw new Error(`timed out after ${ms} ms`);
  };
  try {
    return await Promise.race([work, timeout()]);
  } finally {
    timer.abort();
  }
}
