import type { ByteString } from '../../base/model/bytes.ts';
import { SnapshotFile } from '../../storage/snapshot/snapshot-file.ts';
import { readRewrites } from '../watchers/rewrites.ts';
import { findSnapshot, readChanges, type Save } from './folder.ts';
import { type Primary, readVersions } from './primary.ts';
import { type Content, contentOf, type Evidence } from './verdict.ts';

export interface SavedKey extends Evidence {
  /** Its last saved state; undefined if it did not exist. */
  readonly saved: Content | undefined;
  /** The revision of the write that left that state; 0 if it is unknown. */
  readonly revision: number;
  /** True if it had a lease in that state, or just before its deletion. */
  readonly isLeased: boolean;
  /** False if it has only expired. */
  readonly hasClientWrite: boolean;
  /** Ascends in the order in which the keys were created. */
  readonly order: number;
}

/** The keys that a save may change, by their names at the primary. */
export interface SavedKeys {
  readonly keys: Map<ByteString, SavedKey>;
  /** See `verdictOf`. */
  readonly forkRevision: number | undefined;
  /** The saved changes to keys that have no name at the primary. */
  readonly outOfScope: number;
  /** The primary's revisions in which etcd-syncer rewrote a key as it was at the fork. */
  readonly rewrites?: ReadonlySet<number>;
}

/** Reads the last state of each key in changes.jsonl, and the primary's. `atFork` is left unknown. */
export async function readListedKeys(
  save: Save,
  primary: Primary,
): Promise<Omit<SavedKeys, 'forkRevision'> & { readonly lines: number }> {
  const keys = new Map<ByteString, SavedKey>();
  let [lines, outOfScope] = [0, 0];
  for await (const { key, revision, value, lease, isExpiry } of readChanges(save)) {
    primary.signal.throwIfAborted();
    lines += 1;
    const name = primary.nameOf(key);
    if (name === undefined) {
      outOfScope += 1;
      continue;
    }
    const earlier = keys.get(name);
    keys.set(name, {
      saved: value && contentOf({ value, lease }),
      revision,
      isLeased: lease !== 0n,
      hasClientWrite: !isExpiry || earlier?.hasClientWrite === true,
      order: earlier?.saved === undefined ? lines : earlier.order,
      atFork: 'unknown',
      live: undefined,
      laterRevision: 0,
    });
  }
  await readVersions(primary, [...keys.keys()], 'now', (key, live) => {
    const each = keys.get(key);
    if (each !== undefined) each.live = live;
  });
  return {
    keys,
    outOfScope,
    lines,
    rewrites: await readRewrites(save.folder, save.primary_revision),
  };
}

/**
 * Reads a failback's changes. Its snapshot shows each key as it was at the common revision.
 *
 * @param forkRevision the save's `primary_revision`, if it is valid at this cluster
 */
export async function readLostWrites(
  save: Save,
  primary: Primary,
  forkRevision: number | undefined,
): Promise<SavedKeys> {
  const listed = await readListedKeys(save, primary);
  // The list then has all that the old primary ever had, which may well be older than the primary's.
  if (save.common_revision === 0) return { ...listed, forkRevision: undefined };
  const path = findSnapshot(save);
  if (path !== undefined && listed.keys.size > 0) {
    await using snapshot = await SnapshotFile.open(path);
    await addKeysAtFork(listed.keys, snapshot, save.common_revision, primary);
  }
  return { ...listed, forkRevision };
}

/** Looks up each key as it was at the common revision. It reads the whole snapshot. */
export async function addKeysAtFork(
  keys: ReadonlyMap<ByteString, SavedKey>,
  snapshot: SnapshotFile,
  commonRevision: number,
  { nameOf, signal }: Primary,
): Promise<void> {
  // It was restored, and has another history.
  if (snapshot.meta.revision < commonRevision) return;
  for await (const rows of snapshot.rows('ascending', 'reading the saved snapshot')) {
    signal.throwIfAborted();
    for (const { key, revision, record } of rows) {
      const name = nameOf(key);
      const each = name === undefined ? undefined : keys.get(name);
      if (each === undefined) continue;
      if (revision <= commonRevision) each.atFork = record ? contentOf(record) : 'absent';
      // The key is new, or its earlier rows were compacted.
      else if (each.atFork === 'unknown' && record !== undefined)
        each.atFork = record.createRevision > commonRevision ? 'absent' : 'present';
    }
  }
}
