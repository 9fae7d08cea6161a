import type { FileHandle } from 'node:fs/promises';
import { META_PAGES } from './meta.ts';
import { PAGE_HEADER_BYTES } from './page.ts';

/** bbolt's default page size on nearly all machines. bbolt can open files of any page size. */
const DEFAULT_PAGE_SIZE = 4096;
const CHUNK_BYTES = 1024 * 1024;

/** A newly allocated page: a header followed by zeros. */
interface NewPage {
  readonly id: number;
  readonly bytes: Buffer;
}

/** Allocates the pages of a new database sequentially, and buffers them in memory until `flush`. */
export class PageFile {
  readonly pageSize: number;
  readonly #handle: FileHandle;
  /** Full chunks that have not been written yet. */
  readonly #full: Buffer[] = [];
  #chunk = Buffer.alloc(CHUNK_BYTES);
  #used: number;
  #pages: number;
  #writing = Promise.resolve();

  /** @param firstPage the ID of the page that follows the meta pages in this file */
  constructor(handle: FileHandle, pageSize = DEFAULT_PAGE_SIZE, firstPage = META_PAGES) {
    this.pageSize = pageSize;
    this.#handle = handle;
    // The meta pages are reserved here and written last.
    this.#used = META_PAGES * pageSize;
    this.#pages = firstPage;
  }

  /** Number of pages in the database so far, which is also the next page ID. */
  get pages(): number {
    return this.#pages;
  }

  /**
   * Allocates the next page with room for `bytes`, including the header. Adds overflow pages as
   * needed.
   */
  page(flags: number, count: number, bytes: number): NewPage {
    const pages = Math.ceil(bytes / this.pageSize);
    const buffer = this.#allocate(pages * this.pageSize);
    const id = this.#pages;
    this.#pages += pages;
    writeHeader(buffer, id, flags, count, pages - 1);
    return { id, bytes: buffer };
  }

  /** Writes the full chunks. The last is written while the next fills, so a later call throws its error. */
  async flush(): Promise<void> {
    for (const chunk of this.#full.splice(0)) {
      await this.#writing;
      this.#writing = this.#handle.writeFile(chunk);
      // Until it is awaited, a failure must not count as an unhandled rejection.
      this.#writing.catch(() => undefined);
    }
  }

  /** Writes the remaining pages, then the two meta pages at the start of the file. */
  async end(metas: Buffer): Promise<void> {
    this.#full.push(this.#chunk.subarray(0, this.#used));
    await this.flush();
    await this.#writing;
    await this.#handle.write(metas, 0, metas.length, 0);
  }

  #allocate(bytes: number): Buffer {
    if (this.#used + bytes > this.#chunk.length) {
      this.#full.push(this.#chunk.subarray(0, this.#used));
      this.#chunk = Buffer.alloc(Math.max(CHUNK_BYTES, bytes));
      this.#used = 0;
    }
    this.#used += bytes;
    return this.#chunk.subarray(this.#used - bytes, this.#used);
  }
}

/** @param overflow number of additional pages that the page spans */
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
