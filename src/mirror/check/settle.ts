import { setTimeout as sleep } from 'node:timers/promises';
import type { AlignedPairs } from './pair.ts';
import type { Patience } from './retry-budget.ts';
import type { Difference } from './types.ts';

/**
 * Number of comparisons after the destination has caught up. One is not enough, because a lease is
 * revoked there shortly after the batch that deleted its keys.
 */
const LOOKS = 3;
/**
 * Number of comparisons for a source that polls leases and users, which it does at least every 10
 * s.
 */
const POLLED_LOOKS = 13;
const LOOK_MS = 1_000;

interface SettleOptions {
  /** Returns the current differences, reading the destination first and the source afterwards. */
  readonly look: () => Promise<readonly Difference[]>;
  /** Returns the source's commit index, or undefined if the source does not report it. */
  readonly committedIndex: () => Promise<number | undefined>;
  /**
   * True if changes to leases and users have no position, as with the watch source. They then
   * arrive a few seconds after the keys.
   */
  readonly isPolled?: boolean;
  readonly pairs: Pick<AlignedPairs, 'reaches'>;
  readonly patience: Pick<Patience, 'signal'>;
}

interface Settled {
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
export async function settledDifferences(options: SettleOptions): Promise<Settled> {
  const { look, committedIndex, pairs, patience } = options;
  let left = await look();
  if (left.length === 0) return { differences: [], isCertain: true };
  const committed = await committedIndex();
  const isCertain = committed !== undefined && (await pairs.reaches(committed));
  const looks = options.isPolled === true ? POLLED_LOOKS : LOOKS;
  for (let i = 0; i < looks && left.length > 0; i += 1) {
    if (i > 0) await sleep(LOOK_MS, undefined, { signal: patience.signal });
    const again = new Set((await look()).map(identity));
    left = left.filter(difference => again.has(identity(difference)));
  }
  return { differences: left, isCertain: isCertain || left.length === 0 };
}

function identity(difference: Difference): string {
  const { kind, subject, source, destination } = difference;
  return JSON.stringify([kind, subject, source, destination]);
}
