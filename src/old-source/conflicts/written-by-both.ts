import { join } from 'node:path';
import { keyFields } from '../../base/model/bytes.ts';
import type { WrittenByBoth } from '../../status/switchover-status.ts';
import type { SnapshotFile } from '../../storage/snapshot/snapshot-file.ts';
import { DELETIONS_FILE, readDeletionLog } from '../deletions/deletion-log.ts';
import { readProvenRewrites } from '../watchers/rewrites.ts';
import type { Save } from './folder.ts';
import { addLaterWrites, addLoggedDeletions } from './later-writes.ts';
import type { Primary } from './primary.ts';
import { addKeysAtFork, readListedKeys, type SavedKey } from './saved-keys.ts';
import { type PrimaryEvidence, verdictOf } from './verdict.ts';

/** The result becomes part of the status, and of a record in the data directory. */
const MAX_LISTED_KEYS = 20;
const MAX_LISTED_KEY_BYTES = 1_024;

/**
 * Finds the keys that clients wrote at both clusters, even with the same value: a counter may have
 * issued the same numbers twice.
 *
 * @param snapshot the save's, which has been verified
 * @param rewrites the primary's revisions that are not known to be a client's
 */
export async function findWrittenByBoth(
  save: Save,
  snapshot: SnapshotFile,
  primary: Primary,
  rewrites: ReadonlySet<number>,
): Promise<WrittenByBoth> {
  const { earliest_fork: earliest = 0, latest_fork: latest = Number.POSITIVE_INFINITY } =
    save.evidence ?? {};
  const lost = await readListedKeys(save, primary);
  const proven = await readProvenRewrites(save.folder, earliest);
  const mayBeWritten = ({ live }: SavedKey): boolean =>
    live === undefined || (live.modRevision > earliest && !proven.has(live.modRevision));
  const keys = new Map(
    lost.keys.entries().filter(([, each]) => each.hasClientWrite && mayBeWritten(each)),
  );
  if (keys.size > 0) await addKeysAtFork(keys, snapshot, save.common_revision, primary);
  const log = await readDeletionLog(join(save.folder, DELETIONS_FILE));
  if (log !== undefined) addLoggedDeletions(keys, log, earliest);
  const evidence = { fork: { earliest, latest }, rewrites, blindSpot: undefined };
  // The history can only show that a key was written.
  const open = [...keys].filter(([, each]) => verdictOf(each, evidence).is !== 'written');
  if (save.evidence !== undefined) await addLaterWrites(new Map(open), primary, earliest);
  const both = [...keys].filter(([, each]) => isWrittenByBoth(each, evidence));
  const listed = both.map(([key]) => key).filter(key => key.length <= MAX_LISTED_KEY_BYTES);
  return { count: both.length, keys: listed.sort().slice(0, MAX_LISTED_KEYS).map(keyFields) };
}

export function isWrittenByBoth(key: SavedKey, evidence: PrimaryEvidence): boolean {
  const existsAnywhere = key.saved !== undefined || key.live !== undefined;
  return key.hasClientWrite && existsAnywhere && verdictOf(key, evidence).is === 'written';
}
