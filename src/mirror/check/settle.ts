import { setTimeout as sleep } from 'node:timers/promises';
import type { AlignedPairs } from './pair.ts';
import type { Patience } from './retry-budget.ts';
import type { Difference } from './types.ts';

/**
 * How often to look after the destination has caught up: a lease is revoked there shortly after the batch that deleted
 * its keys.
 */
const LOOKS = 3;
/** How often to look where leases and users are polled, every 10 s at the most. */
const POLLED_LOOKS = 13;
const LOOK_MS = 1_000;

interface SettleOptions {
  /** Returns the current differences, reading the destination first and the source afterwards. */
  readonly look: () => Promise<readonly Difference[]>;
  /** Index up to which the source has committed; undefined = it does not tell. */
  readonly committedIndex: () => Promise<number | undefined>;
  /** True when leases and users have no position, as with a watch: they come some seconds after it. */
  readonly isPolled?: boolean;
  readonly pairs: Pick<AlignedPairs, 'reaches'>;
  readonly patience: Pick<Patience, 'signal'>;
}

interface Settled {
  readonly differences: readonly Difference[];
  /** False when the destination was not seen to catch up: the differences may be changes still on their way. */
  readonly isCertain: boolean;
}

/**
 * Finds the lasting differences in data without revisions (leases, users, roles), of which etcd tells only the current
 * state. Differences are looked at again once the destination has everything that the source had committed by then;
 * changes that were merely on their way have arrived by that time.
 *
 * Errors: those of `look` and AlignedPairs.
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
