import type { ByteString } from '../../base/model/bytes.ts';
import { EMPTY_BYTES, sliceToByteString } from '../../base/model/bytes.ts';

/** Protobuf wire types (encoding.md of protobuf). */
export const WireType = {
  Varint: 0,
  Fixed64: 1,
  Bytes: 2,
  StartGroup: 3,
  EndGroup: 4,
  Fixed32: 5,
} as const;

/** Stands for all field numbers from here on, which no message has: tags stay small integers. */
const UNKNOWN_FIELD = 2 ** 27;

/** Bytes that are not what their grammar says. The only error that decoding throws. */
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

/** A 64-bit number and its halves, which lie in the machine's order. */
const WHOLE = new BigUint64Array(1);
const HALVES = new Uint32Array(WHOLE.buffer);
const LOW = new Uint8Array(new Uint32Array([1]).buffer)[0] === 1 ? 0 : 1;

/** A cursor over protobuf bytes. It copies nothing: slices share the memory they were cut from. */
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

  /** A field's tag: field number << 3 | wire type. */
  tag(): number {
    const { bytes, pos } = this;
    // Nearly all are of one byte or two, and a value follows.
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

  /** Members take the low 32 bits of a longer field number (gogo-protobuf: int32(wire >> 3)). */
  private longTag(): number {
    this.halves();
    const low = HALVES[LOW] as number;
    const field = ((HALVES[1 - LOW] as number) << 29) | (low >>> 3);
    if (field <= 0) throw new WireError('impossible field tag', this.pos);
    return (Math.min(field, UNKNOWN_FIELD) << 3) | (low & 7);
  }

  /** A varint that must be a safe integer. */
  uint(): number {
    const { bytes, end } = this;
    const start = this.pos;
    let value = 0;
    // Up to 28 bits by integer arithmetic alone. V8 may keep a product as a double, which would then be boxed in every
    // object that stores it, and would invalidate the maps of those objects.
    for (let i = 0; i < 4; i += 1) {
      const pos = start + i;
      if (pos >= end) throw new WireError('varint is cut off', pos);
      const byte = bytes[pos] as number;
      value |= (byte & 0x7f) << (7 * i);
      if (byte < 0x80) {
        this.pos = pos + 1;
        return value;
      }
    }
    return this.uintBeyond(start, value);
  }

  /** A varint of five bytes and more from `start` on; `low` is what the first four hold. */
  private uintBeyond(start: number, low: number): number {
    const { bytes, end } = this;
    let value = low;
    let scale = 2 ** 28;
    for (let i = 4; i < 10; i += 1) {
      const pos = start + i;
      if (pos >= end) throw new WireError('varint is cut off', pos);
      const byte = bytes[pos] as number;
      // Bits beyond the 64th are dropped, as members do.
      value += (byte & (i === 9 ? 1 : 0x7f)) * scale;
      if (byte < 0x80) {
        if (value > Number.MAX_SAFE_INTEGER) throw new WireError('number beyond 2^53', start);
        this.pos = pos + 1;
        return value;
      }
      scale *= 128;
    }
    throw new WireError('varint is longer than 10 bytes', start);
  }

  /** A varint as unsigned 64 bits. */
  uint64(): bigint {
    this.halves();
    return WHOLE[0] as bigint;
  }

  /** Reads a varint into HALVES, and so into WHOLE. */
  private halves(): void {
    const { bytes, end } = this;
    const start = this.pos;
    let low = 0;
    let high = 0;
    for (let i = 0; i < 10; i += 1) {
      const pos = start + i;
      if (pos >= end) throw new WireError('varint is cut off', pos);
      const byte = bytes[pos] as number;
      const bits = byte & 0x7f;
      // Halves of 32 bits: arithmetic with bigints would make one for each step.
      if (i < 5) low |= bits << (7 * i);
      if (i === 4) high = bits >>> 4;
      else if (i > 4) high |= bits << (7 * i - 32);
      if (byte < 0x80) {
        this.pos = pos + 1;
        HALVES[LOW] = low;
        HALVES[1 - LOW] = high;
        return;
      }
    }
    throw new WireError('varint is longer than 10 bytes', start);
  }

  /** A varint as signed 64 bits (proto int64: negatives take ten bytes). */
  int64(): bigint {
    return BigInt.asIntN(64, this.uint64());
  }

  /** A varint as bool: any non-zero is true. */
  bool(): boolean {
    return this.uint64() !== 0n;
  }

  /** An enum or int32: the low 32 bits, signed, as every protobuf library reads it. */
  int32(): number {
    const first = this.bytes[this.pos];
    if (first !== undefined && first < 0x80 && this.pos < this.end) {
      this.pos += 1;
      return first;
    }
    return Number(BigInt.asIntN(32, this.uint64()));
  }

  /** A length-delimited field as a slice of the input. */
  slice(): Uint8Array {
    const end = this.lengthEnd();
    const slice = this.pos === end ? EMPTY_BYTES : this.bytes.subarray(this.pos, end);
    this.pos = end;
    return slice;
  }

  /** A length-delimited field as a byte string (copied). */
  byteString(): ByteString {
    const end = this.lengthEnd();
    const text = sliceToByteString(this.bytes, this.pos, end);
    this.pos = end;
    return text;
  }

  /** A length-delimited field as UTF-8 text; invalid bytes become U+FFFD. */
  text(): string {
    return TEXT.decode(this.slice());
  }

  /** A length-delimited field as a reader of its own. */
  nested(): Reader {
    const end = this.lengthEnd();
    const nested = new Reader(this.bytes, this.pos, end);
    this.pos = end;
    return nested;
  }

  /**
   * Skips the value of an unknown field. Groups are only counted, as members do (gogo-protobuf's skip functions): from
   * 3.5 on members write a client's unknown fields to the log as they came, so we must accept whatever they accept.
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

  /** The wire type of a field in a group. Its number may be any. */
  private innerType(): number {
    this.halves();
    return (HALVES[LOW] as number) & 7;
  }

  private skipValue(type: number): void {
    if (type === WireType.Varint) this.halves();
    else if (type === WireType.Bytes) this.pos = this.lengthEnd();
    else if (type === WireType.Fixed64) this.advance(8);
    else if (type === WireType.Fixed32) this.advance(4);
    else throw new WireError(`wire type ${type} can't start a field`, this.pos);
  }

  /** Fails unless the tag has the wire type that its field number is declared with. */
  expect(tag: number, wireType: number): void {
    if ((tag & 7) !== wireType) {
      throw new WireError(`field ${tag >>> 3} has wire type ${tag & 7}, not ${wireType}`, this.pos);
    }
  }

  /** Reads the length of a length-delimited field, and returns where its value ends. The cursor is then at the value. */
  lengthEnd(): number {
    const length = this.uint();
    const end = this.pos + length;
    if (end > this.end) throw new WireError(`length ${length} goes past the end`, this.pos);
    return end;
  }

  private advance(count: number): void {
    if (this.pos + count > this.end) throw new WireError('fixed-size field is cut off', this.pos);
    this.pos += count;
  }
}

