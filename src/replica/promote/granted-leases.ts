import { errorText } from '../../base/errors/errors.ts';
import type { Logger } from '../../base/logger.ts';
import { required } from '../../base/util/required.ts';
import { requestsAfter } from '../../learner/node/late-writes.ts';
import type { Storage } from '../../storage/data-dir/storage.ts';
import { readSnapshotLeases } from '../../storage/snapshot/snapshot-leases.ts';

/**
 * Returns the TTLs of the leases in a rehearsal's base, and of those that the source has granted
 * since; undefined without a base. Some may have ended: the log does not show if a revoke succeeded.
 */
export async function readGrantedLeases(
  { snapshots, log }: Pick<Storage, 'snapshots' | 'log'>,
  isWanted: (id: bigint) => boolean = () => true,
): Promise<ReadonlyMap<bigint, number> | undefined> {
  const base = snapshots.find();
  if (base === undefined) return undefined;
  const ttls = new Map([...(await readSnapshotLeases(base))].filter(([id]) => isWanted(id)));
  const from = Math.max(base.position.index, log.base.index);
  for await (const request of requestsAfter(log, from, log.lastIndex, [])) {
    if (request.kind === 'lease-grant' && isWanted(request.id))
      ttls.set(request.id, Number(request.ttl));
  }
  return ttls;
}

/** Without a readable base, as after a takeover, the leases depend on keepalives alone. */
export async function readLeasesToExtend(
  storage: Storage,
  logger: Logger,
): Promise<ReadonlyMap<bigint, number>> {
  try {
    return required(await readGrantedLeases(storage), "the rehearsal's base");
  } catch (error) {
    logger.warn({ reason: errorText(error) }, "could not extend the standby's leases");
    return new Map();
  }
}
