import { type ByteString, fromByteString } from '../../base/model/bytes.ts';
import type { WrittenByBoth } from '../../contract/status/switchover-status.ts';
import type { SnapshotFile } from '../../storage/snapshot/snapshot-file.ts';
import type { Save } from './folder.ts';
import { addLaterWrites } from './later-writes.ts';
import type { Primary } from './primary.ts';
import { addKeysAtFork, readListedKeys, type SavedKey } from './saved-keys.ts';
import { mayHaveChanged, verdictOf } from './verdict.ts';

/** The result becomes part of the status, and of a record in the data directory. */
const MAX_LISTED_KEYS = 20;
const MAX_LISTED_KEY_BYTES = 1_024;

/**
 * Finds the keys that clients wrote at both clusters, even with the same value: a counter may have
 * issued the same numbers twice.
 *
 * @param snapshot the save's, which has been verified
 */
export async function findWrittenByBoth(
  save: Save,
  snapshot: SnapshotFile,
  primary: Primary,
): Promise<WrittenByBoth> {
  const forkRevision = save.primary_revision;
  const lost = await readListedKeys(save, primary);
  const keys = new Map(
    [...lost.keys].filter(([, each]) => each.hasClientWrite && mayHaveChanged(each, forkRevision)),
  );
  if (keys.size > 0) await addKeysAtFork(keys, snapshot, save.common_revision, primary);
  await addLaterWrites({ ...lost, keys, forkRevision }, primary);
  const both = [...keys].filter(([, each]) => isWrittenByBoth(each, forkRevision));
  const listed = both.map(([key]) => key).filter(key => key.length <= MAX_LISTED_KEY_BYTES);
  return { count: both.length, keys: listed.sort().slice(0, MAX_LISTED_KEYS).map(fieldsOf) };
}

export function isWrittenByBoth(key: SavedKey, forkRevision: number | undefined): boolean {
  const existsAnywhere = key.saved !== undefined || key.live !== undefined;
  return key.hasClientWrite && existsAnywhere && verdictOf(key, forkRevision) === 'written';
}

function fieldsOf(key: ByteString): WrittenByBoth['keys'][number] {
  const bytes = fromByteString(key);
  return { key: bytes.toString('utf8'), key_base64: bytes.toString('base64') };
}
