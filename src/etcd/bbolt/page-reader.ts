import type { FileHandle } from 'node:fs/promises';
import { readAhead } from '../../base/util/read-ahead.ts';
import { readFailed, snapshotDamaged } from './errors.ts';
import { META_PAGES, type Meta } from './meta.ts';
import { overflowOf } from './page.ts';

/*
 * The leaves of a new database follow each other, and are best read in large pieces. But etcd reuses
 * the pages that compactions free, so those of an old database lie all over its file, and a large
 * piece for each would read the file many times over. The page IDs tell which is the case.
 */

/** Reading across a gap of this size costs less than another call. It also bounds the memory for a page. */
const NEAR_BYTES = 64 * 1024;
/** A multiple of every page size. */
const CHUNK_BYTES = 1024 * 1024;

/** Consecutive pages that one call reads. */
interface Extent {
  readonly first: number;
  end: number;
  /** The wanted pages among them. */
  readonly ids: number[];
}

/** Returns memory of exactly this size, with any contents. */
export type Allocate = (bytes: number) => Buffer;

/**
 * Returns an `Allocate` that hands out the same memory each time. New memory costs more than reading
 * into it: the kernel maps each page, and V8 runs a full collection for every 64 MB.
 */
export function reusedMemory(): Allocate {
  let memory = Buffer.alloc(0);
  return bytes => {
    if (memory.length < bytes) memory = Buffer.allocUnsafeSlow(Math.max(bytes, 2 * memory.length));
    return memory.subarray(0, bytes);
  };
}

/** Reads a database's pages, without validating them. Throws SNAPSHOT_READ or SNAPSHOT_DAMAGED. */
export class PageReader {
  readonly path: string;
  readonly meta: Meta;
  readonly #handle: FileHandle;

  constructor(path: string, handle: FileHandle, meta: Meta) {
    this.path = path;
    this.meta = meta;
    this.#handle = handle;
  }

  async read(first: number, count: number): Promise<Buffer> {
    const { pageSize } = this.meta;
    const bytes = Buffer.allocUnsafeSlow(count * pageSize);
    await readExactly(this.path, this.#handle, bytes, first * pageSize);
    return bytes;
  }

  /**
   * Reads pages concurrently, each with its overflow pages. Those that are large or out of range are
   * left out.
   */
  async readAll(
    ids: readonly number[],
    allocate: Allocate = Buffer.allocUnsafeSlow,
  ): Promise<ReadonlyMap<number, Buffer>> {
    const { pageSize, highWater } = this.meta;
    const extents = extentsOf(ids, this.meta);
    const sizeOf = ({ first, end }: Extent): number => (end - first) * pageSize;
    const memory = allocate(extents.reduce((sum, extent) => sum + sizeOf(extent), 0));
    const pages = new Map<number, Buffer>();
    const read = async ({ first, end, ids }: Extent, bytes: Buffer): Promise<void> => {
      await readExactly(this.path, this.#handle, bytes, first * pageSize);
      for (const id of ids) {
        const at = (id - first) * pageSize;
        const span = overflowOf(bytes, at) + 1;
        if (id + span <= end) pages.set(id, bytes.subarray(at, at + span * pageSize));
        else if (id + span <= highWater && span * pageSize <= NEAR_BYTES)
          pages.set(id, await this.read(id, span));
      }
    };
    let used = 0;
    await Promise.all(
      extents.map(extent => {
        used += sizeOf(extent);
        return read(extent, memory.subarray(used - sizeOf(extent), used));
      }),
    );
    return pages;
  }
}

function extentsOf(ids: readonly number[], { pageSize, highWater }: Meta): Extent[] {
  const extents: Extent[] = [];
  for (const id of ids.toSorted((a, b) => a - b)) {
    if (id < META_PAGES || id >= highWater) continue;
    const last = extents.at(-1);
    if (last !== undefined && (id - last.end) * pageSize < NEAR_BYTES) {
      last.end = id + 1;
      last.ids.push(id);
    } else extents.push({ first: id, end: id + 1, ids: [id] });
  }
  return extents;
}

/**
 * Yields a part of a file in chunks. Each is valid until the next is requested, which is read in the
 * meantime. Throws like a `PageReader`.
 */
export function readRange(
  path: string,
  handle: FileHandle,
  start: number,
  end: number,
): AsyncGenerator<Buffer> {
  async function* chunks(): AsyncGenerator<Buffer> {
    let [memory, spare] = [reusedMemory(), reusedMemory()];
    for (let at = start; at < end; at += CHUNK_BYTES) {
      const chunk = memory(Math.min(CHUNK_BYTES, end - at));
      await readExactly(path, handle, chunk, at);
      yield chunk;
      [memory, spare] = [spare, memory];
    }
  }
  return readAhead(chunks(), 1);
}

/** Fills the buffer from the file, continuing after short reads. */
async function readExactly(
  path: string,
  handle: FileHandle,
  buffer: Buffer,
  start: number,
): Promise<void> {
  for (let at = 0; at < buffer.length;) {
    let bytesRead: number;
    try {
      ({ bytesRead } = await handle.read(buffer, at, buffer.length - at, start + at));
    } catch (error) {
      throw readFailed(path, error);
    }
    if (bytesRead === 0)
      throw snapshotDamaged(path, undefined, `the file ends at byte ${start + at}`);
    at += bytesRead;
  }
}
