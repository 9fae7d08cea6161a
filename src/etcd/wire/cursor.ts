import type { ByteString } from '../../base/model/bytes.ts';
import { EMPTY_BYTES, sliceToByteString } from '../../base/model/bytes.ts';

/** Protobuf wire types. */
export const WireType = {
  Varint: 0,
  Fixed64: 1,
  Bytes: 2,
  StartGroup: 3,
  EndGroup: 4,
  Fixed32: 5,
} as const;

/**
 * Larger field numbers, which no message uses, are clamped to this so that tags stay small
 * integers.
 */
const UNKNOWN_FIELD = 2 ** 27;

/** Malformed input. This is the only error that decoders throw. */
export class WireError extends Error {
  readonly code: 'WIRE_MALFORMED' | 'WIRE_EMPTY_REQUEST';
  readonly offset: number;

  constructor(message: string, offset: number, code: WireError['code'] = 'WIRE_MALFORMED') {
    super(`${message} at byte ${offset}`);
    this.name = 'WireError';
    this.code = code;
    this.offset = offset;
  }
}

/** Scratch space for one 64-bit number, also viewed as two 32-bit halves in native byte order. */
const SCRATCH = new BigUint64Array(1);
const SCRATCH_HALVES = new Uint32Array(SCRATCH.buffer);
const LOW = new Uint8Array(new Uint32Array([1]).buffer)[0] === 1 ? 0 : 1;

/** A cursor over protobuf bytes. It does not copy: slices share memory with the input. */
export class Reader {
  readonly bytes: Uint8Array;
  pos: number;
  readonly end: number;

  constructor(bytes: Uint8Array, start = 0, end = bytes.length) {
    this.bytes = bytes;
    this.pos = start;
    this.end = end;
  }

  get done(): boolean {
    return this.pos >= this.end;
  }

  /** Reads a tag: field number << 3 | wire type. */
  tag(): number {
    const { bytes, pos } = this;
    // Fast path: nearly all tags are one or two bytes long and are followed by a value.
    if (pos + 1 < this.end) {
      const first = bytes[pos] as number;
      const second = bytes[pos + 1] as number;
      if (first >= 8 && first < 0x80) {
        this.pos = pos + 1;
        return first;
      }
      if (first >= 0x80 && second > 0 && second < 0x80) {
        this.pos = pos + 2;
        return (first & 0x7f) | (second << 7);
      }
    }
    return this.longTag();
  }

  /**
   * Like etcd, keeps only the low 32 bits of an oversized field number (gogo-protobuf: int32(wire
   * >> 3)).
   */
  private longTag(): number {
    this.readScratch();
    const low = SCRATCH_HALVES[LOW] as number;
    const field = ((SCRATCH_HALVES[1 - LOW] as number) << 29) | (low >>> 3);
    if (field <= 0) throw new WireError('invalid field tag', this.pos);
    return (Math.min(field, UNKNOWN_FIELD) << 3) | (low & 7);
  }

  /** Reads a varint that must be a safe integer. */
  uint(): number {
    const { bytes, end } = this;
    const start = this.pos;
    let value = 0;
    // Use only integer arithmetic for the first 28 bits. V8 may store a product as a double, which
    // would be boxed in every object that holds it and would invalidate those objects' hidden
    // classes.
    for (let i = 0; i < 4; i += 1) {
      const pos = start + i;
      if (pos >= end) throw new WireError('varint is truncated', pos);
      const byte = bytes[pos] as number;
      value |= (byte & 0x7f) << (7 * i);
      if (byte < 0x80) {
        this.pos = pos + 1;
        return value;
      }
    }
    return this.longUint(start, value);
  }

  /**
   * Finishes reading a varint of five or more bytes at `start`. `low` is the value of its first
   * four bytes.
   */
  private longUint(start: number, low: number): number {
    const { bytes, end } = this;
    let value = low;
    let scale = 2 ** 28;
    for (let i = 4; i < 10; i += 1) {
      const pos = start + i;
      if (pos >= end) throw new WireError('varint is truncated', pos);
      const byte = bytes[pos] as number;
      // Drop bits beyond the 64th, as etcd does.
      value += (byte & (i === 9 ? 1 : 0x7f)) * scale;
      if (byte < 0x80) {
        if (value > Number.MAX_SAFE_INTEGER) throw new WireError('number exceeds 2^53', start);
        this.pos = pos + 1;
        return value;
      }
      scale *= 128;
    }
    throw new WireError('varint is longer than 10 bytes', start);
  }

