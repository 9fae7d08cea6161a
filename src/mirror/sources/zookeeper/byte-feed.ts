import { JuteReader, TruncatedRecordError } from './jute.ts';

/**
 * Buffers the unread bytes of a connection. Quorum packets have no length prefix, so only parsing
 * reveals where they end.
 */
export class ByteFeed {
  #chunks: Buffer[] = [];
  #bytes: Buffer = Buffer.alloc(0);
  #pos = 0;
  #chunkBytes = 0;
  /** Minimum size of the next record, counted from `#pos`. */
  #needed = 1;

  push(chunk: Buffer): void {
    this.#chunks.push(chunk);
    this.#chunkBytes += chunk.length;
  }

  /**
   * Parses the next record, or returns undefined if it is incomplete. Its buffers stay valid.
   * Throws JuteError.
   */
  read<T>(parse: (reader: JuteReader) => T): T | undefined {
    if (this.#bytes.length - this.#pos < this.#needed && !this.#join()) return undefined;
    const reader = new JuteReader(this.#bytes, this.#pos);
    try {
      const record = parse(reader);
      this.#pos = reader.pos;
      this.#needed = 1;
      return record;
    } catch (error) {
      if (!(error instanceof TruncatedRecordError)) throw error;
      this.#needed = error.end - this.#pos;
      return this.#join() ? this.read(parse) : undefined;
    }
  }

  /** Appends the received chunks to the unread bytes, once there are enough for the next record. */
  #join(): boolean {
    const left = this.#bytes.length - this.#pos;
    if (this.#chunks.length === 0 || left + this.#chunkBytes < this.#needed) return false;
    this.#bytes =
      left === 0 && this.#chunks.length === 1
        ? (this.#chunks[0] as Buffer)
        : Buffer.concat([this.#bytes.subarray(this.#pos), ...this.#chunks]);
    this.#chunks = [];
    this.#chunkBytes = 0;
    this.#pos = 0;
    return true;
  }
}
