import { constants } from 'node:os';
import { errorText, SyncerError } from '../../base/errors/errors.ts';
import { freeBytes } from '../../base/util/files.ts';

/** Other writers may have released a little space since the write failed. */
const NEARLY_FULL_BYTES = 16 * 1024 ** 2;

export function writeError(cause: unknown, reason = errorText(cause)): SyncerError {
  return new SyncerError('STATE_WRITE', `could not write the state: ${reason}`, {}, { cause });
}

/** Opening a store writes to it, and a disk that refuses that says nothing about the contents. */
export function openError(cause: unknown, dir: string): SyncerError {
  const { ENOSPC, EDQUOT, EIO, EROFS } = constants.errno;
  if ([ENOSPC, EDQUOT, EIO, EROFS].some(errno => hasErrno(cause, errno))) return writeError(cause);
  const text = `could not open ${dir}: ${errorText(cause)}`;
  return new SyncerError('STATE_DAMAGED', text, {}, { cause });
}

function hasErrno(error: unknown, errno: number): boolean {
  return error instanceof Error && 'code' in error && error.code === errno;
}

/** Explains a failed transaction of the store in `dir`. */
export async function commitError(error: unknown, dir: string): Promise<SyncerError> {
  const cause = await commitCause(error);
  // LMDB reports a write that filled the disk part of the way through as an I/O error.
  const isIoError = hasErrno(cause, constants.errno.EIO);
  const isFull = isIoError && (await freeBytes(dir).catch(() => Infinity)) < NEARLY_FULL_BYTES;
  return writeError(cause, isFull ? 'No space left on device' : undefined);
}

/** lmdb's error holds a promise that is rejected with the cause. */
async function commitCause(error: unknown): Promise<unknown> {
  if (!(error instanceof Error) || !('commitError' in error)) return error;
  const none = Symbol('none');
  try {
    const cause = await Promise.race([error.commitError, Promise.resolve(none)]);
    return cause === none ? error : cause;
  } catch (cause) {
    return cause;
  }
}
