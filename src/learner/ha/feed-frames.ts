import { crc32 } from 'node:zlib';
import { SyncerError } from '../../base/errors/errors.ts';
import type { HeldItem } from '../../base/model/auth.ts';
import { uint48At } from '../../base/model/bytes.ts';
import type { Entry } from '../../etcd/wire/types.ts';
import type { ResolvedEntries } from '../../storage/data-dir/chosen-readings.ts';
import type { VersionEra } from '../../storage/data-dir/known-versions.ts';

/*
 * Wire format of the feed from the active instance to passive instances. Integers are big-endian.
 *
 *   frame   u32 payload length, u32 CRC-32 of the rest of the frame, u8 type, payload
 *
 *   1 entries     consecutive log entries: { u48 index, u48 term, u8 type, u32 length, data }*
 *   2 positions   JSON: progress, and what is needed to apply entries; see FeedPositions
 *   3 part        a chunk of a copy of the active instance's state database; empty = keepalive
 *   4 end         no payload; the stream is complete
 */

const HEADER_BYTES = 9;
const ENTRY_HEADER_BYTES = 17;
/** Maximum payload size, the same as for a log record. */
const MAX_PAYLOAD_BYTES = 512 * 1024 * 1024;
const FrameType = { Entries: 1, Positions: 2, Part: 3, End: 4 } as const;

/**
 * The active instance's progress, and everything else that a passive instance needs to apply
 * entries the same way. Sent as JSON, so the field names are part of the wire format. `commit` is
 * the last committed entry, and `confirmed` the last that has been written to the destination.
 */
export interface FeedPositions {
  readonly commit: number;
  readonly confirmed: number;
  /** The source index in the last checkpoint known to be at the destination. */
  readonly checkpoint: number;
  /** The raft term. */
  readonly term: number;
  /** The members' etcd versions and the number of voters. Both affect how entries are applied. */
  readonly versions: readonly string[];
  readonly voters: number;
  /** The members' previous versions, oldest first. */
  readonly eras: readonly VersionEra[];
  /** True if the active instance has lost contact with the source. Releases exchange this name. */
  readonly isDeaf?: boolean;
  /** Seconds since the active instance was last caught up with the source, in steps of ten. */
  readonly levelSeconds?: number | undefined;
  /** The source's peak rate in entries per second, rounded so that it rarely changes. */
  readonly rate?: number | undefined;
  /**
   * Changes to users and roles that could not be replicated, and wait for an operator. Omitted when
   * unchanged.
   */
  readonly held?: readonly HeldItem[];
  /**
   * Source members can apply the same entry differently, for example during an upgrade. For each
   * such entry, at least up to `confirmed`, this says which result the active instance chose to
   * replicate. Omitted when unchanged.
   */
  readonly settled?: ResolvedEntries;
}

export type FeedFrame =
  | { readonly kind: 'entries'; readonly entries: readonly Entry[] }
  | { readonly kind: 'positions'; readonly positions: FeedPositions }
  | { readonly kind: 'part'; readonly bytes: Buffer }
  | { readonly kind: 'end' };

export function entriesFrame(entries: readonly Entry[]): Buffer {
  let length = 0;
  for (const { data } of entries) length += ENTRY_HEADER_BYTES + data.length;
  const frame = Buffer.allocUnsafe(HEADER_BYTES + length);
  let at = HEADER_BYTES;
  for (const { index, term, type, data } of entries) {
    frame.writeUIntBE(index, at, 6);
    frame.writeUIntBE(term, at + 6, 6);
    frame.writeUInt8(type, at + 12);
    frame.writeUInt32BE(data.length, at + 13);
    frame.set(data, at + ENTRY_HEADER_BYTES);
    at += ENTRY_HEADER_BYTES + data.length;
  }
  return writeFrameHeader(frame, FrameType.Entries);
}

export function positionsFrame(positions: FeedPositions): Buffer {
  return frameOf(FrameType.Positions, Buffer.from(JSON.stringify(positions)));
}

export function partFrame(bytes: Buffer): Buffer {
  return frameOf(FrameType.Part, bytes);
}

export function endFrame(): Buffer {
  return frameOf(FrameType.End, Buffer.alloc(0));
}

