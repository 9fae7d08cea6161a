import { readdir, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { errorText, SyncerError } from '../../base/errors/errors.ts';
import { makeDirectory, readIfExists, replaceFile, syncDirectory } from '../../base/util/files.ts';

const CURRENT = 'CURRENT';
const FIRST = '0';
const NAME = /^\d{1,16}$/;

/**
 * Manages the directories of the state. Loading a snapshot starts a new "generation": a directory
 * named after the snapshot's index, or 0 for a state that started from the first entry. It is built
 * beside the old one, and takes over atomically when the file CURRENT, which names the active
 * generation, is replaced.
 */
export class Generations {
  readonly #dir: string;
  #current: string;

  private constructor(dir: string, current: string) {
    this.#dir = dir;
    this.#current = current;
  }

  /** Throws DATA_DIR if the directory is unusable, and STATE_DAMAGED if CURRENT is invalid. */
  static async open(dir: string): Promise<Generations> {
    try {
      await makeDirectory(dir);
      // CURRENT must be durable before the generation that it named earlier is deleted.
      await syncDirectory(dir);
    } catch (error) {
      throw new SyncerError('DATA_DIR', `${dir}: ${errorText(error)}`, {}, { cause: error });
    }
    const name = await readCurrent(join(dir, CURRENT));
    if (!NAME.test(name)) {
      throw new SyncerError(
        'STATE_DAMAGED',
        `${join(dir, CURRENT)} does not contain a valid generation name`,
      );
    }
    return new Generations(dir, name);
  }

  get currentDir(): string {
    return join(this.#dir, this.#current);
  }

  /**
   * Returns the directory of the generation that starts from the snapshot at `index`. It may not
   * exist yet.
   */
  dirOf(index: number): string {
    return join(this.#dir, String(index));
  }

  /** Durably makes generation `index` the current one. Throws STATE_WRITE on failure. */
  async switchTo(index: number): Promise<void> {
    const path = join(this.#dir, CURRENT);
    try {
      await replaceFile(path, `${index}\n`);
    } catch (error) {
      throw new SyncerError('STATE_WRITE', `${path}: ${errorText(error)}`, {}, { cause: error });
    }
    this.#current = String(index);
  }

  /** Deletes all generations except the current one and `keep`. */
  async removeOthers(keep?: number): Promise<void> {
    await this.#remove(index => index !== keep);
  }

  /**
   * Deletes the generations that started at or before `index`, the current state's position. The
   * current generation is kept.
   */
  async removeUpTo(index: number): Promise<void> {
    await this.#remove(start => start <= index);
  }

  async #remove(isObsolete: (index: number) => boolean): Promise<void> {
    // After a failed `switchTo`, a restart may find either generation in CURRENT.
    const inUse = [this.#current, await readCurrent(join(this.#dir, CURRENT))];
    for (const name of await readdir(this.#dir)) {
      if (!NAME.test(name) || inUse.includes(name) || !isObsolete(Number(name))) continue;
      await rm(join(this.#dir, name), { recursive: true, force: true });
    }
  }
}

async function readCurrent(path: string): Promise<string> {
  try {
    return (await readIfExists(path))?.trim() ?? FIRST;
  } catch (error) {
    throw new SyncerError('DATA_DIR', `${path}: ${errorText(error)}`, {}, { cause: error });
  }
}
