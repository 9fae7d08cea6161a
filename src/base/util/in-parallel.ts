import pMap from 'p-map';

/**
 * Runs `work` for all items, at most `concurrency` at a time. Rejects with the first error, and
 * starts no further items after it.
 */
export async function inParallel<T>(
  items: readonly T[],
  concurrency: number,
  work: (item: T) => Promise<void>,
): Promise<void> {
  await pMap(items, item => work(item), { concurrency });
}
