import { open } from 'node:fs/promises';
import { dirname } from 'node:path';
import { requireFreeSpace } from '../../base/util/files.ts';
import type { SnapshotRow } from '../../storage/snapshot/rows.ts';
import type { SnapshotFile } from '../../storage/snapshot/snapshot-file.ts';

/**
 * Writes the rows after revision `after` to a file, one JSON object per line, and returns their
 * number once the file is synced. Throws SNAPSHOT_WRITE if the disk is nearly full.
 */
export async function writeChanges(
  path: string,
  snapshot: Pick<SnapshotFile, 'rows' | 'leases'>,
  after: number,
  signal: AbortSignal,
): Promise<number> {
  await using file = await open(path, 'w', 0o600);
  const liveLeases = new Set<bigint>();
  for await (const batch of snapshot.leases()) for (const [id] of batch) liveLeases.add(id);
  const leaseOf = new Map<string, bigint>();
  let count = 0;
  for await (const rows of snapshot.rows()) {
    signal.throwIfAborted();
    const lines = rows.flatMap(row => {
      const formerLease = leaseOf.get(row.key);
      if (row.record?.lease) leaseOf.set(row.key, row.record.lease);
      else leaseOf.delete(row.key);
      return row.revision > after ? [lineOf(row, formerLease, liveLeases)] : [];
    });
    if (lines.length === 0) continue;
    const bytes = Buffer.from(lines.join(''));
    await requireFreeSpace(dirname(path), bytes.length);
    await file.writeFile(bytes);
    count += lines.length;
  }
  await file.sync();
  return count;
}

/**
 * `key` is for reading. It is inexact if the key is not UTF-8. etcd stores an expiry like any other
 * deletion, so a deletion names the key's lease, and says whether that has ended.
 */
function lineOf(
  { key, revision, record }: SnapshotRow,
  formerLease: bigint | undefined,
  liveLeases: ReadonlySet<bigint>,
): string {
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
    ...(record === undefined &&
      formerLease !== undefined && {
        lease: formerLease.toString(16),
        lease_ended: !liveLeases.has(formerLease),
      }),
  };
  return `${JSON.stringify(change)}\n`;
}
