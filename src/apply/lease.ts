import type { Change, StateReader } from '../base/model/changes.ts';
import { WriteTxn } from '../base/model/write-txn.ts';
import type { Request } from '../etcd/wire/types.ts';
import { Refusal } from './refusal.ts';

/*
 * Computes the changes that committed lease requests made at the source, as etcd's lessor does. No
 * timers are needed: the leader proposes an ordinary revoke for a lease that expires. A `Refusal`
 * is thrown where etcd would reject the request.
 */

/** lease.MaxLeaseTTL in seconds. */
const MAX_TTL = 9_000_000_000n;

/**
 * Grants a lease (lessor.Grant), raising its TTL to the member's minimum if necessary. Throws
 * Refusal.
 */
export function applyLeaseGrant(
  request: Extract<Request, { kind: 'lease-grant' }>,
  state: StateReader,
  minTtl: number,
): Change[] {
  const { id, ttl } = request;
  if (id === 0n) throw new Refusal('lease not found');
  if (ttl > MAX_TTL) throw new Refusal('too large lease TTL');
  if (state.getLease(id) !== undefined) throw new Refusal('lease already exists');
  return [{ kind: 'lease-grant', id, ttl: Math.max(Number(ttl), minTtl) }];
}

/**
 * Revokes a lease (lessor.Revoke). Its keys are deleted first, in ascending byte order and in a
 * single revision. Throws Refusal.
 */
export function applyLeaseRevoke(id: bigint, state: StateReader): Change[] {
  if (state.getLease(id) === undefined) throw new Refusal('requested lease not found');
  const txn = new WriteTxn(state);
  txn.deleteLeased(id);
  return [...txn.finish(), { kind: 'lease-revoke', id }];
}

/** Applies lease checkpoints (lessor.Checkpoint), skipping unknown leases. */
export function applyLeaseCheckpoint(
  request: Extract<Request, { kind: 'lease-checkpoint' }>,
  state: StateReader,
): Change[] {
  return request.checkpoints
    .filter(({ id }) => state.getLease(id) !== undefined)
    .map(({ id, remainingTtl }) => ({
      kind: 'lease-checkpoint',
      id,
      remainingTtl: Number(remainingTtl),
    }));
}
