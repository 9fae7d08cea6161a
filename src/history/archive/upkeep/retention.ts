import type { Catalog } from '../catalog.ts';
import { baseName } from '../format/names.ts';
import { listBases, listSlices } from '../objects.ts';
import type { Store, StoredObject } from '../stores/store.ts';
import { intactBases } from './damage.ts';

/*
 * Retention first records in a header which slice is the oldest, so that nothing claims or reads what is
 * about to go. Then it deletes the bases before that, and then the slices, each from the oldest on. So
 * wherever it stops, every base that is left has its slices.
 */

/** A base expires only if it is older than both cutoffs, so one wrong clock deletes nothing. */
export interface Cutoffs {
  /** By the service's running time, for the moment that a base has. */
  readonly ownMs: number;
  /** By the store's clock, for the time at which it was stored. */
  readonly storeMs: number;
}

export interface Boundary extends Pick<Cutoffs, 'storeMs'> {
  /** The first slice to keep. */
  readonly oldest: number;
}

/**
 * Returns the first slice that the newest expired base or a later one needs, since that base restores the
 * oldest moment within the retention. Returns undefined if no base has expired.
 *
 * @param proven a catalog whose objects have just been checked
 */
export async function findOldestNeeded(
  store: Store,
  proven: Catalog,
  { ownMs, storeMs }: Cutoffs,
  signal: AbortSignal,
): Promise<number | undefined> {
  const bases = intactBases(proven);
  const expired = bases.filter(({ timeMs }) => timeMs < ownMs);
  if (expired.length === 0) return undefined;
  const listed = await listBases(store, signal);
  const old = listed.filter(({ storedMs, isDeleted }) => storedMs < storeMs && !isDeleted);
  const names = new Set(old.map(({ name }) => name));
  const newest = expired.findLast(base => names.has(baseName(base)));
  // A `firstSlice` may be earlier than necessary, and so earlier than that of the base before it.
  return newest && Math.min(...bases.slice(bases.indexOf(newest)).map(each => each.firstSlice));
}

/**
 * Stops at the first refusal, so a store that allows no deletes is asked only once. It also stops at an
 * object that has not expired by the store's clock, because `oldest` may come from a forged header.
 */
export async function deleteBefore(
  store: Store,
  { oldest, storeMs }: Boundary,
  signal: AbortSignal,
): Promise<{ readonly deleted: number; readonly isRefused: boolean }> {
  let deleted = 0;
  for await (const { name, storedMs, isDeleted } of objectsBefore(store, oldest, signal)) {
    // A versioned bucket keeps listing it, until its lifecycle rule removes the version.
    if (isDeleted) continue;
    if (storedMs >= storeMs) break;
    if ((await store.delete(name, signal)) === 'refused') return { deleted, isRefused: true };
    deleted += 1;
  }
  return { deleted, isRefused: false };
}

async function* objectsBefore(
  store: Store,
  oldest: number,
  signal: AbortSignal,
): AsyncGenerator<StoredObject> {
  yield* (await listBases(store, signal)).filter(({ firstSlice }) => firstSlice < oldest);
  for await (const slice of listSlices(store, 0, signal)) {
    if (slice.number >= oldest) return;
    yield slice;
  }
}
