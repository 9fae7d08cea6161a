import { SyncerError } from '../../base/errors/errors.ts';

export function damaged(file: string, reason: string): SyncerError {
  return new SyncerError('HISTORY_DAMAGED', `${file}: ${reason}`, { file });
}
