import { type Primary, readLaterChanges, readVersions } from './primary.ts';
import type { SavedKeys } from './saved-keys.ts';
import { contentOf, isSame, mayHaveChanged, verdictOf } from './verdict.ts';

/**
 * Adds what the primary's history shows: each key at the fork, and its changes since. Only that tells
 * a key that clients have created and deleted from one that they never had. Returns why some changes
 * are unknown, if they are.
 *
 * @param openRevision for a primary that has no fork revision: its last before clients could write
 */
export async function addLaterWrites(
  { keys, forkRevision, rewrites }: SavedKeys,
  primary: Primary,
  openRevision?: number,
): Promise<string | undefined> {
  const newer = new Map([...keys].filter(([, each]) => mayHaveChanged(each, forkRevision)));
  for (const each of forkRevision === undefined ? [] : newer.values())
    if (each.live !== undefined && rewrites?.has(each.live.modRevision)) each.atFork = each.live;
  if (forkRevision !== undefined && forkRevision > 0)
    await readVersions(primary, [...newer.keys()], forkRevision, (key, version) => {
      const each = newer.get(key);
      if (each !== undefined) each.atFork = version ?? 'absent';
    });
  // The history can only show that a key was written.
  for (const [key, each] of newer)
    if (verdictOf(each, forkRevision) === 'written') newer.delete(key);
  const [anyKey] = newer.keys();
  if (anyKey === undefined) return undefined;
  const after = forkRevision ?? openRevision;
  if (after === undefined) return "the save does not say where the primary's own writes begin";
  return await readLaterChanges(primary, anyKey, after, ({ key, revision, value, lease = 0n }) => {
    const each = newer.get(key);
    if (each === undefined) return;
    if (value === undefined || !isSame(each.atFork, contentOf({ value, lease })))
      each.laterRevision = revision;
  });
}
