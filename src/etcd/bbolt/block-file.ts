import type { FileHandle } from 'node:fs/promises';
import { readFailed, snapshotDamaged } from './errors.ts';

/** A multiple of every page size, so that a page without overflow never spans two blocks. */
export const BLOCK_BYTES = 64 * 1024;
const CACHED_BLOCKS = 256;
/** Each read that continues another, in either direction, is larger by this factor. */
const READ_AHEAD = { factor: 4, maxBlocks: 64 };
/** A scan of leaves is interrupted by the reads of their branches, so several are remembered. */
const RECENT_READS = 8;
const MAX_CACHED_RANGE_BYTES = 1024 * 1024;

type BlockRange = readonly [first: number, end: number];

/**
 * Reads a file through an LRU cache of blocks, up to 16 MiB. Block buffers are never reused, so a
 * view stays valid even after its block is evicted.
 */
export class BlockFile {
  readonly path: string;
  /** Number of readable bytes. The rest of the file is ignored. */
  readonly bytes: number;
  readonly #handle: FileHandle;
  readonly #blocks = new Map<number, Buffer>();
  #recentReads: readonly BlockRange[] = [];

  constructor(path: string, handle: FileHandle, bytes: number) {
    this.path = path;
    this.bytes = bytes;
    this.#handle = handle;
  }

  /** Returns a view of the bytes if they lie in one cached block. Does not update the LRU order. */
  cached(start: number, length: number): Buffer | undefined {
    const number = Math.floor(start / BLOCK_BYTES);
    const at = start - number * BLOCK_BYTES;
    const block = this.#blocks.get(number);
    if (block === undefined || at + length > block.length) return undefined;
    return block.subarray(at, at + length);
  }

  /**
   * Returns a view of a block, or a new buffer if the range spans blocks. Throws SNAPSHOT_READ or
   * SNAPSHOT_DAMAGED.
   */
  async read(start: number, length: number): Promise<Buffer> {
    if (start + length > this.bytes) {
      throw snapshotDamaged(this.path, undefined, `the file ends before byte ${start + length}`);
    }
    if (length > MAX_CACHED_RANGE_BYTES) return await this.readUncached(start, length);
    // Most blocks have been read ahead, and copying them costs far less than another read.
    const parts: Buffer[] = [];
    for (let at = start - (start % BLOCK_BYTES); at < start + length; at += BLOCK_BYTES) {
      const block = await this.#block(at / BLOCK_BYTES);
      parts.push(block.subarray(Math.max(start - at, 0), start + length - at));
    }
    return parts.length === 1 ? (parts[0] as Buffer) : Buffer.concat(parts);
  }

  /** Reads only these bytes, which must lie within `bytes`, into a new buffer. */
  async readUncached(start: number, length: number): Promise<Buffer> {
    const bytes = Buffer.allocUnsafeSlow(length);
    await readExactly(this.path, this.#handle, [bytes], start);
    return bytes;
  }

  async #block(number: number): Promise<Buffer> {
    const cachedBlock = this.#blocks.get(number);
    if (cachedBlock !== undefined) {
      this.#blocks.delete(number);
      this.#blocks.set(number, cachedBlock);
      return cachedBlock;
    }
    const [first, end] = this.#readRange(number);
    const read = Array.from({ length: end - first }, (_, i) => {
      const start = (first + i) * BLOCK_BYTES;
      return Buffer.allocUnsafeSlow(Math.min(BLOCK_BYTES, this.bytes - start));
    });
    this.#recentReads = [...this.#recentReads, [first, end] as const].slice(-RECENT_READS);
    await readExactly(this.path, this.#handle, read, first * BLOCK_BYTES);
    for (const [i, block] of read.entries()) this.#cache(first + i, block);
    return read[number - first] as Buffer;
  }

  /** Returns the range of blocks to read for this one, with read-ahead if access is sequential. */
  #readRange(number: number): BlockRange {
    const blocks = Math.ceil(this.bytes / BLOCK_BYTES);
    for (const [first, end] of this.#recentReads) {
      const count = Math.min(READ_AHEAD.factor * (end - first), READ_AHEAD.maxBlocks);
      if (number === end) return [number, Math.min(number + count, blocks)];
      if (number === first - 1) return [Math.max(first - count, 0), first];
    }
    return [number, number + 1];
  }

  #cache(number: number, block: Buffer): void {
    this.#blocks.delete(number);
    this.#blocks.set(number, block);
    for (const oldest of this.#blocks.keys()) {
      if (this.#blocks.size <= CACHED_BLOCKS) break;
      this.#blocks.delete(oldest);
    }
  }
}

/** Fills the buffers from the file, continuing after short reads. */
export async function readExactly(
  path: string,
  handle: FileHandle,
  buffers: readonly Buffer[],
  start: number,
): Promise<void> {
  let rest = buffers.filter(buffer => buffer.length > 0);
  let position = start;
  while (rest.length > 0) {
    let bytesRead: number;
    try {
      ({ bytesRead } = await handle.readv(rest, position));
    } catch (error) {
      throw readFailed(path, error);
    }
    if (bytesRead === 0)
      throw snapshotDamaged(path, undefined, `the file ends at byte ${position}`);
    position += bytesRead;
    rest = unfilledParts(rest, bytesRead);
  }
}

/** Returns the parts of the buffers that remain unfilled after reading `bytes`. */
function unfilledParts(buffers: readonly Buffer[], bytes: number): Buffer[] {
  let filled = bytes;
  const unfilled: Buffer[] = [];
  for (const buffer of buffers) {
    if (filled >= buffer.length) filled -= buffer.length;
    else {
      unfilled.push(buffer.subarray(filled));
      filled = 0;
    }
  }
  return unfilled;
}
