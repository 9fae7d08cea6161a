import type { ByteString } from '../base/model/bytes.ts';
import { successor } from '../base/model/ranges.ts';
import { digestOf, type KeyRead } from '../clusters/majority/key-reads.ts';
import { crc32c } from '../etcd/wal/wal-file.ts';
import { decodeRow } from '../storage/snapshot/rows.ts';
import { BucketName } from '../storage/snapshot/schema.ts';
import { SnapshotFile } from '../storage/snapshot/snapshot-file.ts';

/** What a member must answer if it has the same keys and past revisions as a snapshot. */
export interface SnapshotDigest {
  readonly revision: number;
  readonly compactRevision: number;
  /** HashKV at `revision`. A healthy member's may differ, for example during a compaction. */
  readonly hash: number;
  /**
   * HashKV leaves out a value from before the compaction once it has been replaced or deleted. Those
   * are the very values that `undo` writes, so they are read at `compactRevision`.
   */
  readonly replaced: readonly { readonly read: KeyRead; readonly digest: string }[];
}

export async function digestSnapshot(file: string, signal: AbortSignal): Promise<SnapshotDigest> {
  await using snapshot = await SnapshotFile.open(file, 'known');
  const { revision, compactRevision, finishedCompactRevision } = snapshot.meta;
  const changed = await keysChangedSinceCompaction(snapshot);
  const replaced = new Map<ByteString, SnapshotDigest['replaced'][number]>();
  let hash = crc32c(0, Buffer.from(BucketName.Key));
  for await (const leaf of snapshot.leaves(BucketName.Key)) {
    signal.throwIfAborted();
    for (let i = 0; i < leaf.count; i += 1) {
      const row = decodeRow(file, leaf, i);
      // etcd also hashes the empty row that --bump-revision has added.
      if (!row || row.revision > compactRevision || (row.record && !changed.has(row.key))) {
        hash = crc32c(crc32c(hash, leaf.key(i)), leaf.value(i));
        continue;
      }
      const { key, record } = row;
      // A compaction can lose a key of its own revision, and reading that key crashes the member.
      const mayBeLost = row.revision === compactRevision && finishedCompactRevision < row.revision;
      if (record === undefined || mayBeLost) replaced.delete(key);
      else {
        const read: KeyRead = { start: key, end: successor(key), detail: 'all' };
        replaced.set(key, { read, digest: digestOf(read, 1, record) });
      }
    }
  }
  return { revision, compactRevision, hash, replaced: [...replaced.values()] };
}

async function keysChangedSinceCompaction(snapshot: SnapshotFile): Promise<Set<ByteString>> {
  const { compactRevision } = snapshot.meta;
  const keys = new Set<ByteString>();
  if (compactRevision <= 0) return keys;
  for await (const rows of snapshot.rows('descending'))
    for (const { key, revision } of rows) {
      if (revision <= compactRevision) return keys;
      keys.add(key);
    }
  return keys;
}