const TEXT = new TextDecoder('utf-8', { ignoreBOM: true });

/** A growing buffer for protobuf bytes. `finish` hands out a copy, so a writer can be used again. */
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

  /** Returns the bytes written without copying: the writer must not be used any more. */
  take(): Uint8Array {
    return this.#bytes.subarray(0, this.#pos);
  }

  /** An unsigned safe integer as varint. */
  uint(value: number): this {
    this.#room(10);
    let rest = value;
    while (rest >= 0x80) {
      this.#bytes[this.#pos++] = (rest % 128) | 0x80;
      rest = Math.floor(rest / 128);
    }
    this.#bytes[this.#pos++] = rest;
    return this;
  }

  /** A 64-bit number as varint; negatives take ten bytes (proto int64). */
  int64(value: bigint): this {
    if (value >= 0n && value <= 0xffff_ffffn) return this.uint(Number(value));
    this.#room(10);
    let rest = BigInt.asUintN(64, value);
    while (rest >= 0x80n) {
      this.#bytes[this.#pos++] = Number(rest & 0x7fn) | 0x80;
      rest >>= 7n;
    }
    this.#bytes[this.#pos++] = Number(rest);
    return this;
  }

  raw(bytes: Uint8Array): this {
    this.#room(bytes.length);
    this.#bytes.set(bytes, this.#pos);
    this.#pos += bytes.length;
    return this;
  }

  /** A byte string, one byte per code unit. */
  rawByteString(text: ByteString): this {
    const length = text.length;
    this.#room(length);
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

  /** Field with a non-negative number; zero is written too (proto2 servers up to 3.6 write it as well). */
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

  #room(count: number): void {
    const needed = this.#pos + count;
    if (needed <= this.#bytes.length) return;
    const grown = new Uint8Array(Math.max(needed, this.#bytes.length * 2));
    grown.set(this.#bytes.subarray(0, this.#pos));
    this.#bytes = grown;
  }
}

const TEXT_ENCODER = new TextEncoder();

/** Bytes a varint takes for an unsigned safe integer. */
export function varintSize(value: number): number {
  let size = 1;
  for (let rest = value; rest >= 0x80; rest = Math.floor(rest / 128)) size += 1;
  return size;
}

/** Bytes a varint takes for a 64-bit number (ten for negatives). */
export function int64Size(value: bigint): number {
  if (value < 0n) return 10;
  let size = 1;
  for (let rest = value; rest >= 0x80n; rest >>= 7n) size += 1;
  return size;
}
