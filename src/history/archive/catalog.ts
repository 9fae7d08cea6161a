import { SyncerError } from '../../base/errors/errors.ts';
import { damagedObject, orDamage } from './format/errors.ts';
import { reachOf, type SliceHeader } from './format/header.ts';
import { type ArchivedBase, sliceName } from './format/names.ts';
import { findNewestSlice, findSliceBefore, listBases, readHeader } from './objects.ts';
import type { Period } from './status.ts';
import type { Store } from './stores/store.ts';

/** What an archive holds, as far as names and a few headers tell. The lists are oldest first. */
export interface Catalog {
  /** The last readable slice of each timeline. None if the archive is empty. */
  readonly ends: readonly SliceHeader[];
  readonly bases: readonly ArchivedBase[];
}

export interface StoredCatalog extends Catalog {
  /** The highest number that a slice has; 0 if there is none. */
  readonly newest: number;
  /** The slices that would be among `ends`, but are missing or damaged. */
  readonly unreadable: readonly { readonly number: number; readonly error: SyncerError }[];
  /** True if the newest slice or a needed base survives only as a noncurrent version. */
  readonly isTampered: boolean;
}

export const TAMPERED =
  'objects of the archive have been deleted or overwritten, so their originals are used. An intruder may also have added false ones: to exclude those, add --archive-as-of with a time before the intrusion';

/** Throws ARCHIVE_DAMAGED for a slice that must not count as the end of a timeline. */
export type HeaderReader = (number: number) => Promise<SliceHeader>;

/** Takes one listing of the bases, a search for the newest slice, and one header for each timeline. */
export async function readCatalog(
  store: Store,
  signal: AbortSignal,
  read: HeaderReader = number => readHeader(store, number, signal),
): Promise<StoredCatalog> {
  const bases = await listBases(store, signal);
  const known = Math.max(0, (bases.at(-1)?.announcer ?? 0) - 1);
  const newest =
    (await findNewestSlice(store, known, signal)) ?? (await findNewestSlice(store, 0, signal));
  const ends: SliceHeader[] = [];
  const unreadable: StoredCatalog['unreadable'][number][] = [];
  for (let number = newest?.number ?? 0; number >= (ends.at(-1)?.oldest ?? 1);) {
    const end = await orDamage(readEnd(read, number, bases));
    if (end instanceof SyncerError) {
      unreadable.unshift({ number, error: end });
      number = await findSliceBefore(store, number, signal);
    } else {
      ends.unshift(end);
      number = end.began - 1;
    }
  }
  const hidden = { ends, bases: bases.filter(({ isHidden }) => isHidden) };
  const isTampered = newest?.isHidden === true || ends.some(end => basesOf(hidden, end).length > 0);
  return { ends, bases, newest: newest?.number ?? 0, unreadable, isTampered };
}

/** A foreign slice would hide the real timelines. So one that no base vouches for must fit the chain. */
async function readEnd(
  read: HeaderReader,
  number: number,
  bases: readonly ArchivedBase[],
): Promise<SliceHeader> {
  const end = await read(number);
  if (end.previous === undefined || basesOf({ ends: [], bases }, end).length > 0) return end;
  const before = await orDamage(read(end.first - 1));
  if (before instanceof SyncerError || before.id === end.previous) return end;
  throw damagedObject(sliceName(number), 'belongs to another archive');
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

/** Returns when the later timelines begin. Any later time in this one is from a clock that was ahead. */
export function timeLimitOf(catalog: Catalog, end: SliceHeader): number {
  const later = catalog.ends.filter(({ number }) => number > end.number);
  const starts = later.flatMap(each => basesOf(catalog, each)[0]?.timeMs ?? []);
  return Math.min(...starts);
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
      const limitMs = timeLimitOf(catalog, end);
      const timeOf = (timeMs: number): string => new Date(Math.min(timeMs, limitMs)).toISOString();
      periods.push({
        timeline: end.timeline,
        cluster_id: end.cluster.toString(16),
        source: end.source,
        from_revision: base.revision,
        from: timeOf(base.timeMs),
        to: timeOf(Math.max(hole?.intact_ms ?? reachOf(end), base.timeMs)),
        ...(continues && { continues }),
      });
      [passed, isWhole] = [hole?.last ?? end.number, hole === undefined];
    }
  return periods;
}
