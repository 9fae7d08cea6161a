import { join } from 'node:path';
import { type ByteString, fromByteString } from '../base/model/bytes.ts';
import { isCompacted } from '../etcd/client/is-compacted.ts';
import { findSnapshot, isWholeSnapshot, type Save } from '../old-source/conflicts/folder.ts';
import type { ForkBounds } from '../old-source/conflicts/fork.ts';
import { addLaterWrites } from '../old-source/conflicts/later-writes.ts';
import { type Primary, tryDownload } from '../old-source/conflicts/primary.ts';
import {
  addKeysAtFork,
  readListedKeys,
  type SavedKey,
  type SavedKeys,
} from '../old-source/conflicts/saved-keys.ts';
import type { PrimaryEvidence } from '../old-source/conflicts/verdict.ts';
import { DELETIONS_FILE, readDeletionLog } from '../old-source/deletions/deletion-log.ts';
import { readProvenRewrites } from '../old-source/watchers/rewrites.ts';
import { SNAPSHOT_FILE } from '../storage/saves/summary.ts';
import { checkRow } from '../storage/snapshot/rows.ts';
import { BucketName, mainRevision } from '../storage/snapshot/schema.ts';
import { SnapshotFile } from '../storage/snapshot/snapshot-file.ts';
import { compareSnapshot } from './saved-snapshot.ts';

/* Reads each kind of save together with its evidence. */

const MAY_BE_BACKUP = "the saved state may be a backup's";
const NOT_REPLICATED = 'the standby may not have received the saved state from the primary';
const CHANGED_SINCE_SAVE = 'the primary had another revision of it when the save was made';

export interface Inputs {
  readonly save: Save;
  readonly primary: Primary;
  /** True if the save's revisions of its primary are those of this cluster. */
  readonly isComparable: boolean;
  /** True if the saved cluster and the primary had the same revisions until they parted. */
  readonly sharedRevisions: boolean;
}

export interface ForkedKeys extends SavedKeys {
  readonly fork: ForkBounds;
  /** The primary has no client's write between the earliest fork and this revision. */
  readonly quietUntil: number;
}

/** Without evidence, the fork may be anywhere below the save's limit. */
export async function readSavedKeys(inputs: Inputs): Promise<ForkedKeys> {
  const { save, primary, isComparable } = inputs;
  const { evidence, primary_revision: limit } = isComparable ? save : ({} as Partial<Save>);
  const stored = {
    earliest: evidence?.earliest_fork ?? 0,
    latest: evidence?.latest_fork ?? limit ?? Number.POSITIVE_INFINITY,
  };
  if (save.kind === 'failback')
    return { ...(await readLostWrites(inputs, stored)), quietUntil: stored.earliest };
  const found = isWholeSnapshot(save)
    ? await readWholeSnapshot(save, primary, stored.latest)
    : { ...(await readReplacedKeys(save, primary)), fork: stored };
  const forked = { ...found, quietUntil: found.fork.earliest };
  const reached = evidence?.primary_reached;
  return reached === undefined ? forked : await withBump(forked, inputs, reached);
}

/** Adds what the primary's deletions say about the keys that it lacks. */
export async function readPrimaryEvidence(
  { keys, fork, quietUntil }: ForkedKeys,
  { folder }: Save,
  primary: Primary,
): Promise<PrimaryEvidence> {
  const missing = new Map([...keys].filter(([, { live, saved }]) => saved && !live));
  const log = await readDeletionLog(join(folder, DELETIONS_FILE));
  return {
    fork,
    rewrites: await readProvenRewrites(folder, fork.earliest),
    blindSpot: await addLaterWrites(missing, primary, quietUntil, log),
  };
}

