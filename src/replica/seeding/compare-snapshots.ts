import { compareBytes } from '../../base/model/bytes.ts';
import { type Answer, no, noEvidence, YES } from '../../clusters/overwrite/answer.ts';
import type { SnapshotFile, SnapshotRow } from '../../storage/snapshot/snapshot-file.ts';

interface History {
  readonly meta: Pick<SnapshotFile['meta'], 'revision' | 'compactRevision'>;
  rows(direction: 'descending'): AsyncIterable<readonly SnapshotRow[]>;
}

/**
 * Tells whether the source's data continues the standby's. Both have the same rows for each revision
 * that neither has compacted. Below that, only a row of the standby's last revision proves anything.
 */
export async function continuesData(source: History, standby: History): Promise<Answer> {
  const last = standby.meta.revision;
  const compacted = Math.max(source.meta.compactRevision, standby.meta.compactRevision);
  const first = Math.min(compacted + 1, last);
  const [theirs, ours] = [rowsBetween(source, first, last), rowsBetween(standby, first, last)];
  const differs = ({ revision }: SnapshotRow): Answer =>
    no(`the primary and the standby have different writes at revision ${revision}`);
  if (compacted >= last) {
    const kept = new Map<string, SnapshotRow>();
    for await (const row of theirs) kept.set(row.key, row);
    for await (const row of ours) {
      const other = kept.get(row.key);
      if (other !== undefined && isSameRow(row, other)) return YES;
    }
    return noEvidence(`the primary has compacted the standby's last revision, ${last}`);
  }
  for await (const row of ours) {
    const { value: other } = await theirs.next();
    if (other === undefined || !isSameRow(row, other)) return differs(row);
  }
  const { value: extra } = await theirs.next();
  return extra === undefined ? YES : differs(extra);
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
