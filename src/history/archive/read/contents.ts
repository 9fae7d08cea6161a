import pMap from 'p-map';
import { SyncerError } from '../../../base/errors/errors.ts';
import { startTask } from '../../../base/tasks.ts';
import type { Timeline } from '../../replay/timeline.ts';
import {
  type HeaderReader,
  intactBasesOf,
  readCatalog,
  type StoredCatalog,
  timeLimitOf,
} from '../catalog.ts';
import { damagedObject, orDamage } from '../format/errors.ts';
import { reachOf, type SliceHeader } from '../format/header.ts';
import { type ArchivedBase, baseName, sliceName } from '../format/names.ts';
import { type Announcement, readHeader } from '../objects.ts';
import type { Store } from '../stores/store.ts';
import { hasDamagedSlice } from '../upkeep/damage.ts';

/* Finds out what can be restored, from names and headers. None of this needs the key. */

const CONCURRENT_HEADERS = 16;

export interface AnnouncedBase extends ArchivedBase {
  readonly announced: Announcement;
}

/** A timeline that has a base, and how it meets its neighbors. */
export interface Outline extends Pick<Timeline, 'endsInGap' | 'gapError'> {
  readonly end: SliceHeader;
  /** Oldest first, and never empty. */
  readonly bases: readonly AnnouncedBase[];
  readonly endMs: number;
  readonly isContinued: boolean;
  /** See `timeLimitOf`. */
  readonly limitMs: number;
  /** The end of the previous timeline, and the start of the next. */
  readonly previousMs: number | undefined;
  readonly nextMs: number | undefined;
}

export interface Contents {
  /** Has only the bases that their announcers name. */
  readonly catalog: StoredCatalog;
  /** Oldest first, and never empty. */
  readonly outlines: readonly Outline[];
  /** Why objects have been left out. */
  readonly faults: readonly string[];
}

/** Throws HISTORY_NO_BASE or ARCHIVE_DAMAGED if nothing can be restored. */
export async function readContents(
  store: Store,
  signal: AbortSignal,
  readEnd: HeaderReader,
): Promise<Contents> {
  using _ = startTask('listing the archive');
  const listed = await readCatalog(store, signal, readEnd);
  const results = await pMap(
    listed.ends.flatMap(end => intactBasesOf(listed, end)),
    base => readAnnouncement(store, base, signal),
    { concurrency: CONCURRENT_HEADERS },
  );
  const bases = results.filter(each => typeof each !== 'string');
  const unreadable = [...listed.unreadable];
  // A base is stored after its announcer, so it shows that the newest slices have been deleted.
  const number = listed.bases.at(-1)?.announcer ?? 0;
  if (number > listed.newest)
    unreadable.push({ number, error: damagedObject(sliceName(number), 'is missing') });
  // The periods already leave out the damage that the service has recorded.
  const recorded = listed.ends.at(-1)?.damaged ?? [];
  const faults = [
    ...unreadable.flatMap(each =>
      hasDamagedSlice(recorded, each.number) ? [] : each.error.message,
    ),
    ...results.filter(each => typeof each === 'string'),
  ];
  const catalog = { ...listed, bases, unreadable };
  const outlines = outlinesOf(catalog, bases);
  if (outlines.length === 0) throw nothingToRestore(store, catalog, faults);
  return { catalog, outlines, faults };
}

/** Returns why a base is not used, unless it is announced. A name alone must not date a state. */
async function readAnnouncement(
  store: Store,
  base: ArchivedBase,
  signal: AbortSignal,
): Promise<AnnouncedBase | string> {
  const name = baseName(base);
  const header = await orDamage(readHeader(store, base.announcer, signal));
  if (header instanceof SyncerError) return `${header.message}, so ${name} is not used`;
  if (header.base?.name === name) return { ...base, announced: header.base };
  return `${name} does not belong to the archive, so it is not used`;
}

function outlinesOf(catalog: StoredCatalog, all: readonly AnnouncedBase[]): Outline[] {
  const usable = catalog.ends.flatMap(end => {
    const limitMs = timeLimitOf(catalog, end);
    const bases = all
      .filter(({ announcer }) => end.began <= announcer && announcer <= end.number)
      .map(base => ({ ...base, timeMs: Math.min(base.timeMs, limitMs) }))
      .sort((a, b) => a.index - b.index);
    const endMs = Math.min(limitMs, Math.max(reachOf(end), bases.at(-1)?.timeMs ?? 0));
    return bases.length === 0 ? [] : { end, bases, limitMs, endMs };
  });
  return usable.map((own, i) => {
    const next = usable[i + 1];
    const start = next?.bases[0];
    const isContinued = next?.end.continues === true && start?.firstSlice === own.end.number + 1;
    const gapError = whyGap(catalog, own.end, next?.end);
    return {
      ...own,
      // The data stayed the same until the next timeline began.
      endMs: isContinued ? own.limitMs : own.endMs,
      endsInGap: !isContinued && (next ?? gapError) !== undefined,
      gapError,
      isContinued,
      previousMs: usable[i - 1]?.endMs,
      nextMs: start?.timeMs,
    };
  });
}

/** Says why the slices between two timelines that can be read, or after the last, are of no use. */
function whyGap(
  { ends, unreadable }: StoredCatalog,
  end: SliceHeader,
  next: SliceHeader | undefined,
): SyncerError | undefined {
  const isBetween = ({ number }: { readonly number: number }): boolean =>
    number > end.number && number < (next?.began ?? Number.POSITIVE_INFINITY);
  const [damaged, baseless] = [unreadable.find(isBetween), ends.find(isBetween)];
  if (damaged !== undefined || baseless === undefined) return damaged?.error;
  return new SyncerError('HISTORY_RANGE', lacksBase(baseless));
}

function lacksBase({ timeline }: SliceHeader): string {
  return `timeline ${timeline} of the archive has no base: its upload has not finished, or it is lost`;
}

function nothingToRestore(
  { url }: Store,
  { ends }: StoredCatalog,
  [damage]: readonly string[],
): SyncerError {
  if (damage !== undefined)
    return new SyncerError('ARCHIVE_DAMAGED', `nothing can be restored: ${damage}`);
  const newest = ends.at(-1);
  // A proof needs a base, so this is no first upload.
  if (newest?.proven_ms !== undefined)
    return new SyncerError(
      'ARCHIVE_DAMAGED',
      'nothing can be restored: the bases are lost or damaged',
    );
  const text = newest ? lacksBase(newest) : `${url} holds no archive: check --archive`;
  return new SyncerError('HISTORY_NO_BASE', text);
}
