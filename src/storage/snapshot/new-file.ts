import { randomUUID } from 'node:crypto';
import { access, constants, type FileHandle, link, open, rename, rm } from 'node:fs/promises';
import { basename, dirname, join } from 'node:path';
import { errorText, SyncerError, systemCode } from '../../base/errors/errors.ts';
import { syncDirectory } from '../../base/util/files.ts';

/** The error codes of file systems that do not support hard links. */
const NO_LINKS: ReadonlySet<string | undefined> = new Set([
  'EPERM',
  'ENOTSUP',
  'EOPNOTSUPP',
  'ENOSYS',
  'EMLINK',
]);

/** A complete file that is still under its temporary name. */
interface NewFile<T> {
  readonly written: T;
  /**
   * Gives the file its final name. Throws SNAPSHOT_WRITE if that name has been taken in the
   * meantime.
   */
  readonly publish: () => Promise<void>;
}

/**
 * Writes and fsyncs a temporary file, then passes it to `use`. The file is deleted unless `use`
 * publishes it. Only its owner can read it, because it holds all values and password hashes. File
 * system errors are thrown as SNAPSHOT_WRITE.
 */
export async function writeNewFile<T, U>(
  target: string,
  write: (handle: FileHandle, path: string) => Promise<T>,
  use: (file: NewFile<T>) => Promise<U>,
): Promise<U> {
  await requireCreatable(target);
  const partial = join(dirname(target), `.${basename(target)}.${randomUUID()}.partial`);
  try {
    const written = await withWriteError(target, async () => {
      await using handle = await open(partial, 'wx+', 0o600);
      const result = await write(handle, partial);
      await handle.sync();
      return result;
    });
    return await use({
      written,
      publish: () => withWriteError(target, () => publish(partial, target)),
    });
  } finally {
    await withWriteError(target, () => rm(partial, { force: true }));
  }
}

/**
 * Uses a hard link where possible. Unlike a rename, it does not overwrite a file that was created
 * in the meantime.
 */
async function publish(partial: string, target: string): Promise<void> {
  try {
    await link(partial, target);
  } catch (error) {
    if (systemCode(error) === 'EEXIST') throw alreadyExists(target);
    if (!NO_LINKS.has(systemCode(error))) throw error;
    await requireCreatable(target);
    await rename(partial, target);
  }
  await syncDirectory(dirname(target));
}

/** Throws SNAPSHOT_WRITE if the file already exists or its directory is not writable. */
export async function requireCreatable(target: string): Promise<void> {
  try {
    await access(target);
  } catch (error) {
    if (systemCode(error) !== 'ENOENT') throw writeFailed(target, error);
    await withWriteError(target, () => access(dirname(target), constants.W_OK));
    return;
  }
  throw alreadyExists(target);
}

function alreadyExists(target: string): SyncerError {
  return new SyncerError('SNAPSHOT_WRITE', `${target} already exists`, { file: target });
}

async function withWriteError<T>(target: string, work: () => Promise<T>): Promise<T> {
  try {
    return await work();
  } catch (error) {
    throw writeFailed(target, error);
  }
}

function writeFailed(target: string, error: unknown): SyncerError {
  if (error instanceof SyncerError) return error;
  return new SyncerError(
    'SNAPSHOT_WRITE',
    `${target}: ${errorText(error)}`,
    { file: target },
    { cause: error },
  );
}
