import { varintSize } from './cursor.ts';
import { EntryType, type Message, MessageType } from './types.ts';

/** The frame type that carries a full message; see msgapp-stream.ts. */
const FULL_MESSAGE = 2;
const FRAME_HEAD_BYTES = 9;
/** Upper bounds for the fields of a message, and for the fields of an entry without its data. */
const MESSAGE_BYTES = 80;
const ENTRY_BYTES = 32;

/**
 * Encodes a MsgApp as a msgapp stream frame that every etcd version can read. The entries share one
 * term and type, and follow `head.index`. In replica mode, etcd-syncer is the standby cluster's
 * raft leader and sends its entries this way, so this allocates no objects per entry and converts
 * no numbers to bigint.
 */
export function encodeAppendFrame(
  head: Message,
  entryTerm: number,
  entries: readonly Uint8Array[],
  type: number = EntryType.Normal,
): Buffer {
  let bytes = FRAME_HEAD_BYTES + MESSAGE_BYTES;
  for (const data of entries) bytes += data.length + ENTRY_BYTES;
  const frame = Buffer.allocUnsafe(bytes);
  let at = FRAME_HEAD_BYTES;
  at = putField(frame, at, 0x08, MessageType.App);
  at = putId(frame, at, 0x10, head.to);
  at = putId(frame, at, 0x18, head.from);
  at = putField(frame, at, 0x20, head.term);
  at = putField(frame, at, 0x28, head.logTerm);
  at = putField(frame, at, 0x30, head.index);
  // Size of the parts that are the same in every entry: the type and term fields, and the index
  // tag.
  const fixed = 2 + 1 + varintSize(entryTerm) + 1;
  let index = head.index;
  for (const data of entries) {
    index += 1;
    const { length } = data;
    const dataBytes = length === 0 ? 0 : 1 + varintSize(length) + length;
    at = putField(frame, at, 0x3a, fixed + varintSize(index) + dataBytes);
    at = putField(frame, at, 0x08, type);
    at = putField(frame, at, 0x10, entryTerm);
    at = putField(frame, at, 0x18, index);
    if (length === 0) continue;
    at = putField(frame, at, 0x22, length);
    frame.set(data, at);
    at += length;
  }
  at = putField(frame, at, 0x40, head.commit);
  frame[0] = FULL_MESSAGE;
  frame.writeUInt32BE(0, 1);
  frame.writeUInt32BE(at - FRAME_HEAD_BYTES, 5);
  return frame.subarray(0, at);
}

function putField(frame: Buffer, start: number, tag: number, value: number): number {
  let at = start;
  frame[at++] = tag;
  let rest = value;
  while (rest >= 0x80) {
    frame[at++] = (rest % 128) | 0x80;
    rest = Math.floor(rest / 128);
  }
  frame[at++] = rest;
  return at;
}

function putId(frame: Buffer, start: number, tag: number, id: bigint): number {
  let at = start;
  frame[at++] = tag;
  let rest = id;
  while (rest >= 0x80n) {
    frame[at++] = Number(rest & 0x7fn) | 0x80;
    rest >>= 7n;
  }
  frame[at++] = Number(rest);
  return at;
}
