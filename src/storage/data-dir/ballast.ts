import { randomBytes } from 'node:crypto';
import { appendFile, rm, stat, truncate } from 'node:fs/promises';
import { join } from 'node:path';
import { systemCode } from '../../base/errors/errors.ts';
import { freeBytes } from '../../base/util/files.ts';

export const BALLAST_FILE = 'ballast';
/** Enough for an operation's records, and to open the log and the state. */
export const MIN_BALLAST_BYTES = 32 * 1024 ** 2;
const STEP_BYTES = 1024 ** 2;
/** The file stops growing here, so that it never takes back the room that it has just made. */
const MIN_FREE_BYTES = 32 * 1024 ** 2;

/**
 * A file that only occupies space, so that a rehearsal can still be ended after the backlog or another
 * program has filled the disk. It may be deleted at any time.
 */
export class Ballast {
  readonly #dir: string;
  readonly #path: string;

  constructor(dir: string) {
    this.#dir = dir;
    this.#path = join(dir, BALLAST_FILE);
  }

  async size(): Promise<number> {
    return (await stat(this.#path).catch(ignore('ENOENT')))?.size ?? 0;
  }

  /** Grows the file to `bytes`, as far as the disk has room. */
  async keep(bytes: number, signal?: AbortSignal): Promise<void> {
    await this.#grow(bytes, signal).catch(ignore('ENOSPC', 'EDQUOT'));
  }

  /** On a full disk, gives up enough for a few small files. The rest stays out of others' reach. */
  async makeRoom(): Promise<void> {
    const size = await this.size();
    if (size === 0 || (await freeBytes(this.#dir)) >= STEP_BYTES / 2) return;
    await truncate(this.#path, Math.max(0, size - STEP_BYTES)).catch(ignore('ENOENT'));
  }

  async release(): Promise<void> {
    await rm(this.#path, { force: true });
  }

  async #grow(bytes: number, signal: AbortSignal | undefined): Promise<void> {
    for (let size = await this.size(); size < bytes && !signal?.aborted; size += STEP_BYTES) {
      if ((await freeBytes(this.#dir)) < MIN_FREE_BYTES) return;
      // Zeros would occupy nothing on a file system that compresses.
      await appendFile(this.#path, randomBytes(STEP_BYTES), { mode: 0o600 });
    }
  }
}

function ignore(...codes: readonly string[]): (error: unknown) => undefined {
  return error => {
    if (!codes.includes(systemCode(error) ?? '')) throw error;
  };
}
