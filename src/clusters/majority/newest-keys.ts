import type { ByteString } from '../../base/model/bytes.ts';
import type { KeyRecord } from '../../base/model/changes.ts';
import { successor } from '../../base/model/ranges.ts';
import { SnapshotFile, type SnapshotRow } from '../../storage/snapshot/snapshot-file.ts';
import type { KeyRead } from './key-reads.ts';

/* Chooses the reads that show whether a member numbers its revisions like some data. */

const KEYS = 8;
const MAX_KEY_BYTES = 1_024;
/** Larger values are compared by their revisions alone. */
const MAX_VALUE_BYTES = 2_048;

export interface Write {
  readonly key: ByteString;
  readonly revision: number;
  /** undefined for a deletion. */
  readonly record?: Pick<KeyRecord, 'value'> | undefined;
}

/**
 * Reads a key at the revision that wrote it. A compaction at that very revision can make etcd lose the
 * key, and reading it then crashes the member. So a guard makes etcd refuse the whole transaction.
 */
export function readsOf({ key, revision, record }: Write): readonly [guard: KeyRead, KeyRead] {
  const range = { start: key, end: successor(key) };
  const isSmall = (record?.value.length ?? 0) <= MAX_VALUE_BYTES;
  return [
    { ...range, revision: revision - 1, detail: 'count' },
    { ...range, revision, detail: isSmall ? 'all' : 'revisions' },
  ];
}

/** Returns the last rows of a few keys. It reads only the end of the database. */
export async function newestWrites(snapshot: SnapshotFile): Promise<readonly SnapshotRow[]> {
  const newest = new Map<ByteString, SnapshotRow>();
  for await (const rows of snapshot.rows('descending')) {
    for (const row of rows) {
      const { key, revision } = row;
      const isReadable = revision > snapshot.meta.compactRevision && key.length <= MAX_KEY_BYTES;
      if (isReadable && newest.size < KEYS && !newest.has(key)) newest.set(key, row);
    }
    break;
  }
  return [...newest.values()];
}

/** Throws like `SnapshotFile`. */
export async function readsOfSnapshot(file: string): Promise<readonly KeyRead[]> {
  await using snapshot = await SnapshotFile.open(file, 'known');
  return (await newestWrites(snapshot)).flatMap(readsOf);
}
