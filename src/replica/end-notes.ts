import { rm } from 'node:fs/promises';
import { errorText, SyncerError } from '../base/errors/errors.ts';
import type { DataDir } from '../storage/data-dir/data-dir.ts';

/**
 * Writes down that the standby differs from the source, so that a restart after the failure does not go on. The record
 * of the standby's log is removed, so that all members begin anew when somebody removes the note. Returns the error to
 * end with. Never rejects.
 */
export async function noteDiverged(
  { standby, standbyDiverged }: DataDir,
  { message }: SyncerError,
): Promise<SyncerError> {
  try {
    await standbyDiverged.write(message);
    await rm(standby, { force: true });
    return new SyncerError('STANDBY_DIVERGED', `${message} (noted in ${standbyDiverged.path})`);
  } catch (cause) {
    const text = `${message}; do not start again: ${errorText(cause)}`;
    return new SyncerError('STANDBY_DIVERGED', text, {}, { cause });
  }
}

/** Writes down that the standby leads itself. Errors: DATA_DIR. */
export async function notePromoted({ standbyPromoted }: DataDir): Promise<void> {
  await standbyPromoted.write(`promoted at ${new Date().toISOString()}`);
}

/** Refuses to start after a noted divergence or promotion. Errors: STANDBY_DIVERGED, STANDBY_REMOVED, DATA_DIR. */
export async function refuseEnded({ standbyDiverged, standbyPromoted }: DataDir): Promise<void> {
  for (const [slot, code] of [
    [standbyDiverged, 'STANDBY_DIVERGED'],
    [standbyPromoted, 'STANDBY_REMOVED'],
  ] as const) {
    const note = await slot.read();
    if (note !== undefined) throw new SyncerError(code, `${slot.path}: ${note}`);
  }
}
