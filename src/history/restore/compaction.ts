import { startTask } from '../../base/tasks.ts';
import type { Element } from '../../etcd/bbolt/database-writer.ts';
import type { Page } from '../../etcd/bbolt/page.ts';
import { readRow } from '../../storage/snapshot/rows.ts';
import { BucketName, isTombstone, mainRevision } from '../../storage/snapshot/schema.ts';
import type { SnapshotFile } from '../../storage/snapshot/snapshot-file.ts';
import { RepeatedKeys } from './repeated-keys.ts';

/** Bounds memory. More keys are divided by their hash, and take several passes. */
const KEYS_PER_PASS = 400_000;
const BATCH_BYTES = 1024 * 1024;

/** A row is current until a later row of its key is found. A tombstone never is. */
const RowState = { Current: 0, Past: 1, Compacted: 2 } as const;

export interface CompactionOptions {
  /** Their rows follow each other in this order. */
  readonly files: readonly SnapshotFile[];
  /** -1 for no compaction. */
  readonly revision: number;
  /** Later rows are left out. */
  readonly lastRevision: number;
  /** Called for each key that exists at `lastRevision`, with its lease or 0n. */
  readonly onLiveKey: (lease: bigint) => void;
  readonly signal: AbortSignal;
  readonly keysPerPass?: number;
}

interface Row extends Element {
  /** Counts from 0, through all files. */
  readonly number: number;
  readonly revision: number;
  /** Empty in the row that --bump-revision adds, which etcd compacts like any key's. */
  readonly key: string;
  readonly lease: bigint;
}

/**
 * Yields the rows that etcd keeps after a compaction (mvcc keyIndex.compact): all after its
 * revision, and each key's last row up to it, unless that is a tombstone from before it.
 */
export async function* compactedRows(options: CompactionOptions): AsyncGenerator<Element[]> {
  const states = await findRowStates(options);
  for await (const rows of readRows(options, 'writing the database')) {
    for (const { number, key, lease } of rows)
      if (states[number] === RowState.Current && key !== '') options.onLiveKey(lease);
    yield rows.filter(({ number }) => states[number] !== RowState.Compacted);
  }
}

/** Most keys have a single row, so only the others are held in memory. */
async function findRowStates(options: CompactionOptions): Promise<Uint8Array> {
  const repeated = new RepeatedKeys();
  let count = 0;
  for await (const rows of readRows(options, 'finding the changed keys')) {
    for (const { key } of rows) repeated.add(key);
    count += rows.length;
  }
  const states = new Uint8Array(count);
  for (const isTracked of repeated.partitions(options.keysPerPass ?? KEYS_PER_PASS))
    await markOldRows(options, isTracked, states);
  return states;
}

/** Marks all tombstones, and the superseded rows of the tracked keys. */
async function markOldRows(
  options: CompactionOptions,
  isTracked: (key: string) => boolean,
  states: Uint8Array,
): Promise<void> {
  const { revision } = options;
  const last = new Map<string, number>();
  for await (const rows of readRows(options, 'finding the current keys')) {
    for (const { number, key, keySize, revision: written } of rows) {
      const isDelete = isTombstone(keySize);
      if (isDelete) states[number] ||= written < revision ? RowState.Compacted : RowState.Past;
      if (!isTracked(key)) continue;
      const previous = last.get(key);
      if (previous !== undefined)
        states[previous] = written <= revision ? RowState.Compacted : RowState.Past;
      // The transaction at the compaction's revision may put the key again, which removes its tombstone.
      if (isDelete && written !== revision) last.delete(key);
      else last.set(key, number);
    }
  }
}

/** Yields the validated rows up to `lastRevision`, in batches. */
async function* readRows(
  { files, lastRevision, signal }: CompactionOptions,
  step: string,
): AsyncGenerator<readonly Row[]> {
  const total = files.reduce((sum, { meta }) => sum + meta.bytes, 0);
  using task = startTask(step, 'bytes', total);
  let batch: Row[] = [];
  let [number, bytes] = [0, 0];
  for (const file of files) {
    for await (const leaf of file.leaves(BucketName.Key)) {
      for (let i = 0; i < leaf.count; i += 1, number += 1) {
        const row = rowAt(file, leaf, i, number);
        if (row.revision <= lastRevision) batch.push(row);
      }
      bytes += leaf.bytes.length;
      if (bytes < BATCH_BYTES) continue;
      signal.throwIfAborted();
      task.advance(bytes);
      yield batch;
      [batch, bytes] = [[], 0];
    }
  }
  yield batch;
}

function rowAt({ path }: SnapshotFile, leaf: Page, index: number, number: number): Row {
  const { bytes } = leaf;
  const fields = readRow(path, leaf, index);
  const start = leaf.keyStart(index);
  const keySize = leaf.keySize(index);
  return {
    bytes,
    start,
    keySize,
    valueSize: leaf.valueSize(index),
    number,
    revision: mainRevision(bytes, start, keySize),
    key: fields === undefined ? '' : bytes.toString('latin1', fields.keyStart, fields.keyEnd),
    lease: fields?.lease ?? 0n,
  };
}
