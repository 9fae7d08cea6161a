import type { ByteString } from '../../base/model/bytes.ts';
import {
  SnapshotFile,
  type SnapshotMeta,
  type SnapshotRow,
} from '../../storage/snapshot/snapshot-file.ts';
import { oldestRevision, type PastRevision, revisionsAfter } from './past-revisions.ts';

/* A cluster that is restored from a backup may keep its ID, and reuse revisions for other writes. */

export interface Lineage {
  /** What shows that the later snapshot does not continue the earlier one. */
  readonly conflict?: string;
  /** True if the later one still has a write of the earlier one's last revision. */
  readonly isConfirmed: boolean;
}

/** Compares two snapshots with one cluster ID. The later one must have been compacted further. */
export async function compareSnapshots(earlierPath: string, laterPath: string): Promise<Lineage> {
  await using earlier = await SnapshotFile.open(earlierPath, 'known');
  await using later = await SnapshotFile.open(laterPath, 'known');
  const rows = await compareRows(earlier, later);
  // A restore from the earlier snapshot itself resets the raft log, but continues the data.
  if (rows.conflict !== undefined || rows.isConfirmed) return rows;
  const conflict = findRegression(earlier.meta, later.meta);
  return conflict === undefined ? rows : { conflict, isConfirmed: false };
}

/** True if the later snapshot begins with exactly the rows of the earlier one. */
export async function containsRows(laterPath: string, earlierPath: string): Promise<boolean> {
  await using earlier = await SnapshotFile.open(earlierPath, 'known');
  await using later = await SnapshotFile.open(laterPath, 'known');
  const candidates = eachRevision(later);
  for await (const { revision, rows } of eachRevision(earlier)) {
    if (rows.length === 0) continue;
    const { value: other } = await candidates.next();
    if (other?.revision !== revision || other.rows.length !== rows.length) return false;
    if (!rows.every((row, i) => row.key === other.rows[i]?.key && isSame(row, other.rows[i])))
      return false;
  }
  return true;
}

/** Every row that has survived in the later snapshot must be in the earlier one, if it is as old. */
async function compareRows(earlier: SnapshotFile, later: SnapshotFile): Promise<Lineage> {
  const differs = (revision: number): Lineage => ({
    conflict: `revision ${revision} differs`,
    isConfirmed: false,
  });
  const known = eachRevision(earlier);
  let next = await known.next();
  let isConfirmed = false;
  // A running compaction leaves rows which a later row replaces.
  const unexplained = new Map<ByteString, number>();
  for await (const { revision, rows } of eachRevision(later)) {
    if (revision > earlier.meta.revision) break;
    while (!next.done && next.value.revision < revision) next = await known.next();
    const own = next.value?.revision === revision ? lastRows(next.value.rows) : undefined;
    for (const [key, row] of lastRows(rows)) {
      unexplained.delete(key);
      if (isSame(row, own?.get(key))) isConfirmed = revision === earlier.meta.revision;
      else if (revision > oldestRevision(earlier)) return differs(revision);
      else if (row.record !== undefined) unexplained.set(key, revision);
    }
  }
  const [revision] = unexplained.values();
  return revision === undefined ? { isConfirmed } : differs(revision);
}

function findRegression(earlier: SnapshotMeta, later: SnapshotMeta): string | undefined {
  if (later.term !== 0 && later.term < earlier.term) return 'the raft term has gone back';
  // Without a write between them, members of etcd 3.4 may have stored different indexes.
  if (later.revision > earlier.revision && later.index < earlier.index)
    return 'the raft index has gone back';
  const isForgotten = [...earlier.membership.removed].some(id => later.membership.members.has(id));
  return isForgotten ? 'a removed member is back' : undefined;
}

async function* eachRevision(snapshot: SnapshotFile): AsyncGenerator<PastRevision, undefined> {
  for await (const revisions of revisionsAfter(snapshot, 0)) yield* revisions;
}

function lastRows(rows: readonly SnapshotRow[]): Map<ByteString, SnapshotRow> {
  return new Map(rows.map(row => [row.key, row]));
}

function isSame({ record }: SnapshotRow, other: SnapshotRow | undefined): boolean {
  if (other === undefined) return false;
  if (record === undefined || other.record === undefined) return record === other.record;
  const { createRevision, version, lease, value } = other.record;
  return (
    record.createRevision === createRevision &&
    record.version === version &&
    record.lease === lease &&
    Buffer.compare(record.value, value) === 0
  );
}
