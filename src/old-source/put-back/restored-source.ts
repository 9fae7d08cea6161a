import type { ByteString } from '../../base/model/bytes.ts';
import { SnapshotFile } from '../../storage/snapshot/snapshot-file.ts';
import { findSnapshot, type Save } from './folder.ts';
import { allVersions, type Primary } from './primary.ts';
import type { Scope } from './replaced-data.ts';
import type { SavedKeys } from './saved-keys.ts';
import { contentOf, isSame, type Version } from './verdict.ts';

/**
 * Sets `atFork` for a replica's failback that has no common revision, as after a restore of the old
 * primary. A key that only the save has was either created after the fork, or came from the backup
 * and has been deleted at the primary. Both clusters have the same revisions up to the fork, so the
 * fork precedes the first write that only the primary has. A key that was created at or after that
 * revision did not exist at the fork.
 *
 * @param lastReplicated another upper limit for the fork, unless it is 0
 */
export async function addKeysAtForkAfterRestore(
  { keys }: SavedKeys,
  save: Save,
  { primary, scope }: { readonly primary: Primary; readonly scope: Scope },
  lastReplicated = 0,
): Promise<void> {
  const path = findSnapshot(save);
  if (path === undefined || keys.size === 0) return;
  await using snapshot = await SnapshotFile.open(path);
  const unshared = new Map<ByteString, Version>();
  for await (const [key, live] of allVersions(primary, scope.prefixes))
    if (scope.includes(key)) unshared.set(key, live);
  const lastRevisions = new Map<ByteString, number>();
  const firstCreations = new Map<ByteString, number>();
  let hasSharedWrite = false;
  for await (const rows of snapshot.rows('ascending', 'reading the saved snapshot')) {
    primary.signal.throwIfAborted();
    for (const { key, revision, record } of rows) {
      const [each, live] = [keys.get(key), unshared.get(key)];
      if (each && !firstCreations.has(key)) firstCreations.set(key, record?.createRevision ?? 0);
      if (live === undefined) continue;
      lastRevisions.set(key, revision);
      if (!(record && live.modRevision === revision && isSame(contentOf(record), live))) continue;
      hasSharedWrite = true;
      unshared.delete(key);
      if (each) each.atFork = live;
    }
  }
  // A cluster that was filled from a dump has created even its oldest keys again.
  if (!hasSharedWrite) return;
  let firstUnshared = lastReplicated > 0 ? lastReplicated + 1 : Number.POSITIVE_INFINITY;
  for (const [key, { modRevision }] of unshared) {
    const isOverwritten = (lastRevisions.get(key) ?? modRevision) >= modRevision;
    const mayBeCompacted = isOverwritten && modRevision <= snapshot.meta.compactRevision;
    if (!mayBeCompacted) firstUnshared = Math.min(firstUnshared, modRevision);
  }
  for (const [key, each] of keys)
    if ((firstCreations.get(key) ?? 0) >= firstUnshared) each.atFork = 'absent';
}
