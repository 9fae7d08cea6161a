import { createHash } from 'node:crypto';

/** How many replacements in a row are recognized. Each takes the death of an instance. */
const MAX_GENERATIONS = 64;

/**
 * The member ID for a learner that replaces `id` while that cannot be recorded. Any instance that
 * knows the old ID recognizes the new learner by it, and etcd never adds an ID twice.
 */
export function successorOf(id: bigint): bigint {
  const digest = createHash('sha256')
    .update(`etcd-syncer successor ${id.toString(16)}`)
    .digest();
  return (digest.readBigUInt64BE() >> 1n) | 1n;
}

/** True if `id` has replaced `formerId`, directly or through other successors. */
export function isSuccessor(id: bigint | undefined, formerId: bigint | undefined): boolean {
  if (id === undefined || !formerId || id === formerId) return false;
  let next = formerId;
  for (let count = 0; count < MAX_GENERATIONS && next !== id; count += 1) next = successorOf(next);
  return next === id;
}
