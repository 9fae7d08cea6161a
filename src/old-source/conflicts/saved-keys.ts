import type { ByteString } from '../../base/model/bytes.ts';
import type { SnapshotFile } from '../../storage/snapshot/snapshot-file.ts';
import { readChanges, type Save } from './folder.ts';
import { type Primary, readVersions } from './primary.ts';
import { type Content, contentOf, type KeyEvidence } from './verdict.ts';

export interface SavedKey extends KeyEvidence {
  /** Its last saved state; undefined if it did not exist. */
  readonly saved: Content | undefined;
  /** The revision of the write that left that state; 0 if it is unknown. */
  readonly revision: number;
  /** True if the end of its lease has left that state. */
  readonly isExpired: boolean;
  /** False if it has only expired. */
  readonly hasClientWrite: boolean;
  /** Ascends in the order in which the keys were created. */
  readonly order: number;
  /** See `Change`. */
  readonly primaryModRevision?: number | undefined;
}

/** The keys that a save may change, by their names at the primary. */
export interface SavedKeys {
  readonly keys: Map<ByteString, SavedKey>;
  /** The saved changes to keys that have no name at the primary. */
  readonly outOfScope: number;
}

/** Reads the last state of each key in changes.jsonl, and the primary's. `atFork` is left unknown. */
export async function readListedKeys(save: Save, primary: Primary): Promise<SavedKeys> {
  const keys = new Map<ByteString, SavedKey>();
  let [lines, outOfScope] = [0, 0];
  for await (const change of readChanges(save)) {
    const { key, revision, value, lease, isExpiry, primaryModRevision } = change;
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
      isExpired: isExpiry,
      hasClientWrite: !isExpiry || earlier?.hasClientWrite === true,
      order: earlier?.saved === undefined ? lines : earlier.order,
      primaryModRevision,
      atFork: 'unknown',
      live: undefined,
      laterRevision: 0,
      doubt: undefined,
    });
  }
  await readVersions(primary, [...keys.keys()], (key, live) => {
    const each = keys.get(key);
    if (each !== undefined) each.live = live;
  });
  return { keys, outOfScope };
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
