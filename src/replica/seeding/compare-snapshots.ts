import { type ByteString, compareBytes } from '../../base/model/bytes.ts';
import { type Answer, no, noEvidence, YES } from '../../clusters/overwrite/answer.ts';
import type { Proof } from '../../clusters/overwrite/history.ts';
import type { SnapshotFile, SnapshotRow } from '../../storage/snapshot/snapshot-file.ts';

/** Limits the memory of `findLostWrite`. A source loses its newest writes first. */
const MAX_NEWEST_KEYS = 100_000;

interface History {
  readonly meta: Pick<SnapshotFile['meta'], 'revision' | 'compactRevision'>;
  rows(direction: 'descending'): AsyncIterable<readonly SnapshotRow[]>;
}

/**
 * Tells whether the source's data continues the standby's. Both have the same rows for each revision
 * that neither has compacted. Where only the source has compacted, the standby has every row that the
 * source has kept, and only a row of the standby's last revision proves its last write.
 */
export async function continuesData(
  source: History,
  standby: History,
  proof: Proof,
): Promise<Answer> {
  const last = standby.meta.revision;
  const first = Math.min(standby.meta.compactRevision + 1, last);
  const compacted = Math.max(source.meta.compactRevision, standby.meta.compactRevision);
  const differs = ({ revision }: SnapshotRow): Answer =>
    no(`the primary and the standby have different writes at revision ${revision}`);
  const theirs = rowsBetween(source, first, last);
  let { value: other } = await theirs.next();
  let commonRevision = compacted < last ? last : 0;
  for await (const row of rowsBetween(standby, first, last)) {
    if (other !== undefined && isSameRow(row, other)) {
      commonRevision = Math.max(commonRevision, row.revision);
      ({ value: other } = await theirs.next());
    } else if (row.revision > compacted) return differs(row);
    else if (other === undefined || other.revision > row.revision) break;
  }
  if (other !== undefined && other.revision > standby.meta.compactRevision) return differs(other);
  if (commonRevision === last) return YES;
  const lost = await findLostWrite(source, standby, commonRevision);
  if (lost !== undefined) return no(`the primary has lost the standby's write at revision ${lost}`);
  return proof === 'no-vanished-key' && (await hasNewestKey(source, standby, commonRevision))
    ? YES
    : noEvidence(`the primary has compacted the standby's last revision, ${last}`);
}

/**
 * Returns the revision of a key's last write at the standby, if the source's rows of that key cannot
 * follow from it. A compaction drops a key's older rows before its newer ones.
 */
async function findLostWrite(
  source: History,
  standby: History,
  commonRevision: number,
): Promise<number | undefined> {
  const last = standby.meta.revision;
  const writes = new Map<ByteString, Write>();
  for await (const { key, revision, record } of rowsBetween(standby, commonRevision + 1, last)) {
    const { createRevision, version = 0 } = record ?? {};
    if (!writes.has(key)) writes.set(key, { revision, createRevision, version });
    if (writes.size === MAX_NEWEST_KEYS) break;
  }
  for await (const row of rowsBetween(source, 0, source.meta.revision)) {
    const write = writes.get(row.key);
    if (write === undefined) continue;
    if (row.revision === write.revision) writes.delete(row.key);
    else if (!mayFollow(row, write, last)) return write.revision;
  }
  return undefined;
}

/** A put, or a delete if it has no `createRevision`. */
interface Write {
  readonly revision: number;
  readonly createRevision: number | undefined;
  readonly version: number;
}

/** @param write the last one of the row's key up to revision `last` */
function mayFollow({ revision, record }: SnapshotRow, write: Write, last: number): boolean {
  if (revision <= last) return false;
  if (record === undefined || record.createRevision > last) return true;
  return record.createRevision === write.createRevision && record.version > write.version;
}

/**
 * True if the source has seen the creation of the standby's newest key. A source loses only its
 * newest writes, so it has then seen the creation of all the others.
 */
async function hasNewestKey(
  source: History,
  standby: History,
  commonRevision: number,
): Promise<boolean> {
  const newest = await findNewestKey(standby, commonRevision);
  if (newest === undefined) return true;
  for await (const { key, record } of rowsBetween(source, newest.created, source.meta.revision))
    if (key === newest.key && record?.createRevision === newest.created) return true;
  return false;
}

/** Returns the live key that was created last, if that was after `after`. Leased keys vanish by themselves. */
async function findNewestKey(
  history: History,
  after: number,
): Promise<{ readonly key: ByteString; readonly created: number } | undefined> {
  const seen = new Set<ByteString>();
  let [newest, created]: [ByteString | undefined, number] = [undefined, after];
  for await (const { key, revision, record } of rowsBetween(
    history,
    after,
    history.meta.revision,
  )) {
    if (revision <= created) break;
    if (!seen.has(key) && record?.lease === 0n && record.createRevision > created)
      [newest, created] = [key, record.createRevision];
    seen.add(key);
  }
  return newest === undefined ? undefined : { key: newest, created };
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
