import { SyncerError } from '../../base/errors/errors.ts';
import { snapshotDamaged } from '../../etcd/bbolt/errors.ts';
import type { Commit } from '../../etcd/bbolt/meta.ts';
import { SnapshotFile, type SnapshotMeta } from '../../storage/snapshot/snapshot-file.ts';
import { oldestRevision } from './past-revisions.ts';
import type { RawLog, Wal } from './raw-logs.ts';
import { lastPut, mayPut } from './raw-timeline.ts';

/*
 * A power cut can keep a commit's meta page and lose another of its pages. The previous commit is
 * then as good as a backup, because the WAL has the entries since.
 */

export interface IntactCommit {
  readonly commit: Commit;
  readonly meta: SnapshotMeta;
  /** Why the last commit is not used. */
  readonly damage?: string;
}

/** Returns a database's newest commit that can be trusted. Throws like `SnapshotFile.open`. */
export async function findIntactCommit(path: string, wal: Wal): Promise<IntactCommit> {
  const last = await orDamage(readLast(path));
  if (last instanceof SyncerError) {
    const previous = await orDamage(readPrevious(path, wal));
    if (!(previous instanceof SyncerError))
      return { commit: 'previous', meta: previous, damage: last.message };
    if (previous.message === last.message) throw last;
    const text = `${last.message}\nThe previous commit cannot be used either: ${previous.message}`;
    throw new SyncerError(last.code, text, last.details);
  }
  // A lost write can also leave an older page in place, which is valid but lacks the newest rows.
  const previous = await orDamage(readPrevious(path, wal, last.revision));
  if (previous instanceof SyncerError) return { commit: 'last', meta: last };
  const damage = `${path}: the last commit ends at revision ${last.revision}, before the previous one`;
  return { commit: 'previous', meta: previous, damage };
}

async function readLast(path: string): Promise<SnapshotMeta> {
  // A file with a hash was saved whole, and the hash is checked when it becomes a base.
  await using file = await SnapshotFile.open(path, 'known');
  if (!file.meta.hasHash) await file.verify();
  return file.meta;
}

/** @param revision the commit is of no use unless it has a higher one */
async function readPrevious(path: string, wal: Wal, revision = 0): Promise<SnapshotMeta> {
  await using file = await SnapshotFile.open(path, 'known', 'previous');
  const { meta } = file;
  if (meta.revision <= revision) throw snapshotDamaged(path, undefined, 'it has no later write');
  await file.verify();
  const problem = await findProblem(file, wal.logFor(meta.index));
  if (problem !== undefined) throw snapshotDamaged(path, undefined, problem);
  return meta;
}

/**
 * An unfinished commit may have reused the previous one's pages. bbolt's pages have no checksums,
 * so only their rows show that.
 */
async function findProblem(file: SnapshotFile, log: RawLog): Promise<string | undefined> {
  const { index } = file.meta;
  if (index < log.baseIndex || index > log.lastIndex)
    return `the WAL does not continue from its entry ${index}`;
  const isMixed = (await skipsRevision(file)) || (await hasLaterPut(file, log));
  return isMixed ? 'a later commit has overwritten some of its pages' : undefined;
}

/** etcd keeps at least one row for every revision since its last compaction. */
async function skipsRevision(file: SnapshotFile): Promise<boolean> {
  let reached = oldestRevision(file);
  for await (const rows of file.rows()) {
    for (const { revision } of rows) {
      if (revision > reached + 1) return true;
      reached = Math.max(reached, revision);
    }
  }
  return false;
}

/** True if the file's newest value comes from an entry that the file claims not to have applied. */
async function hasLaterPut(file: SnapshotFile, log: RawLog): Promise<boolean> {
  const put = await lastPut(file);
  if (put === undefined) return false;
  for await (const entries of log.entries(log.baseIndex)) {
    const first = entries.find(entry => mayPut(entry, put));
    if (first !== undefined) return first.index > file.meta.index;
    // Damage after the last entry does not matter here.
    if (entries.at(-1)?.index === log.lastIndex) break;
  }
  return false;
}

async function orDamage<T>(reading: Promise<T>): Promise<T | SyncerError> {
  try {
    return await reading;
  } catch (error) {
    if (error instanceof SyncerError && error.code === 'SNAPSHOT_DAMAGED') return error;
    throw error;
  }
}
