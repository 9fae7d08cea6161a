import type { ByteString } from '../../base/model/bytes.ts';
import type { DeletionLog } from '../deletions/deletion-log.ts';
import { type Primary, readLaterChanges } from './primary.ts';
import type { SavedKey } from './saved-keys.ts';
import { contentOf, isSame } from './verdict.ts';

/**
 * Sets `laterRevision` from the primary's changes after a revision. Only those tell a key that clients
 * have created and deleted from one that they never had. Returns why some changes are unknown, if they are.
 *
 * @param log replaces the history as far as it reaches, but has only the deletions
 */
export async function addLaterWrites(
  keys: ReadonlyMap<ByteString, SavedKey>,
  primary: Primary,
  after: number,
  log?: DeletionLog,
): Promise<string | undefined> {
  const [anyKey] = keys.keys();
  if (anyKey === undefined) return undefined;
  if (log !== undefined) addLoggedDeletions(keys, log, after);
  // Revision 1 is the empty database.
  const isContinued = log !== undefined && log.after <= Math.max(1, after);
  const rest = isContinued ? Math.max(after, log.revision) : after;
  return await readLaterChanges(primary, anyKey, rest, ({ key, revision, value, lease = 0n }) => {
    const each = keys.get(key);
    if (each === undefined) return;
    if (value === undefined || !isSame(each.atFork, contentOf({ value, lease })))
      each.laterRevision = revision;
  });
}

/** Sets `laterRevision` for the keys that the log shows to have been deleted after a revision. */
export function addLoggedDeletions(
  keys: ReadonlyMap<ByteString, SavedKey>,
  log: DeletionLog,
  after: number,
): void {
  for (const [key, each] of keys) {
    const revision = log.deletedAt(key);
    if (revision > after) each.laterRevision = revision;
  }
}
