import type { SliceHeader } from './format/header.ts';
import type { ArchivedBase } from './format/names.ts';
import { findNewestSlice, listBases, readHeader } from './objects.ts';
import type { Period } from './status.ts';
import type { Store } from './stores/store.ts';

/** What an archive holds, as far as names and a few headers tell. Both lists are oldest first. */
export interface Catalog {
  /** The last slice of each timeline. None if the archive is empty. */
  readonly ends: readonly SliceHeader[];
  readonly bases: readonly ArchivedBase[];
}

/** Takes one listing of the bases, a search for the newest slice, and one header for each timeline. */
export async function readCatalog(store: Store, signal: AbortSignal): Promise<Catalog> {
  const bases = await listBases(store, signal);
  const known = Math.max(0, (bases.at(-1)?.announcer ?? 0) - 1);
  const newest =
    (await findNewestSlice(store, known, signal)) ?? (await findNewestSlice(store, 0, signal));
  const ends: SliceHeader[] = [];
  for (let number = newest?.number ?? 0; number >= (ends.at(-1)?.oldest ?? 1);) {
    const end = await readHeader(store, number, signal);
    ends.unshift(end);
    number = end.began - 1;
  }
  return { ends, bases };
}

/** Returns a timeline's bases that retention has not given up. */
export function basesOf({ ends, bases }: Catalog, end: SliceHeader): ArchivedBase[] {
  const oldest = Math.max(end.began, ends.at(-1)?.oldest ?? 1);
  return bases.filter(
    ({ timeline, clusterId, firstSlice, announcer }) =>
      timeline === end.timeline &&
      clusterId === end.cluster &&
      firstSlice >= oldest &&
      announcer <= end.number,
  );
}

export function periodsOf(catalog: Catalog): Period[] {
  const periods: Period[] = [];
  for (const end of catalog.ends) {
    const [base] = basesOf(catalog, end);
    if (base === undefined) continue;
    const continues =
      end.continues &&
      base.firstSlice === end.began &&
      periods.at(-1)?.timeline === end.timeline - 1;
    periods.push({
      timeline: end.timeline,
      cluster_id: end.cluster.toString(16),
      source: end.source,
      from_revision: base.revision,
      from: new Date(base.timeMs).toISOString(),
      to: new Date(Math.max(end.time_ms, base.timeMs)).toISOString(),
      ...(continues && { continues }),
    });
  }
  return periods;
}