/** Reads a failback's changes. Its snapshot shows each key as it was at the common revision. */
async function readLostWrites(
  inputs: Inputs,
  promotion: ForkBounds,
): Promise<Omit<ForkedKeys, 'quietUntil'>> {
  const { save, primary } = inputs;
  const listed = await readListedKeys(save, primary);
  const path = listed.keys.size > 0 ? findSnapshot(save) : undefined;
  await using snapshot = path === undefined ? undefined : await SnapshotFile.open(path);
  if (save.common_revision > 0) {
    if (snapshot) await addKeysAtFork(listed.keys, snapshot, save.common_revision, primary);
    return { ...listed, fork: promotion };
  }
  // The list then has all that the old primary ever had, which may well be older than the primary's.
  const parting = snapshot && (await findParting(snapshot, inputs));
  const unshared = new Map<ByteString, SavedKey>();
  for (const [key, each] of listed.keys)
    if (parting === undefined || each.revision <= parting.latest) each.doubt = MAY_BE_BACKUP;
    else unshared.set(key, each);
  if (snapshot === undefined || parting === undefined) return { ...listed, fork: promotion };
  // A backup may be from a history that an earlier restore has abandoned, so even a write that the
  // primary never had can be older than the primary's. It must not have changed the key since they parted.
  await addKeysAtFork(unshared, snapshot, parting.latest, primary);
  const earliest = Math.min(parting.earliest, promotion.earliest);
  return { ...listed, fork: { ...promotion, earliest } };
}

/** Returns where the history of a restored old primary has left the primary's. */
async function findParting(
  snapshot: SnapshotFile,
  { save, primary, sharedRevisions }: Inputs,
): Promise<ForkBounds | undefined> {
  if (!sharedRevisions) return undefined;
  const { search } = await compareSnapshot(snapshot, primary);
  const bounds = search.bounds(save.primary_revision || Number.POSITIVE_INFINITY);
  // A cluster that was filled from a dump shares no write, and has created even its oldest keys again.
  return bounds.earliest > 0 ? bounds : undefined;
}

async function readWholeSnapshot(
  { folder, rehearsal_revision }: Save,
  primary: Primary,
  limit: number,
): Promise<Omit<ForkedKeys, 'quietUntil'>> {
  await using snapshot = await SnapshotFile.open(join(folder, SNAPSHOT_FILE));
  const { keys, search } = await compareSnapshot(snapshot, primary, rehearsal_revision);
  return { keys, outOfScope: 0, fork: search.bounds(limit) };
}

/** A line's evidence is about one revision of the key, which also exposes a second restore. */
async function readReplacedKeys(save: Save, primary: Primary): Promise<SavedKeys> {
  const listed = await readListedKeys(save, primary);
  for (const each of listed.keys.values()) {
    if (each.primaryModRevision === undefined) each.doubt = NOT_REPLICATED;
    else if (each.primaryModRevision !== (each.live?.modRevision ?? 0))
      each.doubt = CHANGED_SINCE_SAVE;
  }
  return listed;
}

/**
 * A primary that was restored with a bump has used no revision twice, so all its writes up to the
 * latest fork are shared. Such a restore always compacts, which spares most other cases the search.
 *
 * @param reached the primary's revision at the time of the save
 */
async function withBump(
  found: ForkedKeys,
  { save, primary }: Inputs,
  reached: number,
): Promise<ForkedKeys> {
  const { keys, fork } = found;
  const isOpen = ([, { live }]: readonly [ByteString, SavedKey]): boolean =>
    live === undefined || (live.modRevision > fork.earliest && live.modRevision <= fork.latest);
  const [key] = keys.entries().find(isOpen) ?? [];
  // An unrelated cluster's snapshot shares nothing with the backup.
  if (key === undefined || (isWholeSnapshot(save) && !isRelated(found))) return found;
  if (!(await isCompacted(primary.client, fromByteString(key), Math.max(1, fork.earliest))))
    return found;
  const bump = await findBump(primary, reached);
  const earliest = Math.max(fork.earliest, Math.min(bump, fork.latest));
  // A backup that is newer than the standby may hide deletions. One that lacks a saved write is older.
  const isBackupOlder =
    fork.latest < (save.primary_revision ?? 0) ||
    keys.values().some(({ live, doubt }) => live && live.modRevision <= earliest && !doubt);
  const quietUntil = isBackupOlder ? Math.max(earliest, bump) : earliest;
  return { ...found, fork: { ...fork, earliest }, quietUntil };
}

function isRelated({ keys, fork }: ForkedKeys): boolean {
  return (
    fork.earliest > 0 || keys.values().some(({ live, order }) => live?.createRevision === order)
  );
}

/**
 * `etcdutl snapshot restore --bump-revision` adds a row without a key, which no compaction removes.
 * Every earlier write is from the backup. Returns the last such revision up to `limit`, or 0 if there
 * is none, or the login may not take a snapshot.
 */
async function findBump(primary: Primary, limit: number): Promise<number> {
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
