import type { FileHandle } from 'node:fs/promises';
import { PAGE_HEADER_BYTES } from './page.ts';

/** bbolt's page size for a new file on nearly every machine; it reads files of any page size. */
export const PAGE_BYTES = 4096;
/** Pages of meta, which are written last. */
const META_PAGES = 2;
const CHUNK_BYTES = 1024 * 1024;

/** A page to be filled: zeros, but for its header. */
interface NewPage {
  readonly id: number;
  readonly bytes: Buffer;
}

/** The pages of a new database, one behind the other. They wait in memory until `flush`. */
export class PageFile {
  readonly #handle: FileHandle;
  /** Filled, and not in the file yet. */
  #full: Buffer[] = [];
  #chunk = Buffer.alloc(CHUNK_BYTES);
  #used = META_PAGES * PAGE_BYTES;
  #pages = META_PAGES;

  constructor(handle: FileHandle) {
    this.#handle = handle;
  }

  /** Pages so far, which is the number of the next one. */
  get pages(): number {
    return this.#pages;
  }

  /**
   * Allocates the next page with room for `bytes`, header included; more than one page's worth takes overflow pages.
   */
  page(flags: number, count: number, bytes: number): NewPage {
    const pages = Math.ceil(bytes / PAGE_BYTES);
    const room = this.#take(pages * PAGE_BYTES);
    const id = this.#pages;
    this.#pages += pages;
    writeHeader(room, id, flags, count, pages - 1);
    return { id, bytes: room };
  }

  /** Writes the filled chunks to the file. Errors: those of the file system. */
  async flush(): Promise<void> {
    const full = this.#full;
    this.#full = [];
    for (const chunk of full) await this.#handle.writeFile(chunk);
  }

  /** Writes the rest, and the two pages at the beginning. Errors: those of the file system. */
  async end(metas: Buffer): Promise<void> {
    this.#full.push(this.#chunk.subarray(0, this.#used));
    await this.flush();
    await this.#handle.write(metas, 0, metas.length, 0);
  }

  #take(bytes: number): Buffer {
    if (this.#used + bytes > this.#chunk.length) {
      this.#full.push(this.#chunk.subarray(0, this.#used));
      this.#chunk = Buffer.alloc(Math.max(CHUNK_BYTES, bytes));
      this.#used = 0;
    }
    this.#used += bytes;
    return this.#chunk.subarray(this.#used - bytes, this.#used);
  }
}

/** @param overflow how many further pages the page extends over */
export function writeHeader(
  page: Buffer,
  id: number,
  flags: number,
  count: number,
  overflow: number,
): void {
  page.writeBigUInt64LE(BigInt(id), 0);
  page.writeUInt16LE(flags, 8);
  page.writeUInt16LE(count, 10);
  page.writeUInt32LE(overflow, PAGE_HEADER_BYTES - 4);
}
