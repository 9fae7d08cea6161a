import { gunzipSync } from 'node:zlib';

/** Each gRPC message is preceded by a compression flag and its length. */
const PREFIX_BYTES = 5;
/** Holds a whole message of a snapshot, which then needs no concatenation. */
const INFLATE_CHUNK_BYTES = 33 * 1024;

/** @param paddingBytes counted as part of the message, and sent after the result */
export function frame(message: Uint8Array, paddingBytes = 0): Buffer {
  const framed = Buffer.allocUnsafe(PREFIX_BYTES + message.length);
  framed.writeUInt8(0);
  framed.writeUInt32BE(message.length + paddingBytes, 1);
  framed.set(message, PREFIX_BYTES);
  return framed;
}

/** Thrown as soon as a length prefix announces more than the limit, before any memory is allocated for the message. */
export class MessageTooLarge extends Error {
  constructor(bytes: number | string, maxBytes: number) {
    // Uses the same text as grpc-js, so that callers recognize the error from either transport.
    super(`Received message larger than max (${bytes} vs ${maxBytes})`);
  }
}

/** Splits the bytes of a gRPC stream into messages. A message that arrives in one chunk is not copied. */
export class FrameReader {
  readonly #maxBytes: number;
  readonly #acceptsGzip: boolean;
  /** The start of a prefix that was split between chunks. */
  #prefix: Buffer | undefined;
  #partial: Buffer | undefined;
  #filled = 0;
  #isCompressed = false;

  /** @param maxBytes limits a message both before and after decompression */
  constructor(maxBytes: number, acceptsGzip = false) {
    this.#maxBytes = maxBytes;
    this.#acceptsGzip = acceptsGzip;
  }

  /** True while a message is only partly received. */
  get isPartial(): boolean {
    return this.#prefix !== undefined || this.#partial !== undefined;
  }

  /** Calls `onMessage` for each message that this chunk completes. */
  push(chunk: Buffer, onMessage: (message: Buffer) => void): void {
    let rest = this.#prefix === undefined ? chunk : Buffer.concat([this.#prefix, chunk]);
    this.#prefix = undefined;
    if (this.#partial !== undefined) {
      const message = this.#partial;
      const copied = rest.copy(message, this.#filled);
      this.#filled += copied;
      if (this.#filled < message.length) return;
      this.#partial = undefined;
      rest = rest.subarray(copied);
      onMessage(this.#decode(message));
    }
    while (rest.length >= PREFIX_BYTES) {
      this.#isCompressed = rest[0] !== 0;
      if (this.#isCompressed && !this.#acceptsGzip)
        throw new Error('received a compressed message, which was not requested');
      const length = rest.readUInt32BE(1);
      if (length > this.#maxBytes) throw new MessageTooLarge(length, this.#maxBytes);
      const end = PREFIX_BYTES + length;
      if (rest.length < end) {
        this.#partial = Buffer.allocUnsafe(length);
        this.#filled = rest.copy(this.#partial, 0, PREFIX_BYTES);
        return;
      }
      onMessage(this.#decode(rest.subarray(PREFIX_BYTES, end)));
      rest = rest.subarray(end);
    }
    if (rest.length > 0) this.#prefix = rest;
  }

  #decode(message: Buffer): Buffer {
    if (!this.#isCompressed) return message;
    try {
      const limits = { maxOutputLength: this.#maxBytes, chunkSize: INFLATE_CHUNK_BYTES };
      const plain = gunzipSync(message, limits);
      // A short message would keep its whole chunk in memory for as long as it is queued.
      return 2 * plain.length < INFLATE_CHUNK_BYTES ? Buffer.from(plain) : plain;
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== 'ERR_BUFFER_TOO_LARGE') throw error;
      throw new MessageTooLarge(`${message.length} in gzip`, this.#maxBytes);
    }
  }
}
