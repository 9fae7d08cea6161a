import { errorText, SyncerError } from '../../base/errors/errors.ts';

/**
 * Builds a SNAPSHOT_DAMAGED error. `page` is undefined if the damage is not specific to one page.
 */
export function snapshotDamaged(file: string, page: number | undefined, text: string): SyncerError {
  return page === undefined
    ? new SyncerError('SNAPSHOT_DAMAGED', `${file}: ${text}`, { file })
    : new SyncerError('SNAPSHOT_DAMAGED', `${file}: page ${page}: ${text}`, { file, page });
}

export function notBbolt(file: string, text: string): SyncerError {
  return new SyncerError('SNAPSHOT_NOT_BBOLT', `${file}: ${text}`, { file });
}

/** Wraps a file system error as SNAPSHOT_READ. */
export function readFailed(file: string, error: unknown): SyncerError {
  if (error instanceof SyncerError) return error;
  return new SyncerError(
    'SNAPSHOT_READ',
    `${file}: ${errorText(error)}`,
    { file },
    { cause: error },
  );
}
