import { SyncerError } from '../../../base/errors/errors.ts';

/** @param object its name in the store */
export function damagedObject(object: string, reason: string, cause?: unknown): SyncerError {
  const text = `${object} in the archive ${reason}`;
  return new SyncerError('ARCHIVE_DAMAGED', text, { object }, { cause });
}
