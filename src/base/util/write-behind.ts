import type { FileHandle } from 'node:fs/promises';
import { writeAll } from './files.ts';

const BUFFER_BYTES = 1024 * 1024;
/** Writeback is started after this many bytes, which leaves little for the final fsync. */
const SYNC_BYTES = 64 * 1024 * 1024;

/** A temporary file is never synced. */
export type Durability = 'durable' | 'temporary';

/**
 * Fills an empty file from small chunks, so that their producer and the disk work at the same time.
 * One buffer is written while the other fills. A failure is thrown by a later call.
 */
export class WriteBehind {
  readonly #file: FileHandle;
  readonly #isDurable: boolean;
  #buffer = Buffer.allocUnsafeSlow(BUFFER_BYTES);
  #spare = Buffer.allocUnsafeSlow(BUFFER_BYTES);
  #used = 0;
  #offset = 0;
  #writing = Promise.resolve();
  #syncing = Promise.resolve();

  constructor(file: FileHandle, durability: Durability = 'durable') {
    this.#file = file;
    this.#isDurable = durability === 'durable';
  }

  /** Calls must not overlap. */
  async write(chunk: Uint8Array): Promise<void> {
    for (let at = 0; at < chunk.length;) {
      const part = chunk.subarray(at, at + BUFFER_BYTES - this.#used);
      this.#buffer.set(part, this.#used);
      this.#used += part.length;
      at += part.length;
      if (this.#used === BUFFER_BYTES) await this.#startWrite();
    }
  }

  /** Writes the rest, and syncs a durable file. */
  async end(): Promise<void> {
    if (this.#used > 0) await this.#startWrite();
    // Linux reports a failed writeback only once, so an earlier sync's result counts too.
    await Promise.all([this.#writing, this.#syncing]);
    if (this.#isDurable) await this.#file.sync();
  }

  async #startWrite(): Promise<void> {
    await this.#writing;
    const bytes = this.#buffer.subarray(0, this.#used);
    this.#writing = awaitedLater(writeAll(this.#file, [bytes], this.#offset));
    [this.#buffer, this.#spare] = [this.#spare, this.#buffer];
    this.#used = 0;
    this.#offset += bytes.length;
    // The transfer does not wait for this, because the sender's database grows while it lasts.
    if (this.#isDurable && this.#offset % SYNC_BYTES === 0)
      this.#syncing = awaitedLater(this.#syncing.then(() => this.#file.datasync()));
  }
}

/** Keeps a rejection from counting as unhandled in the meantime. */
function awaitedLater(work: Promise<void>): Promise<void> {
  work.catch(() => undefined);
  return work;
}
