import { createHash } from 'node:crypto';
import type { FileHandle } from 'node:fs/promises';
import { requireCreatable, writeNewFile } from './new-file.ts';
import { SnapshotFile } from './snapshot-file.ts';

interface ExportResult {
  /** The size of the new file. */
  readonly bytes: number;
  /** In hex. */
  readonly sha256: string;
}

/**
 * Copies a database and appends its SHA-256, which is the format that `etcdutl snapshot restore`
 * checks. The source file is verified first. The target appears only once it is complete and
 * synced. Throws SNAPSHOT_WRITE if it exists or cannot be written.
 */
export async function exportSnapshot(source: string, target: string): Promise<ExportResult> {
  await requireCreatable(target);
  await using file = await SnapshotFile.open(source);
  await file.verify('freelist');
  return await writeNewFile(
    target,
    handle => copy(file, handle),
    async ({ written, publish }) => {
      await publish();
      return written;
    },
  );
}

async function copy(file: SnapshotFile, handle: FileHandle): Promise<ExportResult> {
  const hash = createHash('sha256');
  for await (const chunk of file.chunks()) {
    hash.update(chunk);
    await handle.writeFile(chunk);
  }
  const digest = hash.digest();
  await handle.writeFile(digest);
  return { bytes: file.meta.bytes + digest.length, sha256: digest.toString('hex') };
}
