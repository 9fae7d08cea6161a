import type { FileHandle } from 'node:fs/promises';
import { writeAll } from '../../base/util/files.ts';
import { type Durability, WriteBehind } from '../../base/util/write-behind.ts';
import { META_PAGES } from './meta.ts';
import { PAGE_HEADER_BYTES } from './page.ts';

/** bbolt's default page size on nearly all machines. bbolt can open files of any page size. */
const DEFAULT_PAGE_SIZE = 4096;

/** A newly allocated page: a header followed by zeros. It must be filled before the next is allocated. */
interface NewPage {
  readonly id: number;
  readonly bytes: Buffer;
}

/** Allocates the pages of a new database sequentially, and buffers them in memory until `flush`. */
export class PageFile {
  readonly pageSize: number;
  readonly #handle: FileHandle;
  readonly #output: WriteBehind;
  /** Zeros, after the pages since the last flush. */
  #buffer: Buffer;
  #used: number;
  #pages: number;

  /** @param firstPage the ID of the page that follows the meta pages in this file */
  constructor(
    handle: FileHandle,
    durability: Durability,
    pageSize = DEFAULT_PAGE_SIZE,
    firstPage = META_PAGES,
  ) {
    this.pageSize = pageSize;
    this.#handle = handle;
    this.#output = new WriteBehind(handle, durability);
    // The meta pages are reserved here and written last.
    this.#used = META_PAGES * pageSize;
    this.#buffer = Buffer.alloc(this.#used);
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

  /** The disk writes while the next pages are filled, so a later call may throw the error. */
  async flush(): Promise<void> {
    await this.#output.write(this.#buffer.subarray(0, this.#used));
    this.#buffer.fill(0, 0, this.#used);
    this.#used = 0;
  }

  /** Writes the remaining pages, then the two meta pages at the start of the file, without a sync. */
  async end(metas: Buffer): Promise<void> {
    await this.flush();
    await this.#output.end();
    await writeAll(this.#handle, [metas], 0);
  }

  #allocate(bytes: number): Buffer {
    this.#used += bytes;
    if (this.#used > this.#buffer.length)
      this.#buffer = Buffer.concat([this.#buffer], 2 * this.#used);
    return this.#buffer.subarray(this.#used - bytes, this.#used);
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
