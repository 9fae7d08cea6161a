import { setImmediate } from 'node:timers/promises';
import type { FindEnded } from '../../client-apps/inherited-leases/inherited-leases.ts';
import type { LocalState } from '../../storage/data-dir/storage.ts';
import { readSnapshotLeases } from '../../storage/snapshot/snapshot-leases.ts';
import type { LeaseEndReader, SourceStream } from '../source-api/stream.ts';

/** Finds ended leases in the entries and snapshots that wait for the end of a rehearsal. */
export function scanBacklog(
  { source, storage }: { readonly source: SourceStream; readonly storage: LocalState },
  reader: LeaseEndReader,
  signal: AbortSignal,
): FindEnded {
  let scanned = storage.state.confirmed.index;
  /** Outlives a scan that fails halfway. */
  const ended: bigint[] = [];
  return async alive => {
    const snapshot = storage.snapshots.find();
    if (snapshot !== undefined && snapshot.position.index > scanned) {
      const present = await readSnapshotLeases(snapshot);
      for (const id of alive) if (!present.has(id)) ended.push(id);
      scanned = snapshot.position.index;
    }
    for (const last = source.committed; scanned < last; await setImmediate()) {
      signal.throwIfAborted();
      const entries = await source.entries.read(scanned + 1, last);
      if (entries.length === 0) break;
      for (const entry of entries) {
        signal.throwIfAborted();
        for (const id of await reader.endedBy(entry)) if (alive.has(id)) ended.push(id);
        scanned = entry.index;
      }
    }
    return ended.splice(0);
  };
}
