import { readdir, rm } from 'node:fs/promises';
import { basename, dirname } from 'node:path';
import { errorText } from '../../base/errors/errors.ts';
import type { Logger } from '../../base/logger.ts';
import { syncDirectory } from '../../base/util/files.ts';
import { unlessMissing } from '../../base/util/unless-missing.ts';
import { readSavedChanges, type SavedChanges } from '../../old-source/save.ts';
import { SUMMARY_FILE } from '../../storage/saves/summary.ts';

/**
 * The saved copies of one rehearsal: FOLDER, FOLDER-2 and so on. A finished one is never replaced,
 * because the attempt that made it may have begun to discard the writes.
 */
export class RehearsalCopies {
  readonly #first: string;

  constructor(firstFolder: string) {
    this.#first = firstFolder;
  }

  /** An older copy may lack writes, so it does not stand in for one whose summary cannot be read. */
  async latest(logger: Pick<Logger, 'warn'>): Promise<SavedChanges | undefined> {
    for (const number of await this.#numbers()) {
      let saved: SavedChanges | undefined;
      try {
        saved = await readSavedChanges(this.#folder(number));
      } catch (error) {
        const text = "keeping an earlier attempt's copy that cannot be read, and saving another";
        logger.warn({ reason: errorText(error) }, text);
        return undefined;
      }
      if (saved === undefined) continue;
      // The attempt that wrote the summary may have ended before it synced the folders.
      for (const dir of [saved.folder, dirname(saved.folder)]) await syncDirectory(dir);
      return saved;
    }
    return undefined;
  }

  /** Returns an unused name, and frees the space of the copies that were never finished. */
  async nextFolder(): Promise<string> {
    const numbers = await this.#numbers();
    for (const folder of numbers.map(number => this.#folder(number)))
      if (!(await namesIn(folder)).includes(SUMMARY_FILE))
        await rm(folder, { recursive: true, force: true, maxRetries: 3 });
    return this.#folder((numbers[0] ?? 0) + 1);
  }

  /** The highest comes first. */
  async #numbers(): Promise<number[]> {
    return (await namesIn(dirname(this.#first)))
      .flatMap(name => {
        const number = Number(/-(\d+)$/.exec(name)?.[1] ?? 1);
        return name === basename(this.#folder(number)) ? [number] : [];
      })
      .sort((a, b) => b - a);
  }

  #folder(number: number): string {
    return number === 1 ? this.#first : `${this.#first}-${number}`;
  }
}

async function namesIn(folder: string): Promise<string[]> {
  return (await unlessMissing(readdir(folder))) ?? [];
}
