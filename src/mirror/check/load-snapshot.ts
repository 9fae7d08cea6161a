import { join } from 'node:path';
import type { ByteString } from '../../base/model/bytes.ts';
import { startTask } from '../../base/tasks.ts';
import { orAborted } from '../../base/util/or-aborted.ts';
import { temporaryFolder } from '../../base/util/temporary-folder.ts';
import type { CompareOptions } from '../../check/check.ts';
import type { CheckReport } from '../../check/report.ts';
import type { SnapshotOptions } from '../../modes/commands.ts';
import { loadSorted } from '../../storage/snapshot/load-state.ts';
import { SnapshotFile } from '../../storage/snapshot/snapshot-file.ts';
import { storeReader } from '../../storage/state/state-tables.ts';
import { Store } from '../../storage/state/store.ts';
import { compareWithSnapshot } from './snapshot-check.ts';

/*
 * Prepares the source side for `check --snapshot`, which compares the destination with a snapshot
 * file instead of the running source.
 */

/**
 * The destination is compared as of a source revision that may be slightly older than the snapshot.
 * A key deleted in between is missing from the snapshot without being a difference, so recent
 * deletions are tracked. This many revisions suffice, because the compared revision is at most one
 * replication batch older than the snapshot.
 */
const DELETION_WINDOW_REVISIONS = 100_000;

/**
 * Loads a snapshot into a temporary store for the duration of `use`. The file orders its rows by
 * revision, but the comparison needs them ordered by key.
 */
export async function withSnapshot<T>(
  path: string,
  { identify, dataDir, signal }: SnapshotOptions,
  use: (compare: (options: CompareOptions) => Promise<CheckReport>) => Promise<T>,
): Promise<T> {
  await using file = await SnapshotFile.open(path);
  const { rows } = await file.verify();
  const clusterId = await orAborted(identify(file.meta), signal);
  const { index, term } = file.meta;
  await using folder = await temporaryFolder('etcd-syncer-check-', dataDir);
  await using store = await Store.open(join(folder.path, 'state'), clusterId);
  const position = { index, term };
  {
    using task = startTask('loading the snapshot', 'rows', rows);
    await loadSorted(file, store, {
      position,
      membership: undefined,
      onProgress: task.report,
      signal,
    });
  }
  const deletionsAfter = file.meta.revision - DELETION_WINDOW_REVISIONS;
  const deleted = await readDeletions(file, deletionsAfter);
  const deletedAt = (key: ByteString): number | undefined => deleted.get(key);
  const contents = { state: storeReader(store), deletedAt, deletionsAfter };
  return await use(options => compareWithSnapshot({ ...options, clusterId, contents }));
}

/** Maps each key whose newest row is a tombstone later than `after` to the revision of that deletion. */
async function readDeletions(
  file: SnapshotFile,
  after: number,
): Promise<ReadonlyMap<ByteString, number>> {
  const deleted = new Map<ByteString, number>();
  for await (const batch of file.rows('ascending', 'finding recent deletions')) {
    for (const { key, revision, record } of batch) {
      if (revision <= after) continue;
      if (record === undefined) deleted.set(key, revision);
      else deleted.delete(key);
    }
  }
  return deleted;
}
