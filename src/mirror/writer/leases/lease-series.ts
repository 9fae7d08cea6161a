import type { LeaseKeeper } from './lease-keeper.ts';

/*
 * A server numbers its leases, or ZooKeeper its sessions, consecutively from a value that is made of
 * its ID and its start time. The high bits of an ID, its "series", therefore tell which cluster has
 * issued it. The checkpoint lists the series of the replicated leases, so that one of them can be told
 * from another writer's even after it has ended at the source, and without the data directory.
 */

const COUNTER_BITS = 24n;
/** A smaller ID was chosen by a client, and any other could choose it too. */
const MIN_ID = 1n << 32n;
/** Every transaction carries the checkpoint. */
export const MAX_SERIES = 24;
const SEARCH_PAUSE_MS = 10_000;

function seriesOf(lease: bigint): bigint | undefined {
  return lease < MIN_ID ? undefined : lease >> COUNTER_BITS;
}

export function isInSeries(lease: bigint, known: readonly bigint[] = []): boolean {
  const series = seriesOf(lease);
  return series !== undefined && known.includes(series);
}

/**
 * Passes the list to `store` whenever a lease of a new series is tracked. A full list gives up the
 * oldest series that has no lease any more.
 */
export function recordSeries(
  leases: Pick<LeaseKeeper, 'ids' | 'onTracked'>,
  stored: readonly bigint[],
  store: (series: readonly bigint[]) => void,
): void {
  let known = stored;
  let searchDueMs = 0;
  const findUnused = (): bigint | undefined => {
    // Clients that choose random IDs would otherwise cause a search for each lease.
    if (performance.now() < searchDueMs) return undefined;
    const inUse = new Set(Array.from(leases.ids, seriesOf));
    const unused = known.find(series => !inUse.has(series));
    if (unused === undefined || inUse.size > MAX_SERIES)
      searchDueMs = performance.now() + SEARCH_PAUSE_MS;
    return unused;
  };
  leases.onTracked = id => {
    const series = seriesOf(id);
    if (series === undefined || known.includes(series)) return;
    const unused = known.length < MAX_SERIES ? undefined : findUnused();
    if (known.length >= MAX_SERIES && unused === undefined) return;
    known = [...known.filter(each => each !== unused), series];
    store(known);
  };
}
