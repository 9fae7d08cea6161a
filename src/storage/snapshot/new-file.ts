import { randomUUID } from 'node:crypto';
import { access, constants, type FileHandle, link, open, rename, rm } from 'node:fs/promises';
import { basename, dirname, join } from 'node:path';
import { errorText, SyncerError, systemCode } from '../../base/errors/errors.ts';
import { syncDirectory } from '../../base/util/files.ts';

/** The error codes of file systems that have no hard links. */
const NO_LINKS: ReadonlySet<string | undefined> = new Set([
  'EPERM',
  'ENOTSUP',
  'EOPNOTSUPP',
  'ENOSYS',
  'EMLINK',
]);

/** A file that is whole, and has no name of its own yet. */
interface NewFile<T> {
  readonly written: T;
  /** Gives the file its final name. Errors: SNAPSHOT_WRITE when a file of that name exists by now. */
  readonly publish: () => Promise<void>;
}

/**
 * Has a new file written, readable by its owner only (it holds all values and password hashes), and fsyncs it. It is gone
 * when `use` ends without having published it. Errors: SNAPSHOT_WRITE for those of the file system, those of `write` and `use`.
 */
export async function writeNewFile<T, U>(
  target: string,
  write: (handle: FileHandle, path: string) => Promise<T>,
  use: (file: NewFile<T>) => Promise<U>,
): Promise<U> {
  await refuseExisting(target);
  const partial = join(dirname(target), `.${basename(target)}.${randomUUID()}.partial`);
  try {
    const written = await writing(target, async () => {
      await using handle = await open(partial, 'wx+', 0o600);
      const result = await write(handle, partial);
      await handle.sync();
      return result;
    });
    return await use({ written, publish: () => writing(target, () => publish(partial, target)) });
  } finally {
    await writing(target, () => rm(partial, { force: true }));
  }
}

/** A link, unlike a rename, does not replace a file that came into being meanwhile. */
async function publish(partial: string, target: string): Promise<void> {
  try {
    await link(partial, target);
  } catch (error) {
    if (systemCode(error) === 'EEXIST') throw exists(target);
    if (!NO_LINKS.has(systemCode(error))) throw error;
    await refuseExisting(target);
    await rename(partial, target);
  }
  await syncDirectory(dirname(target));
}

/** Errors: SNAPSHOT_WRITE when the file is there already, or its folder can't take it. */
export async function refuseExisting(target: string): Promise<void> {
  try {
    await access(target);
  } catch (error) {
    if (systemCode(error) !== 'ENOENT') throw writeFailed(target, error);
    await writing(target, () => access(dirname(target), constants.W_OK));
    return;
  }
  throw exists(target);
}

function exists(target: string): SyncerError {
  return new SyncerError('SNAPSHOT_WRITE', `${target} is there already`, { file: target });
}

async function writing<T>(target: string, work: () => Promise<T>): Promise<T> {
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
