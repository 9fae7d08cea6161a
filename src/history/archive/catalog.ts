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

/** Returns the bases from which a replay can begin, as far as the proofs have found. */
export function intactBasesOf(catalog: Catalog, end: SliceHeader): ArchivedBase[] {
  const damaged = catalog.ends.at(-1)?.damaged ?? [];
  return basesOf(catalog, end).filter(({ announcer, firstSlice }) =>
    damaged.every(({ first, last, only_base }) =>
      only_base ? first !== announcer : last < firstSlice || first > announcer,
    ),
  );
}

/** A timeline has one period, unless damage divides it. */
export function periodsOf(catalog: Catalog): Period[] {
  const holes = catalog.ends.at(-1)?.damaged?.filter(({ only_base }) => !only_base) ?? [];
  const periods: Period[] = [];
  // The latest period accounts for the slices up to `passed`, with the hole that ends it.
  let [passed, isWhole] = [0, false];
  for (const end of catalog.ends)
    for (const base of intactBasesOf(catalog, end)) {
      if (base.announcer <= passed) continue;
      const hole = holes.find(({ first }) => first > base.announcer && first <= end.number);
      const continues =
        end.continues && isWhole && base.firstSlice === end.began && passed === end.began - 1;
      periods.push({
        timeline: end.timeline,
        cluster_id: end.cluster.toString(16),
        source: end.source,
        from_revision: base.revision,
        from: new Date(base.timeMs).toISOString(),
        to: new Date(Math.max(hole?.intact_ms ?? end.time_ms, base.timeMs)).toISOString(),
        ...(continues && { continues }),
      });
      [passed, isWhole] = [hole?.last ?? end.number, hole === undefined];
    }
  return periods;
}
