import { Reader, WireError, Writer } from './cursor.ts';
import { FrameBuffer } from './frame-buffer.ts';
import { decodeMessage } from './raft-message.ts';
import type { Message } from './types.ts';

/** Room for the end of a message after its snapshot's data: index, term and the IDs of all members. */
const TAIL_BYTES = 64 * 1024;
const SNAPSHOT = 0x4a;
const DATA = 0x0a;

interface SnapshotFrontLimits {
  /** How much of the message is kept. */
  readonly maxKeptBytes: number;
  readonly maxBytes: number;
}

/**
 * Parses the message in front of a database: u64 length, MsgSnap. Members of 3.4 and 3.5 put their whole v2 store into
 * it, of any size. We need only the members at its beginning, so the data of a message above `maxKeptBytes` is cut short.
 */
export class SnapshotFront {
  readonly #limits: SnapshotFrontLimits;
  readonly #buffer = new FrameBuffer();
  #length: number | undefined;
  #head: Uint8Array | undefined;
  /** Bytes still to be skipped between the kept head and tail of the message. */
  #unwanted = 0;

  constructor(limits: SnapshotFrontLimits) {
    this.#limits = limits;
  }

  /** Takes a chunk, and returns the message once it is complete. Errors: WireError. */
  take(chunk: Uint8Array): Message | undefined {
    this.#buffer.push(chunk);
    this.#length ??= this.#buffer.takeLength(this.#limits.maxBytes, 'snapshot message length');
    if (this.#length === undefined) return undefined;
    if (this.#length > this.#limits.maxKeptBytes) return this.#takeEnds(this.#length);
    const frame = this.#buffer.take(this.#length);
    if (frame === undefined) return undefined;
    if (frame.length > TAIL_BYTES) findData(frame, frame.length);
    return decodeMessage(new Reader(frame));
  }

  /** Returns the bytes that came after the message. */
  rest(): Uint8Array | undefined {
    return this.#buffer.take(this.#buffer.length);
  }

  #takeEnds(length: number): Message | undefined {
    const { maxKeptBytes } = this.#limits;
    if (this.#head === undefined) {
      this.#head = this.#buffer.take(maxKeptBytes - TAIL_BYTES);
      if (this.#head === undefined) return undefined;
      this.#unwanted = length - maxKeptBytes;
    }
    const passed = Math.min(this.#unwanted, this.#buffer.length);
    this.#buffer.take(passed);
    this.#unwanted -= passed;
    const tail = this.#unwanted > 0 ? undefined : this.#buffer.take(TAIL_BYTES);
    return tail === undefined ? undefined : decodeEnds(this.#head, tail, length);
  }
}

/** Decodes a message of which everything but a part of its snapshot's data is there. */
function decodeEnds(head: Uint8Array, tail: Uint8Array, length: number): Message {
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
 * Locates the snapshot in a long message, and the data in the snapshot. Everything but the data must be short: millions
 * of tiny fields, which anybody can send, would take seconds to decode. Errors: WireError.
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
    throw new WireError('a long message that is not the data of a snapshot', reader.pos);
  }
  return { start, dataStart: reader.pos, dataEnd, end };
}
