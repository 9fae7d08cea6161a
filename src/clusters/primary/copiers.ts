import { copierIdOf } from '../../checkpoint/copies.ts';
import type { Checkpoint } from '../../checkpoint/types.ts';
import { isActive } from '../../checkpoint/upstream.ts';
import type { OtherPairs } from './other-pairs.ts';

/**
 * Returns the checkpoints of the mirrors that write to a pair's primary.
 *
 * @param pairs read without the pair's own checkpoints
 * @param isMirrorStandby true if that cluster has only the copies. A checkpoint there belongs to a pair
 *   that writes to the standby itself, or dates from its time as the primary.
 */
export function findCopiers(pairs: OtherPairs, isMirrorStandby = false): readonly Checkpoint[] {
  const all = [...pairs.copies, ...(isMirrorStandby ? [] : pairs.checkpoints)];
  const oldestFirst = all
    .map(({ checkpoint }) => checkpoint)
    .toSorted((a, b) => (a.primaryEpoch ?? 0) - (b.primaryEpoch ?? 0));
  return [...new Map(oldestFirst.map(each => [copierIdOf(each), each])).values()].filter(isActive);
}
