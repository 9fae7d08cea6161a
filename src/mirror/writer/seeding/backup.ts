import { dirname, join as joinPath } from 'node:path';
import type { ByteString } from '../../../base/model/bytes.ts';
import type { StateReader } from '../../../base/model/changes.ts';
import type { KeyFilter } from '../../../base/model/key-filter.ts';
import { startTask } from '../../../base/tasks.ts';
import type { Seeding } from '../../../checkpoint/types.ts';
import type { KeyPage } from '../../../etcd/paging/page-cursor.ts';
import { readSavedChanges } from '../../../old-source/save.ts';
import { SNAPSHOT_FILE } from '../../../storage/saves/summary.ts';
import { crcOfFile } from '../../../storage/snapshot/file-crc.ts';
import { SnapshotFile } from '../../../storage/snapshot/snapshot-file.ts';
import { SortedRows } from '../../../storage/snapshot/sorted-rows.ts';
import { difference } from '../planner/difference.ts';
import { statePages } from '../state-pages.ts';
import { MAX_LISTED_BYTES } from './changed-keys.ts';

/*
 * A failback saves a snapshot of the old primary before it overwrites that cluster. Seeding reads the
 * old values from this backup, so that they do not cross the link between the sites a second time.
 * That assumes nothing about the past of either cluster.
 */

/** Returns the backup that the checkpoint names, unless it is absent or damaged. Throws if a read fails. */
export async function findBackup(
  folders: readonly string[],
  { savedRevision, savedCrc }: Pick<Seeding, 'savedRevision' | 'savedCrc'>,
): Promise<string | undefined> {
  for (const folder of folders) {
    if ((await readSavedChanges(folder))?.revision !== savedRevision) continue;
    const path = joinPath(folder, SNAPSHOT_FILE);
    if ((await crcOfFile(path)) === savedCrc) return path;
  }
  return undefined;
}

interface BackupPagesOptions {
  readonly filter: KeyFilter;
  /** Reading starts after this key. */
  readonly after: ByteString;
  /** Called whenever the reading has advanced, even without a page. */
  readonly onProgress: (rows: number) => void;
  readonly signal: AbortSignal;
}

/**
 * Returns the replicated keys in which the backup and the state differ. Throws if they are too many
 * to hold in memory.
 *
 * @param afterChunk called between two reads of the state
 */
export async function keysThatDiffer(
  path: string,
  state: StateReader,
  options: BackupPagesOptions,
  afterChunk: () => Promise<void>,
): Promise<Set<ByteString>> {
  const { filter, after, signal } = options;
  const saved = backupPages(path, options);
  await using _ = { [Symbol.asyncDispose]: async () => void (await saved.return(undefined)) };
  const keys = new Set<ByteString>();
  let bytes = 0;
  for await (const { ops } of difference(saved, statePages(state, filter, after), () => true)) {
    for (const [key] of ops) {
      keys.add(key);
      bytes += key.length;
    }
    if (bytes > MAX_LISTED_BYTES) throw new Error('too many keys differ');
    await afterChunk();
    signal.throwIfAborted();
  }
  return keys;
}

/** Yields the backup's keys in the replicated ranges, in ascending order. */
async function* backupPages(
  path: string,
  { filter, after, onProgress, signal }: BackupPagesOptions,
): AsyncGenerator<KeyPage> {
  using task = startTask('reading the backup of the old primary', 'rows');
  const report = (done: number): void => {
    task.report(done);
    onProgress(done);
  };
  await using file = await SnapshotFile.open(path, 'known');
  await using rows = await SortedRows.of(file, { dir: dirname(path), onProgress: report, signal });
  for await (const batch of rows.batches()) {
    report(rows.done);
    yield batch
      .filter(({ key }) => key > after && filter.isTarget(key))
      .map(({ key, record }) => [key, record]);
  }
}
