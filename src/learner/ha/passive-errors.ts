import { ERROR_CODES, type ErrorCode, isAboutSource } from '../../base/errors/error-codes.ts';
import { SyncerError, toSyncerError } from '../../base/errors/errors.ts';

/**
 * Runs `load`, converting fatal errors to PASSIVE_COLD. An error at the active instance, or a lack
 * of disk space for its state, must not stop a passive instance, which can still take over.
 */
export async function withoutFatalErrors<T>(what: string, load: () => Promise<T>): Promise<T> {
  try {
    return await load();
  } catch (error) {
    const { code, message } = toSyncerError(error);
    if (!isFatal(code)) throw error;
    const text = `could not load ${what}: ${message}`;
    throw new SyncerError('PASSIVE_COLD', text, {}, { cause: error });
  }
}

/**
 * Returns true if a passive instance cannot continue after this error, because its own log or
 * state, or the source's entries, are at fault.
 */
export function isFatal(code: ErrorCode): boolean {
  const { about, effect } = ERROR_CODES[code];
  return effect === 'stops' && (about === 'local' || isAboutSource(code));
}
