import type { FileHandle } from 'node:fs/promises';
import type { ByteString } from '../../base/model/bytes.ts';
import type { AuthState } from '../../base/model/changes.ts';
import type { KeyFilter } from '../../base/model/key-filter.ts';
import { DatabaseWriter, type Element, elementOf } from '../../etcd/bbolt/database-writer.ts';
import type { Page } from '../../etcd/bbolt/page.ts';
import { encodeKeyValue, encodeTombstone } from '../../etcd/wire/backend-encode.ts';
import { finishDatabase, leaseRow } from '../../storage/snapshot/new-database.ts';
import { readRow } from '../../storage/snapshot/rows.ts';
import { BucketName, encodeRevision, isTombstone } from '../../storage/snapshot/schema.ts';
import type { SnapshotFile } from '../../storage/snapshot/snapshot-file.ts';

/** A batch is flushed after the leaf page that brings it to this size. */
const BATCH_BYTES = 1024 * 1024;
const NO_LEASE = 0n;

export interface StandbyContents {
  readonly snapshot: SnapshotFile;
  readonly filter: KeyFilter;
  /** The standby's users and roles. Undefined if auth is not replicated. */
  readonly auth: AuthState | undefined;
  /** Maps a lease's TTL at the source to its TTL at the standby, in seconds. */
  readonly ttlOf: (sourceTtl: number) => number;
  readonly checkpoint: { readonly key: ByteString; readonly value: Uint8Array };
  /** The standby's initial revision. A compaction is scheduled for everything before it. */
  readonly revision: number;
  readonly onProgress: (rows: number) => void;
  readonly signal: AbortSignal;
}

/**
 * Writes the bbolt database of a new standby, and returns its size in bytes. It holds the contents
 * of a source snapshot, and the checkpoint key that tells `run` from which source entry to
 * continue.
 *
 * Each key keeps its source revisions. A compare-and-swap that succeeds at the source therefore
 * succeeds at the standby, and no later write reuses one of these revisions. Superseded rows are
 * copied too: members remove them at start-up, when they run the scheduled compaction.
 */
export async function writeStandby(handle: FileHandle, contents: StandbyContents): Promise<number> {
  const { snapshot, auth, ttlOf, revision } = contents;
  const database = new DatabaseWriter(handle);
  const leases = new Set<bigint>();
  await database.bucket(BucketName.Lease, leaseRows(snapshot, ttlOf, leases));
  await database.bucket(BucketName.Key, keyRows(contents, leases));
  await database.bucket(BucketName.Meta, [
    [elementOf(Buffer.from('scheduledCompactRev'), encodeRevision(revision))],
  ]);
  return await finishDatabase(database, auth);
}

/** Yields the rows of the replicated keys, followed by the checkpoint. */
async function* keyRows(
  { snapshot, filter, checkpoint, revision, onProgress, signal }: StandbyContents,
  leases: ReadonlySet<bigint>,
): AsyncGenerator<readonly Element[]> {
  let batch: Element[] = [];
  let [rows, bytes] = [0, 0];
  for await (const leaf of snapshot.leaves(BucketName.Key)) {
    for (let i = 0; i < leaf.count; i += 1) {
      const row = convertRow(snapshot.path, leaf, i, filter, leases);
      if (row === undefined) continue;
      batch.push(row);
      bytes += row.valueSize;
    }
    rows += leaf.count;
    if (bytes < BATCH_BYTES) continue;
    yield batch;
    [batch, bytes] = [[], 0];
    onProgress(rows);
    signal.throwIfAborted();
  }
  yield batch;
  onProgress(rows);
  const { key, value } = checkpoint;
  const numbers = { createRevision: revision, modRevision: revision, version: 1, lease: NO_LEASE };
  yield [elementOf(encodeRevision(revision), encodeKeyValue({ key, value, ...numbers }))];
}

/**
 * Converts a row for the standby. Returns undefined if its key is not replicated, or if the row
 * only marks a revision bump.
 */
function convertRow(
  file: string,
  leaf: Page,
  index: number,
  filter: KeyFilter,
  leases: ReadonlySet<bigint>,
): Element | undefined {
  const fields = readRow(file, leaf, index);
  if (fields === undefined) return undefined;
  const { bytes } = leaf;
  const key = bytes.toString('latin1', fields.keyStart, fields.keyEnd) as ByteString;
  const mapped = filter.map(key);
  if (mapped === undefined) return undefined;
  const keySize = leaf.keySize(index);
  // A key whose lease has expired is stored without a lease.
  const lease = leases.has(fields.lease) ? fields.lease : NO_LEASE;
  // An unchanged row is copied from the page without being encoded again.
  if (mapped === key && lease === fields.lease) {
    return { bytes, start: leaf.keyStart(index), keySize, valueSize: leaf.valueSize(index) };
  }
  if (isTombstone(keySize)) return elementOf(leaf.key(index), encodeTombstone(mapped));
  const { createRevision, modRevision, version, valueStart, valueEnd } = fields;
  const value = bytes.subarray(valueStart, valueEnd);
  const row = { key: mapped, createRevision, modRevision, version, value, lease };
  return elementOf(leaf.key(index), encodeKeyValue(row));
}

/** @param ids is filled with the IDs of all leases */
async function* leaseRows(
  snapshot: SnapshotFile,
  ttlOf: (sourceTtl: number) => number,
  ids: Set<bigint>,
): AsyncGenerator<readonly Element[]> {
  for await (const batch of snapshot.leases()) {
    yield batch.map(([id, { ttl }]) => {
      ids.add(id);
      return leaseRow(id, ttlOf(ttl));
    });
  }
}
