import type { ByteString } from '../base/model/bytes.ts';
import type { SnapshotFile } from '../storage/snapshot/snapshot-file.ts';
import { ForkSearch, isSameWrite } from '../old-source/conflicts/fork.ts';
import { allVersions, type Primary } from '../old-source/conflicts/primary.ts';
import type { SavedKey } from '../old-source/conflicts/saved-keys.ts';
import { contentOf, isSame, type Version } from '../old-source/conflicts/verdict.ts';

/* A replica has its primary's revisions, so its snapshot shows which writes the two have in common. */

export interface Comparison {
  /** The keys that differ. */
  readonly keys: Map<ByteString, SavedKey>;
  readonly search: ForkSearch;
}

/** @param rehearsalRevision the snapshot's later writes are a test's, and are left out */
export async function compareSnapshot(
  snapshot: SnapshotFile,
  primary: Primary,
  rehearsalRevision?: number,
): Promise<Comparison> {
  const { scope, signal } = primary;
  const lastRevision = rehearsalRevision ?? snapshot.meta.revision;
  const search = new ForkSearch(lastRevision);
  const versions = new Map<ByteString, Version>();
  for await (const [key, live] of allVersions(primary))
    if (scope.includes(key)) versions.set(key, live);
  const keys = new Map<ByteString, SavedKey>();
  const add = (key: ByteString, saved: SavedKey['saved'], order: number, revision = 0): void => {
    const live = versions.get(key);
    if (isSame(saved, live)) return;
    const evidence = { atFork: 'unknown', live, laterRevision: 0, doubt: undefined } as const;
    keys.set(key, { saved, revision, isExpired: false, hasClientWrite: true, order, ...evidence });
  };
  const seen = new Set<ByteString>();
  const unshared = new Set(versions.values());
  for await (const rows of snapshot.rows('descending', 'reading the saved snapshot')) {
    signal.throwIfAborted();
    for (const { key, revision, record } of rows) {
      if (!scope.includes(key) || revision > lastRevision) continue;
      const live = versions.get(key);
      const isShared =
        live && record && isSameWrite(live, record) && isSame(contentOf(record), live);
      if (isShared) {
        search.addShared(revision);
        unshared.delete(live);
      }
      if (seen.has(key)) continue;
      seen.add(key);
      add(key, record && contentOf(record), record?.createRevision ?? 0, revision);
      if (live === undefined || isShared) continue;
      if (record === undefined) search.addUnshared(Math.max(revision, live.modRevision));
      else search.addDifferent(record, live);
    }
  }
  // The snapshot has every write after its last compaction.
  for (const { modRevision } of unshared)
    if (modRevision > snapshot.meta.compactRevision) search.addUnshared(modRevision);
  // A rehearsal's test may have deleted such a key, and compacted.
  if (rehearsalRevision === undefined)
    for (const key of versions.keys()) if (!seen.has(key)) add(key, undefined, 0);
  return { keys, search };
}
