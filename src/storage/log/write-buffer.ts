const CHUNK_BYTES = 256 * 1024;

/**
 * Allocates space for records and collects them for the next write. Chunks are never moved or
 * reused, so cached entries can remain slices of them.
 */
export class WriteBuffer {
  #chunk = Buffer.allocUnsafeSlow(CHUNK_BYTES);
  /** The bytes of `#chunk` from `#start` to `#pos` are waiting for the next write. */
  #start = 0;
  #pos = 0;
  #earlierChunks: Buffer[] = [];
  #bytes = 0;
  #inFlightBytes = 0;

  /** Bytes waiting for the next write. */
  get bytes(): number {
    return this.#bytes;
  }

  /** Bytes waiting for the next write, plus those of the in-flight write. */
  get unwritten(): number {
    return this.#bytes + this.#inFlightBytes;
  }

  /** Reserves `count` bytes, which the caller must fill immediately. */
  reserve(count: number): { readonly buffer: Buffer; readonly at: number } {
    if (this.#pos + count > this.#chunk.length) {
      if (this.#pos > this.#start)
        this.#earlierChunks.push(this.#chunk.subarray(this.#start, this.#pos));
      this.#chunk = Buffer.allocUnsafeSlow(Math.max(CHUNK_BYTES, count));
      this.#start = 0;
      this.#pos = 0;
    }
    const at = this.#pos;
    this.#pos += count;
    this.#bytes += count;
    return { buffer: this.#chunk, at };
  }

  /** Removes and returns the waiting buffers, in order. */
  take(): Buffer[] {
    const buffers = this.#earlierChunks;
    if (this.#pos > this.#start) buffers.push(this.#chunk.subarray(this.#start, this.#pos));
    this.#earlierChunks = [];
    this.#start = this.#pos;
    this.#inFlightBytes = this.#bytes;
    this.#bytes = 0;
    return buffers;
  }

  /** Records that the buffers from the last `take` are on disk. */
  markWritten(): void {
    this.#inFlightBytes = 0;
  }
}
