import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { removeFile, replaceFile } from '../../base/util/files.ts';

/*
 * An empty file that marks a store while it is being created or bulk loaded. A power failure or a
 * failed fsync can leave any mixture of old and new pages in such a store, so it must be deleted
 * without being opened.
 */

const MARK = 'UNSYNCED';

export function isUnsynced(dir: string): boolean {
  return existsSync(join(dir, MARK));
}

export async function markUnsynced(dir: string): Promise<void> {
  await replaceFile(join(dir, MARK), '');
}

/** Also makes the names of the store's files durable. */
export async function markSynced(dir: string): Promise<void> {
  await removeFile(join(dir, MARK));
}
