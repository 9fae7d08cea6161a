import { randomUUID } from 'node:crypto';
import { readdir, rename, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { makeDirectory } from '../../../base/util/files.ts';
import type { RunJob, SealedBase } from '../../record/base-jobs.ts';

/** A file that is deleted when it is disposed of. */
export interface SpooledFile extends AsyncDisposable {
  readonly path: string;
}

export interface SealedFile extends SealedBase {
  readonly path: string;
}

/** A folder for the bases on their way to the store. A child process writes them. */
export class Spool {
  readonly #dir: string;
  readonly #root: string;
  readonly #runJob: RunJob;

  /** @param root the local history */
  constructor(dir: string, root: string, runJob: RunJob) {
    this.#dir = dir;
    this.#root = root;
    this.#runJob = runJob;
  }

  /** Deletes all files but the sealed base with this checksum, and returns that one if it is there. */
  async clear(sha256: string | undefined): Promise<string | undefined> {
    await makeDirectory(this.#dir);
    const names = await readdir(this.#dir);
    for (const name of names.filter(each => each !== sha256))
      await rm(join(this.#dir, name), { recursive: true, force: true });
    return sha256 !== undefined && names.includes(sha256) ? join(this.#dir, sha256) : undefined;
  }

  /** Writes the data of the local timeline in `dir`, as of entry `index`. */
  async replay(
    dir: string,
    index: number,
    signal: AbortSignal,
  ): Promise<SpooledFile & { readonly revision: number }> {
    const path = join(this.#dir, `${randomUUID()}.db`);
    const job = { kind: 'replay', root: this.#root, dir, index, out: path } as const;
    const { revision } = await this.#runJob(job, signal);
    return { path, revision, [Symbol.asyncDispose]: () => rm(path, { force: true }) };
  }

  /** The result is named by its checksum, so that its upload can continue after a restart. */
  async seal(
    file: string,
    recipients: readonly string[],
    signal: AbortSignal,
  ): Promise<SealedFile> {
    const out = join(this.#dir, randomUUID());
    const job = { kind: 'seal', root: this.#root, file, recipients, out } as const;
    const sealed = await this.#runJob(job, signal);
    const path = join(this.#dir, sealed.sha256);
    await rename(out, path);
    return { ...sealed, path };
  }
}
