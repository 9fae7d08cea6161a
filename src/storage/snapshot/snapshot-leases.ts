import { openKeySnapshot } from './key-snapshot-file.ts';
import type { PendingSnapshot } from './pending-snapshots.ts';
import type { KeySnapshot } from './snapshot-file.ts';

/** Returns the TTL in seconds of each lease in a snapshot, without reading its keys. */
export async function readSnapshotLeases(pending: PendingSnapshot): Promise<Map<bigint, number>> {
  await using snapshot = await openKeySnapshot(pending);
  return await leaseTtlsIn(snapshot);
}

export async function leaseTtlsIn(
  snapshot: Pick<KeySnapshot, 'leases'>,
): Promise<Map<bigint, number>> {
  const ttls = new Map<bigint, number>();
  for await (const batch of snapshot.leases()) for (const [id, { ttl }] of batch) ttls.set(id, ttl);
  return ttls;
}
