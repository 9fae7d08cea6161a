import { Condition } from './condition.ts';

/** Like `Promise.allSettled`, but omits what is still pending `graceMs` after most have succeeded. */
export async function mostSettled<T>(
  promises: readonly Promise<T>[],
  graceMs: number,
): Promise<PromiseSettledResult<T>[]> {
  const results: PromiseSettledResult<T>[] = [];
  const settled = new Condition();
  for (const promise of promises)
    void Promise.allSettled([promise]).then(([result]) => {
      results.push(result);
      settled.notify();
    });
  const isComplete = (): boolean => results.length === promises.length;
  const successes = (): number => results.filter(({ status }) => status === 'fulfilled').length;
  await settled.until(() => isComplete() || successes() > promises.length / 2);
  await settled.until(isComplete, { timeoutMs: graceMs });
  return [...results];
}
