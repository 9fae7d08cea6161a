import { join } from 'node:path';
import type { ByteString } from '../../base/model/bytes.ts';
import { SNAPSHOT_FILE } from '../../storage/saves/summary.ts';
import { SnapshotFile } from '../../storage/snapshot/snapshot-file.ts';
import type { Save } from './folder.ts';
import { allVersions, type Primary } from './primary.ts';
import { readListedKeys, type SavedKey, type SavedKeys } from './saved-keys.ts';
import { contentOf, isSame, type Version } from './verdict.ts';

/*
 * Reads what the service saved of a standby before it replaced it. A primary that was restored reuses
 * revisions, so the save's `primary_revision` is only a limit for the fork. The fork is put at the
 * last write below that limit which both clusters have.
 */

/** The keys that the pair replicates, by their names at the primary. */
export interface Scope {
  readonly prefixes: readonly ByteString[];
  readonly includes: (key: ByteString) => boolean;
}

/** @param limit the save's `primary_revision`, if it is valid at this cluster */
export async function readReplacedKeys(
  save: Save,
  primary: Primary,
  scope: Scope,
  limit: number | undefined,
): Promise<SavedKeys> {
  const { lines, ...listed } = await readListedKeys(save, primary);
  if (limit === undefined || lines === 0) return { ...listed, forkRevision: undefined };
  const end = lines > save.changes ? highestOf(listed.keys.keys()) : undefined;
  let forkRevision = 0;
  for await (const [key, { modRevision, lease }] of allVersions(primary, scope.prefixes)) {
    // An interrupted comparison says nothing about the keys that it did not reach.
    if (end !== undefined && key > end) break;
    // A client that reconnects registers again, with the same value.
    const isShared = lease === 0n && scope.includes(key) && !listed.keys.has(key);
    if (isShared && modRevision <= limit) forkRevision = Math.max(forkRevision, modRevision);
  }
  return { ...listed, forkRevision };
}

/** Like `readReplacedKeys`, for a replica's snapshot. It has the primary's revisions. */
export async function readReplacedSnapshot(
  save: Save,
  primary: Primary,
  scope: Scope,
  limit: number | undefined,
): Promise<SavedKeys> {
  await using snapshot = await SnapshotFile.open(join(save.folder, SNAPSHOT_FILE));
  const versions = new Map<ByteString, Version>();
  for await (const [key, live] of allVersions(primary, scope.prefixes))
    if (scope.includes(key)) versions.set(key, live);
  const keys = new Map<ByteString, SavedKey>();
  const add = (key: ByteString, saved: SavedKey['saved'], order: number, revision = 0): void => {
    const live = versions.get(key);
    if (isSame(saved, live)) return;
    const isLeased = (saved?.lease ?? 0n) !== 0n;
    const evidence = { atFork: 'unknown', live, laterRevision: 0 } as const;
    keys.set(key, { saved, revision, isLeased, hasClientWrite: true, order, ...evidence });
  };
  const lastRevision = save.rehearsal_revision ?? Number.POSITIVE_INFINITY;
  const seen = new Set<ByteString>();
  let shared = 0;
  for await (const rows of snapshot.rows('descending', 'reading the saved snapshot')) {
    primary.signal.throwIfAborted();
    for (const { key, revision, record } of rows) {
      if (!scope.includes(key) || revision > lastRevision) continue;
      const live = versions.get(key);
      const mayBeShared = revision > shared && revision <= (limit ?? 0) && record !== undefined;
      if (mayBeShared && live?.modRevision === revision && isSame(contentOf(record), live))
        shared = revision;
      if (!seen.has(key))
        add(key, record && contentOf(record), record?.createRevision ?? 0, revision);
      seen.add(key);
    }
  }
  // A rehearsal's test may have deleted such a key, and compacted.
  if (save.rehearsal_revision === undefined)
    for (const key of versions.keys()) if (!seen.has(key)) add(key, undefined, 0);
  for (const each of keys.values())
    if (each.saved !== undefined && each.order <= shared) each.atFork = 'present';
  return { keys, outOfScope: 0, forkRevision: limit === undefined ? undefined : shared };
}

function highestOf(keys: Iterable<ByteString>): string {
  let highest = '';
  for (const key of keys) if (key > highest) highest = key;
  return highest;
}
