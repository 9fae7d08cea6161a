/**
 * etcd keys are byte sequences, ordered as unsigned bytes. JavaScript maps need string keys, so
 * within the process a key is a {@link ByteString}, with one UTF-16 code unit (0..255) per byte.
 * Comparing two of them with `<` gives etcd's order, which no other string encoding guarantees.
 */
declare const byteString: unique symbol;

/** A string that holds one byte per code unit; `<` orders it as unsigned bytes. */
export type ByteString = string & { readonly [byteString]: true };

export const EMPTY_BYTES: Uint8Array = new Uint8Array(0);

/**
 * Allocates zeroed bytes outside V8's heap, for data that may be a password. V8 keeps arrays of up
 * to 64 bytes on its heap, and leaves a copy there when such an array is sliced or handed to other
 * code.
 */
export function allocateOffHeap(length: number): Uint8Array {
  return new Uint8Array(new ArrayBuffer(length));
}

/**
 * Reads a big-endian uint64 at offset `at`, without a bounds check. Values above 2^53 are rounded.
 */
export function uint64At(bytes: Uint8Array, at: number): number {
  const high = uint32At(bytes, at);
  const low = uint32At(bytes, at + 4);
  // Skip the multiplication if possible, so that V8 keeps a small number as an integer (see
  // Reader.uint).
  return high === 0 ? low : high * 2 ** 32 + low;
}

/** Reads a big-endian uint48 at offset `at`, without a bounds check. */
export function uint48At(bytes: Uint8Array, at: number): number {
  const high = ((bytes[at] as number) << 8) | (bytes[at + 1] as number);
  const low = uint32At(bytes, at + 2);
  return high === 0 ? low : high * 2 ** 32 + low;
}

function uint32At(bytes: Uint8Array, at: number): number {
  const [a, b] = [bytes[at] as number, bytes[at + 1] as number];
  const [c, d] = [bytes[at + 2] as number, bytes[at + 3] as number];
  return ((a << 24) | (b << 16) | (c << 8) | d) >>> 0;
}

/** Copies bytes into a byte string. */
export function toByteString(bytes: Uint8Array): ByteString {
  return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength).toString(
    'latin1',
  ) as ByteString;
}

/**
 * Copies `bytes[start..end)` into a byte string without allocating a view first. Meant for the hot
 * path.
 */
export function sliceToByteString(bytes: Uint8Array, start: number, end: number): ByteString {
  return latin1Slice.call(bytes, start, end) as ByteString;
}

/** The Node.js function behind Buffer.toString. It works on any Uint8Array. */
const { latin1Slice } = Buffer.prototype as unknown as {
  readonly latin1Slice: (this: Uint8Array, start: number, end: number) => string;
};

/** Copies a byte string into a new buffer. */
export function fromByteString(text: ByteString): Buffer {
  return Buffer.from(text, 'latin1');
}

/** Returns the fields that name a key in JSON. `key` is for reading. It is inexact if the key is not UTF-8. */
export function keyFields(key: ByteString): { key: string; key_base64: string } {
  const bytes = fromByteString(key);
  return { key: bytes.toString('utf8'), key_base64: bytes.toString('base64') };
}

/** Encodes text, such as an option value, as UTF-8 in a byte string. */
export function utf8ToByteString(text: string): ByteString {
  return toByteString(Buffer.from(text, 'utf8'));
}

/** Compares as unsigned bytes and returns -1, 0 or 1. A prefix sorts first. */
export function compareBytes(a: Uint8Array, b: Uint8Array): number {
  return Buffer.compare(a, b);
}

/**
 * Encodes an int64 as 8 big-endian bytes in two's complement. The results sort as unsigned numbers.
 */
export function int64ToByteString(value: bigint): ByteString {
  const bytes = Buffer.allocUnsafe(8);
  bytes.writeBigInt64BE(BigInt.asIntN(64, value));
  return bytes.toString('latin1') as ByteString;
}

/**
 * Returns the first key after all keys with this prefix, by incrementing its last byte below 0xff;
 * undefined if there is no such key (clientv3 GetPrefixRangeEnd).
 */
export function prefixEnd(prefix: ByteString): ByteString | undefined {
  for (let i = prefix.length - 1; i >= 0; i -= 1) {
    const code = prefix.charCodeAt(i);
    if (code < 0xff) return (prefix.slice(0, i) + String.fromCharCode(code + 1)) as ByteString;
  }
  return undefined;
}
