/** Each gRPC message is preceded by a compression flag and its length. */
const PREFIX_BYTES = 5;

export function frame(message: Uint8Array): Buffer {
  const framed = Buffer.allocUnsafe(PREFIX_BYTES + message.length);
  framed.writeUInt8(0);
  framed.writeUInt32BE(message.length, 1);
  framed.set(message, PREFIX_BYTES);
  return framed;
}

/** Thrown as soon as a length prefix announces more than the limit, before any memory is allocated for the message. */
export class MessageTooLarge extends Error {
  constructor(bytes: number, maxBytes: number) {
    // Uses the same text as grpc-js, so that callers recognize the error from either transport.
    super(`Received message larger than max (${bytes} vs ${maxBytes})`);
  }
}

/** Splits the bytes of a gRPC stream into messages. A message that arrives in one chunk is not copied. */
export class FrameReader {
  readonly #maxBytes: number;
  /** The start of a prefix that was split between chunks. */
  #prefix: Buffer | undefined;
  #partial: Buffer | undefined;
  #filled = 0;

  constructor(maxBytes: number) {
    this.#maxBytes = maxBytes;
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
      onMessage(message);
    }
    while (rest.length >= PREFIX_BYTES) {
      if (rest[0] !== 0) throw new Error('received a compressed message, which was not requested');
      const length = rest.readUInt32BE(1);
      if (length > this.#maxBytes) throw new MessageTooLarge(length, this.#maxBytes);
      const end = PREFIX_BYTES + length;
      if (rest.length < end) {
        this.#partial = Buffer.allocUnsafe(length);
        this.#filled = rest.copy(this.#partial, 0, PREFIX_BYTES);
        return;
      }
      onMessage(rest.subarray(PREFIX_BYTES, end));
      rest = rest.subarray(end);
    }
    if (rest.length > 0) this.#prefix = rest;
  }
}
