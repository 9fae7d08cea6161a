import { SyncerError } from '../base/errors/errors.ts';

/** A failover's --cluster-id must be the standby's, even if it is not needed. */
export function refuseOtherId(
  standbyId: bigint,
  given: string | undefined,
): SyncerError | undefined {
  const id = standbyId.toString(16);
  if (given === undefined || given === id) return undefined;
  const text = `the standby is cluster ${id}, but --cluster-id is ${given}. Only --standby-only takes the primary's ID`;
  return new SyncerError('CONFIG_INVALID', text);
}
