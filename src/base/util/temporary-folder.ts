import { mkdir, mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';

export interface TemporaryFolder extends AsyncDisposable {
  readonly path: string;
}

/**
 * Creates a folder that is deleted when it is disposed of. If neither parent is writable, throws the
 * error of the system's temporary folder.
 *
 * @param fallback in a container, the data directory may be the only writable place
 */
export async function temporaryFolder(prefix: string, fallback: string): Promise<TemporaryFolder> {
  const path = await mkdtemp(join(tmpdir(), prefix)).catch((error: unknown) =>
    mkdir(fallback, { recursive: true, mode: 0o700 })
      .then(() => mkdtemp(join(fallback, prefix)))
      .catch(() => Promise.reject(error)),
  );
  return { path, [Symbol.asyncDispose]: () => rm(path, { recursive: true, force: true }) };
}
