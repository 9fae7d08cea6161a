/**
 * Jute, ZooKeeper's serialization format. Numbers are big-endian, of 4 or 8 bytes. Strings, buffers
 * and lists have a length prefix, where -1 means null. The reader copies nothing: it returns views
 * of its input.
 */

/** Sanity limit for strings, buffers and lists. `jute.maxbuffer` is 1 MB by default. */
export const MAX_LENGTH = 64 * 1024 * 1024;

/** The data is malformed. */
export class JuteError extends Error {
  override readonly name = 'JuteError';
}

/** The data ends in the middle of a record. The rest may still be in flight. */
export class TruncatedRecordError extends Error {
  override readonly name = 'TruncatedRecordError';
  /** The minimum length that the data must have. */
  readonly end: number;

  constructor(end: number) {
    super('the record is truncated');
    this.end = end;
  }
}

export class JuteReader {
  readonly bytes: Buffer;
  pos: number;

  constructor(bytes: Buffer, pos = 0) {
    this.bytes = bytes;
    this.pos = pos;
  }

  get remaining(): number {
    return this.bytes.length - this.pos;
  }

  int(): number {
    return this.bytes.readInt32BE(this.#advance(4));
  }

  long(): bigint {
    return this.bytes.readBigInt64BE(this.#advance(8));
  }

  /** Reads a long that must be a safe integer of at least `min`. */
  safeLong(min = 0): number {
    const at = this.#advance(8);
    const value = this.bytes.readInt32BE(at) * 2 ** 32 + this.bytes.readUInt32BE(at + 4);
    if (value < min || !Number.isSafeInteger(value))
      throw new JuteError(`${value} is out of range`);
    return value;
  }

  bool(): boolean {
    return this.bytes[this.#advance(1)] !== 0;
  }

  /** Reads a buffer or a string as bytes. Null is returned as empty. */
  buffer(): Buffer {
    const length = this.#length();
    const at = this.#advance(length);
    return this.bytes.subarray(at, at + length);
  }

  text(): string {
    return this.buffer().toString('utf8');
  }

  /** Reads the length of a list. Null counts as 0. */
  count(): number {
    return this.#length();
  }

  skip(count: number): void {
    this.#advance(count);
  }

  #length(): number {
    const length = this.int();
    if (length < -1 || length > MAX_LENGTH) throw new JuteError(`invalid length ${length}`);
    return Math.max(0, length);
  }

  #advance(count: number): number {
    const at = this.pos;
    if (at + count > this.bytes.length) throw new TruncatedRecordError(at + count);
    this.pos = at + count;
    return at;
  }
}

/** Encodes outgoing records. They are few and small, so it is not optimized. */
export class JuteWriter {
  readonly #parts: Buffer[] = [];

  int(value: number): this {
    const bytes = Buffer.alloc(4);
    bytes.writeInt32BE(value);
    return this.#add(bytes);
  }

  long(value: bigint): this {
    const bytes = Buffer.alloc(8);
    bytes.writeBigInt64BE(BigInt.asIntN(64, value));
    return this.#add(bytes);
  }

  bool(value: boolean): this {
    return this.#add(Buffer.from([value ? 1 : 0]));
  }

  /** undefined is encoded as null. */
  buffer(value: Uint8Array | undefined): this {
    if (value === undefined) return this.int(-1);
    return this.int(value.length).#add(Buffer.from(value));
  }

  text(value: string): this {
    return this.buffer(Buffer.from(value, 'utf8'));
  }

  finish(): Buffer {
    return Buffer.concat(this.#parts);
  }

  #add(bytes: Buffer): this {
    this.#parts.push(bytes);
    return this;
  }
}
