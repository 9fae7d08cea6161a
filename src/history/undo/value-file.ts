import { readSync } from 'node:fs';
import { type FileHandle, open } from 'node:fs/promises';
import { join } from 'node:path';
import { SyncerError } from '../../base/errors/errors.ts';
import { WriteBehind } from '../../base/util/write-behind.ts';
import type { Workspace } from '../replay/workspace.ts';

export interface ValueLocation {
  readonly offset: number;
  readonly length: number;
}

/** A temporary file with the values that a plan writes, since there can be gigabytes. */
export class ValueFile implements AsyncDisposable {
  readonly #workspace: Workspace;
  readonly #file: FileHandle;
  readonly #writer: WriteBehind;
  #bytes = 0;

  private constructor(workspace: Workspace, file: FileHandle) {
    this.#workspace = workspace;
    this.#file = file;
    this.#writer = new WriteBehind(file, 'temporary');
  }

  static async create(workspace: Workspace): Promise<ValueFile> {
    return new ValueFile(workspace, await open(join(workspace.dir, 'old-values'), 'w+', 0o600));
  }

  async append(value: Uint8Array): Promise<ValueLocation> {
    const offset = this.#bytes;
    this.#bytes += value.length;
    await this.#workspace.keepSpace();
    await this.#writer.write(value);
    return { offset, length: value.length };
  }

  /** Must precede the first read. */
  async end(): Promise<void> {
    await this.#writer.end();
  }

  /** Synchronous, because a read from the page cache costs less than a task for the thread pool. */
  read({ offset, length }: ValueLocation): Buffer {
    const value = Buffer.allocUnsafe(length);
    if (readSync(this.#file.fd, value, 0, length, offset) === length) return value;
    throw new SyncerError('HISTORY_WORK_DIR', 'the temporary file of old values was truncated');
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#file.close();
  }
}
