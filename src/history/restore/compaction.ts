import { crc32 } from 'node:zlib';
import { startTask } from '../../base/tasks.ts';
import type { Element } from '../../etcd/bbolt/database-writer.ts';
import type { Page } from '../../etcd/bbolt/page.ts';
import { readRow } from '../../storage/snapshot/rows.ts';
import { BucketName, isTombstone, mainRevision } from '../../storage/snapshot/schema.ts';
import type { SnapshotFile } from '../../storage/snapshot/snapshot-file.ts';
import type { Workspace } from '../replay/workspace.ts';

/** Bounds memory. More keys are divided by their hash, and take several passes. */
const KEYS_PER_PASS = 400_000;
const BATCH_BYTES = 1024 * 1024;

export interface CompactionOptions {
  /** Their rows follow each other in this order. */
  readonly files: readonly SnapshotFile[];
  readonly rows: number;
  /** About the largest number of keys that existed at once. */
  readonly keys: number;
  /** -1 for no compaction. */
  readonly revision: number;
  /** Later rows are left out. */
  readonly lastRevision?: number;
  readonly workspace: Workspace;
}

/**
 * Yields the rows that etcd keeps after a compaction (mvcc keyIndex.compact): all after its
 * revision, and each key's last row up to it, unless that is a tombstone from before it.
 */
export async function* compactedRows(options: CompactionOptions): AsyncGenerator<Element[]> {
  const { files, rows, keys, revision, workspace } = options;
  const { lastRevision = Number.POSITIVE_INFINITY } = options;
  const isKept = new Uint8Array(rows);
  const passes = Math.max(1, Math.ceil(keys / KEYS_PER_PASS));
  for (let pass = 0; pass < passes; pass += 1) {
    const isInPass = (key: string): boolean => passes === 1 || crc32(key) % passes === pass;
    for (const row of await findLastRows(options, isInPass)) isKept[row] = 1;
  }

  using task = startTask('writing the database', 'rows', rows);
  let batch: Element[] = [];
  let bytes = 0;
  for (const file of files) {
    for await (const leaf of file.leaves(BucketName.Key)) {
      for (let i = 0; i < leaf.count; i += 1) {
        const [start, keySize, valueSize] = [leaf.keyStart(i), leaf.keySize(i), leaf.valueSize(i)];
        bytes += keySize + valueSize;
        const written = revisionOf(leaf, i);
        if (isKept[task.done + i] === 1 || (written > revision && written <= lastRevision))
          batch.push({ bytes: leaf.bytes, start, keySize, valueSize });
      }
      task.advance(leaf.count);
      if (bytes < BATCH_BYTES) continue;
      workspace.signal.throwIfAborted();
      yield batch;
      [batch, bytes] = [[], 0];
    }
  }
  yield batch;
}

/** Returns the numbers of the rows that stay, among those up to the compaction's revision. */
async function findLastRows(
  { files, rows, revision, workspace }: CompactionOptions,
  isInPass: (key: string) => boolean,
): Promise<Iterable<number>> {
  using task = startTask('finding the current keys', 'rows', rows);
  const last = new Map<string, number>();
  for (const file of files) {
    for await (const leaf of file.leaves(BucketName.Key)) {
      workspace.signal.throwIfAborted();
      for (let i = 0; i < leaf.count; i += 1) {
        const written = revisionOf(leaf, i);
        if (written > revision) return last.values();
        const key = keyOf(file, leaf, i);
        if (!isInPass(key)) continue;
        if (isTombstone(leaf.keySize(i)) && written < revision) last.delete(key);
        else last.set(key, task.done + i);
      }
      task.advance(leaf.count);
    }
  }
  return last.values();
}

function revisionOf(leaf: Page, index: number): number {
  return mainRevision(leaf.bytes, leaf.keyStart(index), leaf.keySize(index));
}

/** To etcd, the row that --bump-revision adds belongs to the empty key. */
function keyOf({ path }: SnapshotFile, leaf: Page, index: number): string {
  const fields = readRow(path, leaf, index);
  return fields === undefined ? '' : leaf.bytes.toString('latin1', fields.keyStart, fields.keyEnd);
}
