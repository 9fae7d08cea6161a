import type { Checkpoint } from '../../../checkpoint/types.ts';
import type { GuardedCommits } from '../guarded-commits.ts';
import type { DestinationParts } from '../parts.ts';
import { type ConfirmedState, leasedKeys } from './lease-recovery.ts';

/** A group's leases share their transactions, and its keys are unbound at the same time. */
const LEASES_PER_GROUP = 256;

interface RecreateOptions {
  readonly commits: GuardedCommits;
  readonly state: ConfirmedState;
}

export function* leaseGroups(ids: readonly bigint[]): Generator<readonly bigint[]> {
  for (let from = 0; from < ids.length; from += LEASES_PER_GROUP)
    yield ids.slice(from, from + LEASES_PER_GROUP);
}

/**
 * Revokes leases and grants them again, because etcd cannot change a TTL. Then binds their keys, and
 * returns the number of those.
 *
 * The caller must have unbound the keys, or they would be deleted. The checkpoint must demand a full
 * comparison, since nothing else shows after a crash that they are unbound.
 */
export async function recreateLeases(
  ids: readonly bigint[],
  { leases, filter, limits }: DestinationParts,
  { commits, state }: RecreateOptions,
): Promise<number> {
  const revokes = new Set(ids);
  const grants = new Map(ids.map(id => [id, state.getLease(id)?.ttl ?? 0]));
  await commits.retry('revoke leases', () => leases.revoke(revokes));
  await commits.retry('grant leases', () => leases.grant(grants));
  let keys = 0;
  for (const ops of leasedKeys(ids, state, filter, limits)) {
    await commits.commit(commits.checkpoint as Checkpoint, ops);
    keys += ops.size;
  }
  return keys;
}
