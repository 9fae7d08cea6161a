import type { ByteString } from '../../base/model/bytes.ts';
import type { Change, StateReader } from '../../base/model/changes.ts';
import type { RowFilter } from '../../storage/snapshot/rows.ts';
import type {
  KeySnapshot,
  SnapshotFile,
  SnapshotRow,
} from '../../storage/snapshot/snapshot-file.ts';

/*
 * etcd keeps a row for every write since its last compaction. A snapshot is therefore also a base at
 * that compaction, followed by the results of the later revisions. It has neither their requests,
 * users and times, nor the leases, users and roles of that time.
 */

/** The writes of one revision. */
export interface PastRevision {
  readonly revision: number;
  readonly rows: readonly SnapshotRow[];
}

/** The oldest revision at which a snapshot has all keys. */
export function oldestRevision({ meta }: SnapshotFile): number {
  return Math.max(1, meta.compactRevision);
}

/**
 * Presents a snapshot as it was when it had just been compacted at `revision`. That may also lie
 * beyond its own, as after `etcdutl snapshot restore --bump-revision`.
 *
 * @param filter is offered the rows up to that revision
 */
export function snapshotAt(
  snapshot: SnapshotFile,
  revision: number,
  filter?: RowFilter,
): KeySnapshot {
  const { path, meta } = snapshot;
  const compactRevision = revision > meta.revision ? revision : meta.compactRevision;
  return {
    path,
    meta: { ...meta, revision, compactRevision },
    leases: () => snapshot.leases(),
    async *rows() {
      const orLater: RowFilter | undefined =
        filter && ((key, lease, written) => written > revision || filter(key, lease, written));
      for await (const rows of snapshot.rows('ascending', 'loading the snapshot', orLater)) {
        const kept = rows.filter(row => row.revision <= revision);
        yield kept;
        if (kept.length < rows.length) return;
      }
    },
    close: () => snapshot.close(),
    [Symbol.asyncDispose]: () => snapshot.close(),
  };
}

/** Yields the revisions after `from` in batches. The last is the snapshot's own, even without rows. */
export async function* revisionsAfter(
  snapshot: SnapshotFile,
  from: number,
): AsyncGenerator<readonly PastRevision[]> {
  let current = { revision: from, rows: [] as SnapshotRow[] };
  const isLater: RowFilter = (_key, _lease, revision) => revision > from;
  for await (const rows of snapshot.rows('ascending', undefined, isLater)) {
    const complete: PastRevision[] = [];
    for (const row of rows) {
      const { revision } = row;
      if (revision > current.revision) {
        if (current.rows.length > 0) complete.push(current);
        current = { revision, rows: [] };
      }
      current.rows.push(row);
    }
    yield complete;
  }
  if (current.rows.length > 0) yield [current];
  const { revision } = snapshot.meta;
  if (revision > current.revision) yield [{ revision, rows: [] }];
}

/** @param state the data before the revision */
export function changesOf({ revision, rows }: PastRevision, state: StateReader): Change[] {
  // A transaction can delete a range, and put a key in it again.
  const leases = new Map<ByteString, bigint>();
  const changes = rows.map(({ key, record }): Change => {
    const previousLease = leases.get(key) ?? state.getKeyHead(key)?.lease ?? 0n;
    if (previousLease !== 0n || record?.lease) leases.set(key, record?.lease ?? 0n);
    return record
      ? { kind: 'put', key, record, previousLease }
      : { kind: 'delete', key, previousLease };
  });
  changes.push({ kind: 'revision', revision });
  return changes;
}
