/**
 * Jute, ZooKeeper's way to write records: numbers of 4 and 8 bytes, big-endian; strings, buffers and lists with their
 * length before them, where -1 stands for null. Nothing is copied: what is read are views of the bytes.
 */

/** No string, buffer or list of a sane ensemble is larger: `jute.maxbuffer` is 1 MB unless somebody raised it. */
export const MAX_LENGTH = 64 * 1024 * 1024;

/** Bytes that are not what their grammar says. */
export class JuteError extends Error {
  override readonly name = 'JuteError';
}

/** The bytes end within a record: the rest may still be on its way. */
export class CutOff extends Error {
  override readonly name = 'CutOff';
  /** The offset that the bytes have to reach at least. */
  readonly end: number;

  constructor(end: number) {
    super('the bytes end within a record');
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

  /** Bytes that are left. */
  get rest(): number {
    return this.bytes.length - this.pos;
  }

  int(): number {
    return this.bytes.readInt32BE(this.#take(4));
  }

  long(): bigint {
    return this.bytes.readBigInt64BE(this.#take(8));
  }

  /** A long that has to be a safe integer of no less than `least`. */
  safe(least = 0): number {
    const at = this.#take(8);
    const value = this.bytes.readInt32BE(at) * 2 ** 32 + this.bytes.readUInt32BE(at + 4);
    if (value < least || !Number.isSafeInteger(value))
      throw new JuteError(`${value} is out of range`);
    return value;
  }

  bool(): boolean {
    return this.bytes[this.#take(1)] !== 0;
  }

  /** Bytes or text; null and empty are one. */
  buffer(): Buffer {
    const length = this.#length();
    const at = this.#take(length);
    return this.bytes.subarray(at, at + length);
  }

  text(): string {
    return this.buffer().toString('utf8');
  }

  /** How many items follow; null is none. */
  count(): number {
    return this.#length();
  }

  skip(count: number): void {
    this.#take(count);
  }

  #length(): number {
    const length = this.int();
    if (length < -1 || length > MAX_LENGTH) throw new JuteError(`impossible length ${length}`);
    return Math.max(0, length);
  }

  #take(count: number): number {
    const at = this.pos;
    if (at + count > this.bytes.length) throw new CutOff(at + count);
    this.pos = at + count;
    return at;
  }
}

/** Puts records together that are sent: few and small. */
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

  /** undefined = null. */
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
