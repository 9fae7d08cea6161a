import { rm } from 'node:fs/promises';
import { basename } from 'node:path';
import { errorText, SyncerError } from '../../base/errors/errors.ts';
import { AtomicFile, type FileFormat } from '../../storage/data-dir/atomic-file.ts';
import type { DataDir } from '../../storage/data-dir/data-dir.ts';

const TEXT: FileFormat<string> = { parse: text => text, print: text => text };

/** The contents of the shared files by name; null for a file that does not exist. */
export type SharedFiles = Readonly<Record<string, string | null>>;

/**
 * The small files that passive instances copy from the active one. They are stored in this order,
 * so that a marker is on disk before the record that it overrides is deleted.
 */
function sharedFilesOf(dataDir: DataDir): readonly AtomicFile<string>[] {
  const { sourceDiverged, standbyDiverged, standbyPromoted, standby, switchover } = dataDir;
  const markers = [sourceDiverged, standbyDiverged, standbyPromoted].map(({ path }) => path);
  return [...markers, dataDir.promotionFacts, standby, switchover].map(
    path => new AtomicFile(path, TEXT),
  );
}

/** Throws DATA_DIR. */
export async function readSharedFiles(dataDir: DataDir): Promise<SharedFiles> {
  const read = async (file: AtomicFile<string>): Promise<[string, string | null]> => [
    basename(file.path),
    (await file.read()) ?? null,
  ];
  return Object.fromEntries(await Promise.all(sharedFilesOf(dataDir).map(read)));
}

/**
 * Stores the files durably, and ignores any name that is not a shared file's. Only the leader's
 * record is ever deleted: an active instance with a new data directory just lacks the others.
 * Throws DATA_DIR.
 */
export async function storeSharedFiles(dataDir: DataDir, files: SharedFiles): Promise<void> {
  for (const file of sharedFilesOf(dataDir)) {
    const text = files[basename(file.path)];
    if (typeof text === 'string') await file.writeIfChanged(text);
    if (text !== null || file.path !== dataDir.standby) continue;
    await rm(file.path, { force: true }).catch((cause: unknown) => {
      const message = `could not delete ${file.path}: ${errorText(cause)}`;
      throw new SyncerError('DATA_DIR', message, {}, { cause });
    });
  }
}
