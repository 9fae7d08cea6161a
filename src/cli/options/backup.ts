import { access, constants, stat, utimes } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { SyncerError } from '../../base/errors/errors.ts';
import type { Config } from '../../config/options.ts';
import { Workspace } from '../../history/replay/workspace.ts';
import { findBackupFile } from '../../storage/backup/find-file.ts';
import { cleanUpSignal, printNote } from '../terminal/command-io.ts';

export const BACKUP_HELP =
  "a snapshot or a stopped member's database, also in a folder or in a gzip, zstd, zip or tar file";

/** A backup that a flag names. */
export interface Backup {
  /** The file that the operator has given, or that was found in the given folder. Output names this one. */
  readonly name: string;
  /** The database to read, which may be a temporary copy. */
  readonly path: string;
  /** A killed process would leave a temporary copy behind. So while one exists, Ctrl-C only aborts this signal. */
  readonly interrupted: AbortSignal;
}

export interface BackupOptions {
  readonly workDir: string;
  /** The history's folder, whose disk must keep its reserve. */
  readonly historyRoot?: string | undefined;
}

/** In a container, the data directory may be the only writable place. */
export function defaultWorkDir({ dataDir }: Config): Promise<string> {
  return access(tmpdir(), constants.W_OK).then(tmpdir, () => dataDir.path);
}

/** Runs `use` on the database in a file, a folder or an archive. */
export async function withBackup<T>(
  given: string,
  { workDir, historyRoot }: BackupOptions,
  use: (backup: Backup) => Promise<T>,
): Promise<T> {
  const { path: name, isPacked } = await findBackupFile(given);
  if (name !== given) printNote(`reading ${name}${caveatFor(name)}`);
  if (!isPacked) return await use({ name, path: name, interrupted: new AbortController().signal });

  const signal = cleanUpSignal();
  using workspace = await Workspace.create({ parent: workDir, historyRoot });
  const path = join(workspace.dir, 'backup.db');
  const { unpackBackup } = await import('../../storage/backup/unpack.ts');
  const requireSpace = (bytes: number): Promise<void> => workspace.requireSpace(bytes);
  const entry = await unpackBackup(name, { path, signal, requireSpace });
  if (entry !== undefined)
    printNote(`reading ${JSON.stringify(entry)} in ${name}${caveatFor(entry)}`);
  // Commands report a backup's age from its modification time.
  const { atime, mtime } = await stat(name);
  await utimes(path, atime, mtime);
  try {
    return await use({ name, path, interrupted: signal });
  } catch (error) {
    if (error instanceof SyncerError) error.message = error.message.replaceAll(path, () => name);
    throw error;
  }
}

/** A member writes to its WAL first, and commits to its database later. */
function caveatFor(path: string): string {
  return path.endsWith('snap/db')
    ? ", which may lack the member's last writes. `history`, `undo` and `restore` read those with --from-wal"
    : '';
}
