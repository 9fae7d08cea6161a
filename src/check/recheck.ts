import { setTimeout as sleep } from 'node:timers/promises';
import type { AlignedPairs } from './pair.ts';
import type { RetryBudget } from './retry-budget.ts';
import type { Difference } from './types.ts';

/**
 * Number of comparisons after the destination has caught up. One is not enough, because a lease is
 * revoked there only shortly after the batch that deleted its keys.
 */
const ATTEMPTS = 3;
/**
 * The same for a source whose leases and users etcd-syncer has to poll. The attempts must span one
 * poll interval, which is at most 10 s.
 */
const POLLED_ATTEMPTS = 13;
const RETRY_MS = 1_000;

interface RecheckOptions {
  /** Returns the current differences, reading the destination first and the source afterwards. */
  readonly compare: () => Promise<readonly Difference[]>;
  /** Returns the source's commit index, or undefined if the source does not report it. */
  readonly committedIndex: () => Promise<number | undefined>;
  /**
   * True if changes to leases and users have no position, as with the watch source. They then
   * arrive a few seconds after the keys.
   */
  readonly isPolled?: boolean;
  readonly pairs: Pick<AlignedPairs, 'reaches'>;
  readonly retryBudget: Pick<RetryBudget, 'signal'>;
}

interface PersistentDifferences {
  readonly differences: readonly Difference[];
  /**
   * False if the destination was not seen to catch up, so the differences may be changes in flight.
   */
  readonly isCertain: boolean;
}

/**
 * Finds persistent differences in leases, users and roles. These have no revisions, so etcd returns
 * only their current state, and a change in flight looks like a difference. To rule that out, the
 * comparison is repeated once the destination has everything that the source had committed at the
 * first attempt.
 */
export async function persistentDifferences(
  options: RecheckOptions,
): Promise<PersistentDifferences> {
  const { compare, committedIndex, pairs, retryBudget } = options;
  let remaining = await compare();
  if (remaining.length === 0) return { differences: [], isCertain: true };
  const committed = await committedIndex();
  const isCertain = committed !== undefined && (await pairs.reaches(committed));
  const attempts = options.isPolled === true ? POLLED_ATTEMPTS : ATTEMPTS;
  for (let i = 0; i < attempts && remaining.length > 0; i += 1) {
    if (i > 0) await sleep(RETRY_MS, undefined, { signal: retryBudget.signal });
    const current = new Set((await compare()).map(differenceKey));
    remaining = remaining.filter(difference => current.has(differenceKey(difference)));
  }
  return { differences: remaining, isCertain: isCertain || remaining.length === 0 };
}

function differenceKey(difference: Difference): string {
  const { kind, subject, source, destination } = difference;
  return JSON.stringify([kind, subject, source, destination]);
}
