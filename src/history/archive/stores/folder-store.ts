import { randomUUID } from 'node:crypto';
import { copyFile, type FileHandle, link, open, readdir, rm, stat } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { errorText, SyncerError, systemCode } from '../../../base/errors/errors.ts';
import { makeDirectory, restoreOwnership, syncDirectory } from '../../../base/util/files.ts';
import { unlessMissing } from '../../../base/util/unless-missing.ts';
import type { Body, ListRange, Store, StoredObject } from './store.ts';

const CHUNK_BYTES = 1024 ** 2;
/** A month has half a million slices, and on NFS each call takes a round trip. */
const STATS_IN_FLIGHT = 32;
/** Holds the files that are being written. */
const PARTIAL_FOLDER = '.partial';
/** A file there that has not grown for this long was left by a killed process. */
const ABANDONED_MS = 24 * 3_600_000;
const REFUSALS = ['EACCES', 'EPERM', 'EROFS'];

/**
 * Keeps each object in a file. It never creates the folder itself, because a missing one may be a
 * volume that is not mounted.
 */
export class FolderStore implements Store {
  readonly url: string;

  constructor(folder: string) {
    this.url = folder;
  }

  async *list(
    folder: string,
    signal: AbortSignal,
    { after = '', limit = Number.POSITIVE_INFINITY }: ListRange = {},
  ): AsyncGenerator<StoredObject> {
    try {
      let count = 0;
      for await (const object of this.#walk(folder, after)) {
        signal.throwIfAborted();
        yield object;
        count += 1;
        if (count === limit) return;
      }
      await this.#requireFolder();
    } catch (error) {
      throw this.#failure(error, signal);
    }
  }

  async read(
    name: string,
    signal: AbortSignal,
    maxBytes = Number.POSITIVE_INFINITY,
  ): Promise<AsyncIterable<Buffer> | undefined> {
    try {
      const file = await unlessMissing(open(join(this.url, name), 'r'));
      if (file !== undefined) return this.#chunks(file, maxBytes, signal);
      await this.#requireFolder();
      return undefined;
    } catch (error) {
      throw this.#failure(error, signal);
    }
  }

  /** Unlike a rename, a hard link fails if the name is taken, also on NFS. */
  async create(name: string, body: Body, signal: AbortSignal): Promise<'created' | 'exists'> {
    const path = join(this.url, name);
    const partial = join(this.url, PARTIAL_FOLDER, randomUUID());
    try {
      await this.#requireFolder();
      for (const each of [path, partial]) await makeDirectory(dirname(each));
      try {
        if (!Buffer.isBuffer(body)) await this.#removeAbandoned();
        await writeDurably(partial, body);
        await link(partial, path);
        // The service must be able to read what a command of root's has added.
        await restoreOwnership(this.url, [PARTIAL_FOLDER, ...withParents(name)]);
        return 'created';
      } catch (error) {
        if (systemCode(error) === 'EEXIST') return 'exists';
        throw error;
      } finally {
        await rm(partial, { force: true });
        // An earlier attempt may have ended between its link and this.
        await syncDirectory(dirname(path));
      }
    } catch (error) {
      throw this.#failure(error, signal);
    }
  }

  async delete(name: string, signal: AbortSignal): Promise<'deleted' | 'refused'> {
    try {
      await rm(join(this.url, name), { force: true });
      return 'deleted';
    } catch (error) {
      if (REFUSALS.includes(systemCode(error) ?? '')) return 'refused';
      throw this.#failure(error, signal);
    }
  }

  [Symbol.dispose](): void {
    // No file stays open between calls.
  }

  async *#walk(folder: string, after: string): AsyncGenerator<StoredObject> {
    const children = (await unlessMissing(readdir(join(this.url, folder)))) ?? [];
    const names = children
      .map(child => folder + child)
      .filter(name => name > after || after.startsWith(`${name}/`))
      .sort();
    const inspect = async (name: string) =>
      [name, await unlessMissing(stat(join(this.url, name)))] as const;
    while (names.length > 0)
      for (const [name, stats] of await Promise.all(
        names.splice(0, STATS_IN_FLIGHT).map(inspect),
      )) {
        if (stats?.isDirectory()) yield* this.#walk(`${name}/`, after);
        else if (stats?.isFile() && name > after)
          yield { name, bytes: stats.size, storedMs: Math.floor(stats.mtimeMs), isDeleted: false };
      }
  }

  async *#chunks(
    opened: FileHandle,
    maxBytes: number,
    signal: AbortSignal,
  ): AsyncGenerator<Buffer> {
    await using file = opened;
    try {
      const end = Math.min(maxBytes, (await file.stat()).size);
      for (let at = 0; at < end;) {
        signal.throwIfAborted();
        const buffer = Buffer.allocUnsafe(Math.min(CHUNK_BYTES, end - at));
        const { bytesRead } = await file.read(buffer, 0, buffer.length, at);
        if (bytesRead === 0) return;
        at += bytesRead;
        yield buffer.subarray(0, bytesRead);
      }
    } catch (error) {
      throw this.#failure(error, signal);
    }
  }

  async #requireFolder(): Promise<void> {
    if ((await unlessMissing(stat(this.url))) === undefined)
      throw new Error('the folder does not exist: check the path, and mount or create it');
  }

  async #removeAbandoned(): Promise<void> {
    for await (const { name, storedMs } of this.#walk(`${PARTIAL_FOLDER}/`, ''))
      if (Date.now() - storedMs > ABANDONED_MS) await rm(join(this.url, name), { force: true });
  }

  #failure(cause: unknown, signal: AbortSignal): unknown {
    if (signal.aborted) return signal.reason;
    return new SyncerError('ARCHIVE_STORE', `${this.url}: ${errorText(cause)}`, {}, { cause });
  }
}

function withParents(name: string): string[] {
  return name === '.' ? [] : [...withParents(dirname(name)), name];
}

async function writeDurably(path: string, body: Body): Promise<void> {
  if (!Buffer.isBuffer(body)) await copyFile(body.path, path);
  await using file = await open(path, 'a', 0o600);
  if (Buffer.isBuffer(body)) await file.writeFile(body);
  await file.sync();
}
