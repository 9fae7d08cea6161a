import { compareBytes } from '../../base/model/bytes.ts';
import { type Answer, no, noEvidence, YES } from '../../clusters/overwrite/answer.ts';
import type { SnapshotFile, SnapshotRow } from '../../storage/snapshot/snapshot-file.ts';

interface History {
  readonly meta: Pick<SnapshotFile['meta'], 'revision' | 'compactRevision'>;
  rows(direction: 'descending'): AsyncIterable<readonly SnapshotRow[]>;
}

/**
 * Tells whether the source's data continues the standby's. Both have the same rows for each revision
 * that neither has compacted. Where only the source has compacted, the standby has every row that the
 * source has kept, and only a row of the standby's last revision proves anything.
 */
export async function continuesData(source: History, standby: History): Promise<Answer> {
  const last = standby.meta.revision;
  const first = Math.min(standby.meta.compactRevision + 1, last);
  const compacted = Math.max(source.meta.compactRevision, standby.meta.compactRevision);
  const differs = ({ revision }: SnapshotRow): Answer =>
    no(`the primary and the standby have different writes at revision ${revision}`);
  const theirs = rowsBetween(source, first, last);
  let { value: other } = await theirs.next();
  let isProven = compacted < last;
  for await (const row of rowsBetween(standby, first, last)) {
    if (other !== undefined && isSameRow(row, other)) {
      isProven ||= row.revision === last;
      ({ value: other } = await theirs.next());
    } else if (row.revision > compacted) return differs(row);
    else if (other === undefined || other.revision > row.revision) break;
  }
  if (other !== undefined && other.revision > standby.meta.compactRevision) return differs(other);
  return isProven
    ? YES
    : noEvidence(`the primary has compacted the standby's last revision, ${last}`);
}

/** Newest first. */
async function* rowsBetween(
  history: History,
  first: number,
  last: number,
): AsyncGenerator<SnapshotRow, undefined> {
  for await (const rows of history.rows('descending')) {
    for (const row of rows) {
      if (row.revision < first) return;
      if (row.revision <= last) yield row;
    }
  }
}

function isSameRow(one: SnapshotRow, other: SnapshotRow): boolean {
  if (one.revision !== other.revision || one.key !== other.key) return false;
  const [a, b] = [one.record, other.record];
  if (a === undefined || b === undefined) return a === b;
  return a.version === b.version && a.lease === b.lease && compareBytes(a.value, b.value) === 0;
}
