import { Reader, WireError, Writer } from './cursor.ts';
import { FrameBuffer } from './frame-buffer.ts';
import { decodeMessage } from './raft-message.ts';
import type { Message } from './types.ts';

/** Room for the part of the message that follows the snapshot data: index, term and member IDs. */
const TAIL_BYTES = 64 * 1024;
const SNAPSHOT = 0x4a;
const DATA = 0x0a;

interface SnapshotMessageLimits {
  /** Maximum number of message bytes to keep in memory. */
  readonly maxKeptBytes: number;
  readonly maxBytes: number;
}

/**
 * Parses the message that precedes the database in a snapshot transfer: u64 length, MsgSnap. 3.4
 * and 3.5 embed their whole v2 store in it, which can be of any size. Only the member list at the
 * start is needed, so the snapshot data of a message larger than `maxKeptBytes` is truncated.
 */
export class SnapshotMessageParser {
  readonly #limits: SnapshotMessageLimits;
  readonly #buffer = new FrameBuffer();
  #length: number | undefined;
  #head: Uint8Array | undefined;
  /** Bytes still to skip between the head and the tail that are kept. */
  #bytesToSkip = 0;

  constructor(limits: SnapshotMessageLimits) {
    this.#limits = limits;
  }

  /** Consumes a chunk, and returns the message once it is complete. Throws WireError. */
  feed(chunk: Uint8Array): Message | undefined {
    this.#buffer.push(chunk);
    this.#length ??= this.#buffer.takeLength(this.#limits.maxBytes, 'snapshot message length');
    if (this.#length === undefined) return undefined;
    if (this.#length > this.#limits.maxKeptBytes) return this.#takeTruncated(this.#length);
    const frame = this.#buffer.take(this.#length);
    if (frame === undefined) return undefined;
    if (frame.length > TAIL_BYTES) findData(frame, frame.length);
    return decodeMessage(new Reader(frame));
  }

  /** Returns the buffered bytes that follow the message. */
  rest(): Uint8Array | undefined {
    return this.#buffer.take(this.#buffer.length);
  }

  #takeTruncated(length: number): Message | undefined {
    const { maxKeptBytes } = this.#limits;
    if (this.#head === undefined) {
      this.#head = this.#buffer.take(maxKeptBytes - TAIL_BYTES);
      if (this.#head === undefined) return undefined;
      this.#bytesToSkip = length - maxKeptBytes;
    }
    const skipped = Math.min(this.#bytesToSkip, this.#buffer.length);
    this.#buffer.take(skipped);
    this.#bytesToSkip -= skipped;
    const tail = this.#bytesToSkip > 0 ? undefined : this.#buffer.take(TAIL_BYTES);
    return tail === undefined ? undefined : decodeTruncated(this.#head, tail, length);
  }
}

/**
 * Decodes a message from its head and tail. The missing middle must lie within the snapshot data.
 */
function decodeTruncated(head: Uint8Array, tail: Uint8Array, length: number): Message {
  const { start, dataStart, dataEnd, end } = findData(head, length);
  const tailStart = length - tail.length;
  const rest = new Writer()
    .raw(head.subarray(0, start))
    .bytesField(9, tail.subarray(dataEnd - tailStart, end - tailStart))
    .raw(tail.subarray(end - tailStart));
  const message = decodeMessage(new Reader(rest.take()));
  const { snapshot } = message;
  if (snapshot === undefined) return message;
  return { ...message, snapshot: { ...snapshot, data: head.subarray(dataStart) } };
}

/**
 * Locates the snapshot within a long message, and the data within the snapshot. Everything except
 * the data must be short: any client can send millions of tiny fields, which would take seconds to
 * decode. Throws WireError.
 */
function findData(head: Uint8Array, length: number) {
  const reader = new Reader(head, 0, Math.min(head.length, TAIL_BYTES));
  let start = 0;
  for (let tag = reader.tag(); tag !== SNAPSHOT; tag = reader.tag()) {
    reader.skip(tag);
    start = reader.pos;
  }
  const end = reader.uint() + reader.pos;
  const hasData = reader.tag() === DATA;
  const dataEnd = reader.uint() + reader.pos;
  if (!hasData || dataEnd < length - TAIL_BYTES || end < dataEnd || end > length) {
    throw new WireError('message is too long outside its snapshot data', reader.pos);
  }
  return { start, dataStart: reader.pos, dataEnd, end };
}
