import { SyncerError } from '../../../base/errors/errors.ts';

/** Returns damage instead of throwing it. Other failures leave unknown whether an object is intact. */
export async function orDamage<T>(reading: Promise<T>): Promise<T | SyncerError> {
  try {
    return await reading;
  } catch (error) {
    if (error instanceof SyncerError && error.code === 'ARCHIVE_DAMAGED') return error;
    throw error;
  }
}

/** @param object its name in the store */
export function damagedObject(object: string, reason: string, cause?: unknown): SyncerError {
  const text = `${object} in the archive ${reason}`;
  return new SyncerError('ARCHIVE_DAMAGED', text, { object }, { cause });
}
