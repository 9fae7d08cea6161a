import { mkdtemp, open, readFile, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { SyncerError } from '../../../base/errors/errors.ts';
import { writeAll } from '../../../base/util/files.ts';
import { readAhead } from '../../../base/util/read-ahead.ts';
import type { Workspace } from '../../replay/workspace.ts';
import { periodsOf, readCatalog } from '../catalog.ts';
import { orDamage } from '../format/errors.ts';
import type { Identity } from '../format/keys.ts';
import { parseBaseName, sliceName } from '../format/names.ts';
import { unseal } from '../format/seal.ts';
import { type SealedSlice, verifySlice } from '../format/slice.ts';
import { type Announcement, chunksOf, readBase } from '../objects.ts';
import type { Store } from '../stores/store.ts';

/** Keeps objects in a workspace, because a command reads the same entries several times. */
export class Downloads {
  /** The oldest slice that the archive kept when the command began, once that is known. */
  oldest: number = Number.POSITIVE_INFINITY;
  readonly #store: Store;
  readonly #workspace: Workspace;
  readonly #dir: string;
  /** The files, by the object's name. A failed download is forgotten. */
  readonly #files = new Map<string, Promise<string>>();
  #count = 0;

  private constructor(store: Store, workspace: Workspace, dir: string) {
    this.#store = store;
    this.#workspace = workspace;
    this.#dir = dir;
  }

  static async create(store: Store, workspace: Workspace): Promise<Downloads> {
    return new Downloads(store, workspace, await mkdtemp(join(workspace.dir, 'archive-')));
  }

  /** Never rejects: `slice` tries again, and reports the failure. */
  async prefetch(number: number): Promise<void> {
    await Promise.allSettled([this.#sliceFile(number)]);
  }

  async slice(number: number): Promise<SealedSlice> {
    return verifySlice(
      number,
      await readFile(await this.#unlessExpired(number, this.#sliceFile(number))),
    );
  }

  /** Returns the path of the snapshot. One pass downloads, verifies, decrypts and decompresses it. */
  base(announced: Announcement, identities: readonly Identity[]): Promise<string> {
    const { name, database_bytes: maxBytes } = announced;
    const file = this.#once(name, async path => {
      await this.#workspace.requireSpace(maxBytes);
      await using sealed = readBase(this.#store, announced, this.#workspace.signal);
      await writeFile(path, unseal(sealed, { name, identities, maxBytes }));
    });
    return this.#unlessExpired(parseBaseName(name)?.firstSlice ?? 0, file);
  }

  /** The service's retention may delete objects while a command reads them, which is no damage. */
  async #unlessExpired(slice: number, download: Promise<string>): Promise<string> {
    const file = await orDamage(download);
    if (!(file instanceof SyncerError)) return file;
    if (slice < this.oldest) throw file;
    const catalog = await readCatalog(this.#store, this.#workspace.signal);
    const [period] = periodsOf(catalog);
    if (period === undefined || slice >= (catalog.ends.at(-1)?.oldest ?? 0)) throw file;
    const text = `this part of the archive has expired while the command was running. The archive now begins at ${period.from}.`;
    throw new SyncerError('HISTORY_RANGE', text);
  }

  #sliceFile(number: number): Promise<string> {
    const name = sliceName(number);
    return this.#once(name, async path => {
      await this.#workspace.keepSpace();
      await writeFile(path, chunksOf(this.#store, name, this.#workspace.signal));
    });
  }

  #once(name: string, download: (path: string) => Promise<void>): Promise<string> {
    return this.#files.getOrInsertComputed(name, async () => {
      const path = join(this.#dir, String(++this.#count));
      try {
        await download(path);
        return path;
      } catch (error) {
        this.#files.delete(name);
        await rm(path, { force: true });
        throw error;
      }
    });
  }
}

async function writeFile(path: string, chunks: AsyncIterable<Buffer>): Promise<void> {
  await using file = await open(path, 'wx', 0o600);
  let at = 0;
  // The disk writes while the next chunks are downloaded and decrypted.
  for await (const chunk of readAhead(chunks)) {
    await writeAll(file, [chunk], at);
    at += chunk.length;
  }
}