  /** Reads a varint as an unsigned 64-bit integer. */
  uint64(): bigint {
    this.readScratch();
    return SCRATCH[0] as bigint;
  }

  /** Reads a varint into the scratch space. */
  private readScratch(): void {
    const { bytes, end } = this;
    const start = this.pos;
    let low = 0;
    let high = 0;
    for (let i = 0; i < 10; i += 1) {
      const pos = start + i;
      if (pos >= end) throw new WireError('varint is truncated', pos);
      const byte = bytes[pos] as number;
      const bits = byte & 0x7f;
      // Accumulate in 32-bit halves, because bigint arithmetic would allocate for every byte.
      if (i < 5) low |= bits << (7 * i);
      if (i === 4) high = bits >>> 4;
      else if (i > 4) high |= bits << (7 * i - 32);
      if (byte < 0x80) {
        this.pos = pos + 1;
        SCRATCH_HALVES[LOW] = low;
        SCRATCH_HALVES[1 - LOW] = high;
        return;
      }
    }
    throw new WireError('varint is longer than 10 bytes', start);
  }

  /** Reads a varint as a signed 64-bit integer (proto int64: negative values take ten bytes). */
  int64(): bigint {
    return BigInt.asIntN(64, this.uint64());
  }

  /** Any non-zero varint is true. */
  bool(): boolean {
    return this.uint64() !== 0n;
  }

  /** Reads an enum or int32 from the low 32 bits, signed, as every protobuf library does. */
  int32(): number {
    const first = this.bytes[this.pos];
    if (first !== undefined && first < 0x80 && this.pos < this.end) {
      this.pos += 1;
      return first;
    }
    return Number(BigInt.asIntN(32, this.uint64()));
  }

  /** Reads a length-delimited field as a slice of the input. */
  slice(): Uint8Array {
    const end = this.lengthEnd();
    const slice = this.pos === end ? EMPTY_BYTES : this.bytes.subarray(this.pos, end);
    this.pos = end;
    return slice;
  }

  /** Reads a length-delimited field as a byte string, which is a copy. */
  byteString(): ByteString {
    const end = this.lengthEnd();
    const text = sliceToByteString(this.bytes, this.pos, end);
    this.pos = end;
    return text;
  }

  /** Reads a length-delimited field as UTF-8 text. Invalid bytes become U+FFFD. */
  text(): string {
    return TEXT.decode(this.slice());
  }

  /** Returns a reader for a length-delimited field. */
  nested(): Reader {
    const end = this.lengthEnd();
    const nested = new Reader(this.bytes, this.pos, end);
    this.pos = end;
    return nested;
  }

  /**
   * Skips the value of an unknown field. For groups only the depth is tracked, as in
   * gogo-protobuf's skip functions. From 3.5 on, members write a client's unknown fields to the log
   * unchanged, so this must accept everything that they accept.
   */
  skip(tag: number): void {
    let depth = 0;
    for (let type = tag & 7; ; type = this.innerType()) {
      if (type === WireType.StartGroup) depth += 1;
      else if (type === WireType.EndGroup && depth > 0) depth -= 1;
      else this.skipValue(type);
      if (depth === 0) return;
    }
  }

  /** Reads the wire type of a field inside a group. Any field number is accepted. */
  private innerType(): number {
    this.readScratch();
    return (SCRATCH_HALVES[LOW] as number) & 7;
  }

  private skipValue(type: number): void {
    if (type === WireType.Varint) this.readScratch();
    else if (type === WireType.Bytes) this.pos = this.lengthEnd();
    else if (type === WireType.Fixed64) this.advance(8);
    else if (type === WireType.Fixed32) this.advance(4);
    else throw new WireError(`wire type ${type} cannot start a field`, this.pos);
  }

  /** Throws unless the tag has the expected wire type. */
  expect(tag: number, wireType: number): void {
    if ((tag & 7) !== wireType) {
      throw new WireError(
        `field ${tag >>> 3} has wire type ${tag & 7}, expected ${wireType}`,
        this.pos,
      );
    }
  }

  /**
   * Reads a length prefix and returns the offset at which the value ends. Leaves the cursor at the
   * start of the value.
   */
  lengthEnd(): number {
    const length = this.uint();
    const end = this.pos + length;
    if (end > this.end)
      throw new WireError(`length ${length} exceeds the remaining input`, this.pos);
    return end;
  }

