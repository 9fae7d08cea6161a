import { createHash } from 'node:crypto';
import type { FileHandle } from 'node:fs/promises';
import { WriteBehind } from '../../base/util/write-behind.ts';
import { requireCreatable, writeNewFile } from './new-file.ts';
import { SnapshotFile } from './snapshot-file.ts';

/**
 * Copies a database and appends its SHA-256, which is the format that `etcdutl snapshot restore`
 * checks. The source file is verified first. The target appears only once it is complete and
 * synced. Throws SNAPSHOT_WRITE if it exists or cannot be written.
 */
export async function exportSnapshot(source: string, target: string): Promise<void> {
  await requireCreatable(target);
  await using file = await SnapshotFile.open(source);
  await file.verify('freelist');
  await writeNewFile(
    target,
    handle => copy(file, handle),
    ({ publish }) => publish(),
  );
}

async function copy(file: SnapshotFile, handle: FileHandle): Promise<void> {
  const hash = createHash('sha256');
  const output = new WriteBehind(handle);
  for await (const chunk of file.chunks()) {
    hash.update(chunk);
    await output.write(chunk);
  }
  await output.write(hash.digest());
  await output.end();
}
