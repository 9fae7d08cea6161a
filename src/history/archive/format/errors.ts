import { ARCHIVE_ERRORS } from '../../../base/errors/codes/archive.ts';
import type { ErrorCode } from '../../../base/errors/error-codes.ts';
import { errorText, SyncerError } from '../../../base/errors/errors.ts';

/** Returns damage instead of throwing it. Other failures leave unknown whether an object is intact. */
export async function orDamage<T>(reading: Promise<T>): Promise<T | SyncerError> {
  try {
    return await reading;
  } catch (error) {
    if (error instanceof SyncerError && error.code === 'ARCHIVE_DAMAGED') return error;
    throw error;
  }
}

/**
 * Gives `code` to an error that is not the archive's own, since a code of the primary's would be taken
 * for a failure of replication.
 */
export function toArchiveError(cause: unknown, code: ErrorCode, action: string): SyncerError {
  if (cause instanceof SyncerError && Object.hasOwn(ARCHIVE_ERRORS, cause.code)) return cause;
  return new SyncerError(code, `could not ${action}: ${errorText(cause)}`, {}, { cause });
}

/** @param object its name in the store */
export function damagedObject(object: string, reason: string, cause?: unknown): SyncerError {
  const text = `${object} in the archive ${reason}`;
  return new SyncerError('ARCHIVE_DAMAGED', text, { object }, { cause });
}
