import { allocateOffHeap, uint64At } from '../../base/model/bytes.ts';
import { Reader, WireError } from './cursor.ts';

/**
 * Buffers the chunks of a stream and returns byte ranges of a requested length. A range within one
 * chunk is returned as a slice. A range that spans chunks is copied once, when it is complete, and
 * nothing is scanned twice. The originals of copied bytes are zeroed, because they may hold a
 * password and redaction only reaches the copy.
 *
 * The buffer takes ownership of each chunk: the caller must not read or modify it afterwards.
 * Node's sockets allocate a new buffer for every read.
 */
export class FrameBuffer {
  readonly #chunks: Uint8Array[] = [];
  #head = 0;
  /** Offset of the next byte in the first chunk. */
  #offset = 0;
  #length = 0;

  /** Number of buffered bytes. */
  get length(): number {
    return this.#length;
  }

  push(chunk: Uint8Array): void {
    if (chunk.length === 0) return;
    this.#chunks.push(chunk);
    this.#length += chunk.length;
  }

  /** Consumes `count` bytes. Returns undefined if fewer are buffered. */
  take(count: number): Uint8Array | undefined {
    if (count > this.#length) return undefined;
    const first = this.#chunks[this.#head];
    if (first === undefined) return new Uint8Array(0);
    if (first.length - this.#offset >= count) {
      const slice = first.subarray(this.#offset, this.#offset + count);
      this.#consume(count);
      return slice;
    }
    const joined = allocateOffHeap(count);
    let filled = 0;
    while (filled < count) {
      const chunk = this.#chunks[this.#head] as Uint8Array;
      const part = Math.min(count - filled, chunk.length - this.#offset);
      const source = chunk.subarray(this.#offset, this.#offset + part);
      joined.set(source, filled);
      source.fill(0);
      filled += part;
      this.#consume(part);
    }
    return joined;
  }

  /** Like `take`, but returns a reader for the bytes, which is cheaper to create than a slice. */
  takeReader(count: number): Reader | undefined {
    const first = this.#chunks[this.#head];
    if (first === undefined || first.length - this.#offset < count) {
      const joined = this.take(count);
      return joined === undefined ? undefined : new Reader(joined);
    }
    const reader = new Reader(first, this.#offset, this.#offset + count);
    this.#consume(count);
    return reader;
  }

  /**
   * Consumes a big-endian u64. Returns undefined if fewer than 8 bytes are buffered. Throws
   * WireError if the value exceeds `limit`.
   */
  takeLength(limit: number, label: string): number | undefined {
    const value = this.#takeUint64();
    if (value !== undefined && value > limit) {
      throw new WireError(`${label} of ${value} exceeds the limit of ${limit}`, 0);
    }
    return value;
  }

  /**
   * Loses precision above 2^53. Reads in place where possible, because creating an 8-byte view
   * costs more than the read.
   */
  #takeUint64(): number | undefined {
    const first = this.#chunks[this.#head];
    if (first === undefined || first.length - this.#offset < 8) {
      const joined = this.take(8);
      return joined === undefined ? undefined : uint64At(joined, 0);
    }
    const value = uint64At(first, this.#offset);
    this.#consume(8);
    return value;
  }

  /** Advances the cursor by `count` bytes, which must all be in the first chunk. */
  #consume(count: number): void {
    this.#offset += count;
    this.#length -= count;
    const first = this.#chunks[this.#head];
    if (first !== undefined && this.#offset === first.length) {
      this.#offset = 0;
      this.#chunks[this.#head] = EMPTY;
      this.#head += 1;
      if (this.#head > 64 || this.#head === this.#chunks.length) {
        this.#chunks.splice(0, this.#head);
        this.#head = 0;
      }
    }
  }
}

const EMPTY = new Uint8Array(0);
