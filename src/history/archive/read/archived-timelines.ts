import pMap from 'p-map';
import { SyncerError } from '../../../base/errors/errors.ts';
import { withTask } from '../../../base/tasks.ts';
import { required } from '../../../base/util/required.ts';
import type { Timeline } from '../../replay/timeline.ts';
import type { Workspace } from '../../replay/workspace.ts';
import { intactBasesOf, readCatalog, type StoredCatalog, timeLimitOf } from '../catalog.ts';
import { damagedObject, orDamage } from '../format/errors.ts';
import type { SliceHeader } from '../format/header.ts';
import type { Identity } from '../format/keys.ts';
import { type ArchivedBase, baseName, sliceName } from '../format/names.ts';
import { identitiesFor } from '../format/slice.ts';
import { readHeader } from '../objects.ts';
import type { Store } from '../stores/store.ts';
import { type AnnouncedBase, archivedTimeline, type Outline } from './archived-timeline.ts';
import { Downloads } from './downloads.ts';

const CONCURRENT_HEADERS = 16;

export interface ReadOptions {
  readonly identities: readonly Identity[];
  readonly workspace: Workspace;
  /** Is told once of each fault that does not end the command. */
  readonly onDamage?: (reason: string) => void;
}

export interface Archive {
  /** Those with a base, oldest first. Never empty. */
  readonly timelines: readonly Timeline[];
  readonly catalog: StoredCatalog;
}

/** Reads only names and headers. Throws HISTORY_NO_BASE or ARCHIVE_DAMAGED if nothing can be restored. */
export async function readArchive(store: Store, options: ReadOptions): Promise<Archive> {
  const { identities, workspace } = options;
  const told = new Set<string>();
  const onDamage = (reason: string): void => {
    if (!told.has(reason)) options.onDamage?.(reason);
    told.add(reason);
  };
  const { catalog, announcements } = await readVerifiedCatalog(store, workspace.signal, onDamage);
  const outlines = outlinesOf(catalog, announcements);
  if (outlines.length === 0) throw nothingToRestore(store, catalog, [...told]);
  const reading = {
    downloads: await Downloads.create(store, workspace),
    workspace,
    faults: catalog.ends.at(-1)?.damaged ?? [],
    admit: (end: SliceHeader) => requireKey(catalog, end, identities),
    identities,
    onDamage,
  };
  return { timelines: outlines.map(each => archivedTimeline(each, reading)), catalog };
}

type Announcements = ReadonlyMap<ArchivedBase, AnnouncedBase['announced']>;

/**
 * Like `readCatalog`, but leaves out each base that its announcer does not name. Otherwise an object's
 * name alone would decide which state a time stands for.
 */
export async function readVerifiedCatalog(
  store: Store,
  signal: AbortSignal,
  onDamage: (reason: string) => void,
): Promise<{ catalog: StoredCatalog; announcements: Announcements }> {
  const listed = await withTask('listing the archive', () => readCatalog(store, signal));
  for (const { error } of listed.unreadable) onDamage(error.message);
  const announcements = new Map<ArchivedBase, AnnouncedBase['announced']>();
  const verify = async (base: ArchivedBase): Promise<void> => {
    const name = baseName(base);
    const header = await orDamage(readHeader(store, base.announcer, signal));
    if (header instanceof SyncerError) onDamage(`${header.message}, so ${name} is not used`);
    else if (header.base?.name === name) announcements.set(base, header.base);
    else onDamage(`${name} does not belong to the archive, so it is not used`);
  };
  const candidates = listed.ends.flatMap(end => intactBasesOf(listed, end));
  await pMap(candidates, verify, { concurrency: CONCURRENT_HEADERS });
  const bases = listed.bases.filter(base => announcements.has(base));
  // A base is stored after its announcer, so it shows that the newest slices have been deleted.
  const number = listed.bases.at(-1)?.announcer ?? 0;
  if (number <= listed.newest) return { catalog: { ...listed, bases }, announcements };
  const error = damagedObject(sliceName(number), 'is missing');
  onDamage(error.message);
  const unreadable = [...listed.unreadable, { number, error }];
  return { catalog: { ...listed, bases, unreadable }, announcements };
}

function outlinesOf(catalog: StoredCatalog, announcements: Announcements): Outline[] {
  const usable = catalog.ends.flatMap(end => {
    const limitMs = timeLimitOf(catalog, end);
    const bases = intactBasesOf(catalog, end)
      .map(base => ({
        ...base,
        timeMs: Math.min(base.timeMs, limitMs),
        announced: required(announcements.get(base), 'an announcement'),
      }))
      .sort((a, b) => a.index - b.index);
    const endMs = Math.min(limitMs, Math.max(end.time_ms, bases.at(-1)?.timeMs ?? 0));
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
  const text = newest ? lacksBase(newest) : `${url} holds no archive: check --archive`;
  return new SyncerError('HISTORY_NO_BASE', text);
}

/** Anyone who can write to the store can add a timeline that is not encrypted. */
function requireKey(
  { ends }: StoredCatalog,
  end: SliceHeader,
  identities: readonly Identity[],
): void {
  if (identitiesFor(end, identities).length > 0 || identities.length === 0) return;
  if (!ends.some(({ number, keys }) => number < end.number && keys.length > 0)) return;
  const text = `timeline ${end.timeline} is not encrypted, unlike earlier ones, so it may be forged. If the service has had --archive-unencrypted, leave out --archive-identity. Otherwise choose an earlier one with --timeline`;
  throw new SyncerError('ARCHIVE_KEY', text);
}
