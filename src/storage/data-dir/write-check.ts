import { randomUUID } from 'node:crypto';
import { access, constants, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { errorText, SyncerError, systemCode } from '../../base/errors/errors.ts';
import { freeBytes } from '../../base/util/files.ts';
import { Ballast } from './ballast.ts';

/** Enough for the small records that an operation writes. */
const RECORD_BYTES = 64 * 1024;

/** Throws DATA_DIR if the directory is read-only, or its disk is full and has no ballast. */
export async function requireRoomForRecords(dir: string): Promise<void> {
  try {
    await access(dir, constants.W_OK);
    if ((await freeBytes(dir)) + (await new Ballast(dir).size()) >= RECORD_BYTES) return;
    // Root may use reserved blocks, which do not count as free.
    const trial = join(dir, `write-check-${randomUUID()}`);
    await writeFile(trial, Buffer.alloc(RECORD_BYTES), { mode: 0o600 }).finally(() =>
      rm(trial, { force: true }),
    );
  } catch (cause) {
    const reason = systemCode(cause) ?? errorText(cause);
    const text = `${dir} cannot be written (${reason}): free some space, or make it writable`;
    throw new SyncerError('DATA_DIR', text, {}, { cause });
  }
}
