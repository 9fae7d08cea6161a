import { inParallel } from '../../base/util/in-parallel.ts';
import type { EtcdClient } from '../../etcd/client/etcd-client.ts';
import { leaseTimes, visibleLeaseIds } from '../../etcd/client/leases.ts';
import type { FindEnded } from './inherited-leases.ts';

const MIN_INTERVAL_MS = 2_000;
/** With many leases, the interval grows, so that the source's load does not. */
const INTERVAL_MS_PER_LEASE = 0.5;
const LOOKUPS_IN_FLIGHT = 16;

/**
 * Finds ended leases by listing the source's. It only reads, which renews nothing.
 *
 * @param verifyHistory rejects if the source may have been restored, which also makes leases vanish
 */
export function pollSource(
  connect: () => Promise<Pick<EtcdClient, 'leases' | 'leaseTimeToLive'>>,
  verifyHistory: () => Promise<unknown>,
): FindEnded {
  let dueMs = 0;
  return async alive => {
    if (performance.now() < dueMs) return [];
    const source = await connect();
    const listed = await visibleLeaseIds(source, () => alive);
    const missing = [...alive].filter(id => !listed.has(id));
    const ended: bigint[] = [];
    // The list is that of one member, which may lag. The leader answers a lookup.
    await inParallel(missing, LOOKUPS_IN_FLIGHT, async id => {
      if ((await leaseTimes(source, id)).granted <= 0) ended.push(id);
    });
    if (ended.length > 0) await verifyHistory();
    dueMs = performance.now() + Math.max(MIN_INTERVAL_MS, listed.size * INTERVAL_MS_PER_LEASE);
    return ended;
  };
}