function frameOf(type: number, payload: Buffer): Buffer {
  const frame = Buffer.allocUnsafe(HEADER_BYTES + payload.length);
  payload.copy(frame, HEADER_BYTES);
  return writeFrameHeader(frame, type);
}

function writeFrameHeader(frame: Buffer, type: number): Buffer {
  frame.writeUInt32BE(frame.length - HEADER_BYTES, 0);
  frame.writeUInt8(type, 8);
  frame.writeUInt32BE(crc32(frame.subarray(8)), 4);
  return frame;
}

/** Splits a byte stream into frames. */
export class FeedDecoder {
  #chunks: Buffer[] = [];
  #bytes = 0;
  /**
   * Size of the frame being assembled, or of a header while the frame's length is still unknown.
   */
  #needed = HEADER_BYTES;

  /** Returns the frames that this chunk completes. Throws PASSIVE_STREAM if the stream is corrupt. */
  push(chunk: Buffer): FeedFrame[] {
    this.#chunks.push(chunk);
    this.#bytes += chunk.length;
    const frames: FeedFrame[] = [];
    while (this.#bytes >= this.#needed) {
      const bytes = this.#joinChunks();
      const length = bytes.readUInt32BE(0);
      if (length > MAX_PAYLOAD_BYTES) throw corruptFeed(`oversized frame of ${length} bytes`);
      this.#needed = HEADER_BYTES + length;
      if (bytes.length < this.#needed) break;
      frames.push(decode(bytes.subarray(0, this.#needed)));
      this.#chunks = [bytes.subarray(this.#needed)];
      this.#bytes -= this.#needed;
      this.#needed = HEADER_BYTES;
    }
    return frames;
  }

  #joinChunks(): Buffer {
    const [first] = this.#chunks;
    const bytes =
      this.#chunks.length === 1 && first !== undefined ? first : Buffer.concat(this.#chunks);
    this.#chunks = [bytes];
    return bytes;
  }
}

function decode(frame: Buffer): FeedFrame {
  if (crc32(frame.subarray(8)) !== frame.readUInt32BE(4)) throw corruptFeed('checksum mismatch');
  const payload = frame.subarray(HEADER_BYTES);
  switch (frame.readUInt8(8)) {
    case FrameType.Entries:
      return { kind: 'entries', entries: decodeEntries(payload) };
    case FrameType.Positions:
      return { kind: 'positions', positions: decodePositions(payload) };
    case FrameType.Part:
      return { kind: 'part', bytes: payload };
    case FrameType.End:
      return { kind: 'end' };
    default:
      throw corruptFeed(`unknown frame type ${frame.readUInt8(8)}`);
  }
}

function decodeEntries(payload: Buffer): Entry[] {
  const entries: Entry[] = [];
  for (let at = 0; at < payload.length;) {
    if (payload.length - at < ENTRY_HEADER_BYTES) throw corruptFeed('truncated entry');
    const end = at + ENTRY_HEADER_BYTES + payload.readUInt32BE(at + 13);
    if (end > payload.length) throw corruptFeed('truncated entry');
    entries.push({
      type: payload.readUInt8(at + 12),
      term: uint48At(payload, at + 6),
      index: uint48At(payload, at),
      data: payload.subarray(at + ENTRY_HEADER_BYTES, end),
    });
    at = end;
  }
  return entries;
}

function decodePositions(payload: Buffer): FeedPositions {
  let json: unknown;
  try {
    json = JSON.parse(payload.toString('utf8'));
  } catch {
    throw corruptFeed('positions frame is not valid JSON');
  }
  const fields = (typeof json === 'object' && json !== null ? json : {}) as FeedPositions;
  const { commit, confirmed, checkpoint, term, voters, versions, rate = 0 } = fields;
  const numbers = [commit, confirmed, checkpoint, term, voters, rate];
  if (!numbers.every(value => Number.isSafeInteger(value) && value >= 0)) {
    throw corruptFeed('positions frame has a missing or invalid number');
  }
  if (!Array.isArray(versions) || !versions.every(version => typeof version === 'string')) {
    throw corruptFeed('positions frame has no valid list of versions');
  }
  return fields;
}

export function corruptFeed(what: string): SyncerError {
  return new SyncerError('PASSIVE_STREAM', `corrupt stream from the active instance: ${what}`);
}
