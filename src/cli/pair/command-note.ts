import { existsSync } from 'node:fs';
import { mkdir } from 'node:fs/promises';
import { join } from 'node:path';
import type * as z from 'zod';
import { AtomicFile, jsonFormat } from '../../storage/data-dir/atomic-file.ts';
import type { DataDir } from '../../storage/data-dir/data-dir.ts';
import { isOwnFolder, userFolder } from './find/service-list.ts';

/**
 * What a command leaves for its next run. It is stored in the data directory or, for a command that
 * cannot write there, in a folder of its user.
 */
export class CommandNote<Stored extends object> {
  readonly #dataDir: string;
  readonly #userFolder: string;
  readonly #fileIn: (folder: string) => AtomicFile<Stored>;

  constructor(
    name: string,
    schema: z.ZodType<Stored>,
    dataDir: DataDir,
    environment: NodeJS.ProcessEnv,
  ) {
    this.#dataDir = dataDir.root.path;
    this.#userFolder = `${userFolder(environment)}-plans`;
    this.#fileIn = folder => new AtomicFile(join(folder, name), jsonFormat(1, schema));
  }

  /** Returns the note of each folder that has one. Throws DATA_DIR if one cannot be read. */
  async read(): Promise<Stored[]> {
    const notes: (Stored | undefined)[] = [];
    for (const file of this.#existingFiles) notes.push(await file.read());
    return notes.filter(note => note !== undefined);
  }

  async write(stored: Stored): Promise<void> {
    await this.remove();
    await this.#fileIn(this.#dataDir)
      .write(stored)
      .catch(() => this.#storeForUser(stored));
  }

  async remove(): Promise<void> {
    for (const file of this.#existingFiles) await file.remove();
  }

  async #storeForUser(stored: Stored): Promise<void> {
    const folder = this.#userFolder;
    if (!existsSync(folder)) await mkdir(folder, { mode: 0o700 });
    if (!isOwnFolder(folder)) throw new Error(`another user can write to ${folder}`);
    await this.#fileIn(folder).write(stored);
  }

  get #existingFiles(): readonly AtomicFile<Stored>[] {
    const folders = [this.#dataDir, ...(isOwnFolder(this.#userFolder) ? [this.#userFolder] : [])];
    return folders.map(folder => this.#fileIn(folder)).filter(({ path }) => existsSync(path));
  }
}
