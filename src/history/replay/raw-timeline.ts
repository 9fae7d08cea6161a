import { SyncerError } from '../../base/errors/errors.ts';
import { fromByteString } from '../../base/model/bytes.ts';
import { decodeConfChange } from '../../etcd/wire/conf-change.ts';
import { EntryType } from '../../etcd/wire/types.ts';
import { SnapshotFile } from '../../storage/snapshot/snapshot-file.ts';
import type { Base } from '../store/layout.ts';
import type { SourceFacts } from '../store/source-facts.ts';
import { TimeMarks } from '../store/time-marks.ts';
import type { RawLog } from './raw-logs.ts';
import { EMPTY_BASE, type Timeline } from './timeline.ts';

/**
 * Makes a timeline of a raw log and a backup. A log that begins with its cluster needs no backup.
 * Throws HISTORY_NO_BASE.
 */
export async function rawTimeline(
  log: RawLog,
  backup: string | undefined,
  facts: SourceFacts,
): Promise<Timeline> {
  const isComplete = log.baseIndex === 0 && !log.isRestored;
  const bases = isComplete ? [EMPTY_BASE] : [];
  if (backup !== undefined) bases.push(await baseOf(backup, log));
  const [start] = bases;
  if (start === undefined) {
    const beginning = log.isRestored ? 'with a restored backup' : `after entry ${log.baseIndex}`;
    const text = `there is no recorded history to read, and the log in ${log.path} begins ${beginning}: add --snapshot with a backup that was taken since then, and before the bad write`;
    throw new SyncerError('HISTORY_NO_BASE', text);
  }
  const { clusterId, lastIndex, commit } = log;
  const marks = new TimeMarks();
  return {
    id: 1,
    clusterId,
    start,
    bases,
    endMs: undefined,
    lastIndex,
    endsInGap: false,
    marks: async () => marks,
    open: async base => {
      const isEmpty = backup === undefined || base === EMPTY_BASE;
      const snapshot = isEmpty ? undefined : await SnapshotFile.open(backup, 'known');
      const entries = log.entries(base.index);
      const close = async (): Promise<void> => await snapshot?.close();
      return { snapshot, facts, marks, lastIndex, commit, entries, [Symbol.asyncDispose]: close };
    },
  };
}

async function baseOf(backup: string, log: RawLog): Promise<Base> {
  await using snapshot = await SnapshotFile.open(backup);
  const { index, revision } = snapshot.meta;
  const mismatch = await findMismatch(snapshot, log);
  if (mismatch === undefined) return { index, revision, timeMs: 0 };
  const text = `${backup} does not fit the log in ${log.path}: ${mismatch}`;
  throw new SyncerError('HISTORY_NO_BASE', text);
}

/** A backup does not name its cluster, so its position, members and data are compared. */
async function findMismatch(snapshot: SnapshotFile, log: RawLog): Promise<string | undefined> {
  const { index, term, membership } = snapshot.meta;
  if (index < log.baseIndex)
    return `the backup ends at entry ${index}, and the log begins after entry ${log.baseIndex}`;
  // A restored cluster has its predecessor's IDs, and counts entries and terms from 1 again.
  let unseen = log.isRestored ? await lastPut(snapshot) : [];
  let hasMember = log.memberId === undefined || membership.members.has(log.memberId);
  let lastIndex = log.baseIndex;
  for await (const entries of log.entries(log.baseIndex)) {
    for (const entry of entries) {
      lastIndex = entry.index;
      if (entry.index === index && term !== 0 && entry.term !== term)
        return `entry ${index} has term ${term} in the backup, and ${entry.term} in the log`;
      if (entry.index <= index)
        unseen = unseen.filter(bytes => !Buffer.from(entry.data).includes(bytes));
      else if (entry.type === EntryType.ConfChange)
        hasMember ||= decodeConfChange(entry.data).nodeId === log.memberId;
    }
    if (hasMember && lastIndex >= index) break;
  }
  if (!hasMember) return 'the backup is of another cluster';
  if (index > lastIndex) return `the backup is at entry ${index}, and the log ends at ${lastIndex}`;
  return unseen.length > 0
    ? 'the backup has no write from after the cluster was restored'
    : undefined;
}

/** Returns the key and the value of the newest put in a snapshot. */
async function lastPut(snapshot: SnapshotFile): Promise<readonly Buffer[]> {
  for await (const rows of snapshot.rows('descending'))
    for (const { key, record } of rows)
      if (record !== undefined) return [fromByteString(key), Buffer.from(record.value)];
  return [];
}
