import { checkRow } from '../storage/snapshot/rows.ts';
import { BucketName, mainRevision } from '../storage/snapshot/schema.ts';
import { SnapshotFile } from '../storage/snapshot/snapshot-file.ts';
import { type Primary, tryDownload } from '../old-source/conflicts/primary.ts';

/**
 * `etcdutl snapshot restore --bump-revision` adds a row without a key, which no compaction removes.
 * Every earlier write is from the backup. Returns the last such revision up to `limit`, or 0 if there
 * is none, or the login may not take a snapshot.
 */
export async function findBump(primary: Primary, limit: number): Promise<number> {
  const path = await tryDownload(primary);
  if (path === undefined) return 0;
  await using snapshot = await SnapshotFile.open(path);
  for await (const leaf of snapshot.leaves(BucketName.Key, 'descending')) {
    primary.signal.throwIfAborted();
    for (let i = leaf.count - 1; i >= 0; i -= 1) {
      if (checkRow(path, leaf, i) !== undefined) continue;
      const revision = mainRevision(leaf.key(i));
      if (revision <= limit) return revision;
    }
  }
  return 0;
}