  private advance(count: number): void {
    if (this.pos + count > this.end) throw new WireError('fixed-size field is truncated', this.pos);
    this.pos += count;
  }
}

const TEXT = new TextDecoder('utf-8', { ignoreBOM: true });

/** A growable buffer for protobuf output. `finish` returns a copy, so a writer can be reused. */
export class Writer {
  #bytes: Uint8Array;
  #pos = 0;

  constructor(capacity = 256) {
    this.#bytes = new Uint8Array(capacity);
  }

  get length(): number {
    return this.#pos;
  }

  reset(): void {
    this.#pos = 0;
  }

  /** Returns a copy of the bytes written. */
  finish(): Uint8Array {
    return this.#bytes.slice(0, this.#pos);
  }

  /** Returns the bytes written, without copying. The writer must not be used afterwards. */
  take(): Uint8Array {
    return this.#bytes.subarray(0, this.#pos);
  }

  /** Writes an unsigned safe integer as a varint. */
  uint(value: number): this {
    this.#reserve(10);
    let rest = value;
    while (rest >= 0x80) {
      this.#bytes[this.#pos++] = (rest % 128) | 0x80;
      rest = Math.floor(rest / 128);
    }
    this.#bytes[this.#pos++] = rest;
    return this;
  }

  /** Writes a 64-bit integer as a varint. Negative values take ten bytes (proto int64). */
  int64(value: bigint): this {
    if (value >= 0n && value <= 0xffff_ffffn) return this.uint(Number(value));
    this.#reserve(10);
    let rest = BigInt.asUintN(64, value);
    while (rest >= 0x80n) {
      this.#bytes[this.#pos++] = Number(rest & 0x7fn) | 0x80;
      rest >>= 7n;
    }
    this.#bytes[this.#pos++] = Number(rest);
    return this;
  }

  raw(bytes: Uint8Array): this {
    this.#reserve(bytes.length);
    this.#bytes.set(bytes, this.#pos);
    this.#pos += bytes.length;
    return this;
  }

  /** Writes a byte string, one byte per code unit. */
  rawByteString(text: ByteString): this {
    const length = text.length;
    this.#reserve(length);
    const bytes = this.#bytes;
    const pos = this.#pos;
    if (length < 64) {
      for (let i = 0; i < length; i += 1) bytes[pos + i] = text.charCodeAt(i);
    } else {
      Buffer.from(bytes.buffer, bytes.byteOffset + pos, length).write(text, 'latin1');
    }
    this.#pos += length;
    return this;
  }

  /** Writes a non-negative numeric field, even if it is zero, as etcd does up to 3.6 (proto2). */
  uintField(field: number, value: number): this {
    return this.uint(field * 8).uint(value);
  }

  int64Field(field: number, value: bigint): this {
    return this.uint(field * 8).int64(value);
  }

  boolField(field: number, value: boolean): this {
    return this.uint(field * 8).uint(value ? 1 : 0);
  }

  bytesField(field: number, bytes: Uint8Array): this {
    return this.uint(field * 8 + 2)
      .uint(bytes.length)
      .raw(bytes);
  }

  byteStringField(field: number, text: ByteString): this {
    return this.uint(field * 8 + 2)
      .uint(text.length)
      .rawByteString(text);
  }

  textField(field: number, text: string): this {
    return this.bytesField(field, TEXT_ENCODER.encode(text));
  }

  #reserve(count: number): void {
    const needed = this.#pos + count;
    if (needed <= this.#bytes.length) return;
    const grown = new Uint8Array(Math.max(needed, this.#bytes.length * 2));
    grown.set(this.#bytes.subarray(0, this.#pos));
    this.#bytes = grown;
  }
}

const TEXT_ENCODER = new TextEncoder();

/** Encoded size of an unsigned safe integer, in bytes. */
export function varintSize(value: number): number {
  let size = 1;
  for (let rest = value; rest >= 0x80; rest = Math.floor(rest / 128)) size += 1;
  return size;
}

/** Encoded size of a 64-bit integer, in bytes. Negative values take ten. */
export function int64Size(value: bigint): number {
  if (value < 0n) return 10;
  let size = 1;
  for (let rest = value; rest >= 0x80n; rest >>= 7n) size += 1;
  return size;
}
