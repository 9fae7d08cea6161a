import { type DisposableTempDir, mkdir, mkdtempDisposable } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';

/**
 * Creates a folder that is deleted when it is disposed of. If neither parent is writable, throws the
 * error of the system's temporary folder.
 *
 * @param fallback in a container, the data directory may be the only writable place
 */
export function temporaryFolder(prefix: string, fallback: string): Promise<DisposableTempDir> {
  return mkdtempDisposable(join(tmpdir(), prefix)).catch((error: unknown) =>
    mkdir(fallback, { recursive: true, mode: 0o700 })
      .then(() => mkdtempDisposable(join(fallback, prefix)))
      .catch(() => Promise.reject(error)),
  );
}
