import { basename } from 'node:path';
import { type SyncerError, toSyncerError } from '../../base/errors/errors.ts';
import { notBbolt } from '../../etcd/bbolt/errors.ts';
import { META_BYTES, readMeta } from '../../etcd/bbolt/meta.ts';

/* Recognizes an etcd database among other files. */

/** Includes both meta pages at the largest page size. */
export const HEAD_BYTES = 64 * 1024 + META_BYTES;
/** Stands in for the size of a stream, which is not known yet. */
const ANY_SIZE = 2 ** 52;
const MAX_LISTED = 5;

/** Returns the size that a database's meta pages declare, or undefined for another kind of file. */
export async function databaseBytesOf(name: string, head: Buffer): Promise<number | undefined> {
  try {
    const readAt = async (start: number, length: number): Promise<Buffer> =>
      head.subarray(start, start + length);
    const { highWater, pageSize } = await readMeta(name, ANY_SIZE, readAt);
    return highWater * pageSize;
  } catch (error) {
    if (toSyncerError(error).code === 'SNAPSHOT_NOT_BBOLT') return undefined;
    throw error;
  }
}

/** True for the unfinished copies that etcd and etcdctl leave beside a database. */
export function isLeftover(path: string): boolean {
  return /^db\.tmp|^tmp\d+$|^[0-9a-f]{16}\.snap\.db$|\.part$/.test(basename(path));
}

export function severalDatabases(
  path: string,
  names: readonly string[],
  remedy: string,
): SyncerError {
  const listed = names.slice(0, MAX_LISTED).map(name => JSON.stringify(name));
  const more = names.length > MAX_LISTED ? ` and ${names.length - MAX_LISTED} more` : '';
  return notBbolt(path, `there are several backups (${listed.join(', ')}${more}): ${remedy}`);
}
