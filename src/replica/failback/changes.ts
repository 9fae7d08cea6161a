import { open } from 'node:fs/promises';
import { dirname } from 'node:path';
import type { SnapshotRow } from '../../storage/snapshot/rows.ts';
import { requireFreeSpace } from '../seeding/snapshot-sender.ts';

/**
 * Writes the rows after revision `after` to a file, one JSON object per line, and returns their
 * number once the file is synced. Throws SNAPSHOT_WRITE if the disk is nearly full.
 *
 * @param batches in revision order
 */
export async function writeChanges(
  path: string,
  batches: AsyncIterable<readonly SnapshotRow[]>,
  after: number,
  signal: AbortSignal,
): Promise<number> {
  await using file = await open(path, 'w', 0o600);
  let count = 0;
  for await (const rows of batches) {
    signal.throwIfAborted();
    const lines = rows.filter(({ revision }) => revision > after).map(lineOf);
    if (lines.length === 0) continue;
    const bytes = Buffer.from(lines.join(''));
    await requireFreeSpace(dirname(path), bytes.length);
    await file.writeFile(bytes);
    count += lines.length;
  }
  await file.sync();
  return count;
}

/** `key` is for reading. It is inexact if the key is not UTF-8. */
function lineOf({ key, revision, record }: SnapshotRow): string {
  const keyBytes = Buffer.from(key, 'latin1');
  const change = {
    revision,
    type: record === undefined ? 'delete' : 'put',
    key: keyBytes.toString('utf8'),
    key_base64: keyBytes.toString('base64'),
    ...(record && {
      value_base64: Buffer.from(record.value).toString('base64'),
      lease: record.lease.toString(16),
    }),
  };
  return `${JSON.stringify(change)}\n`;
}
