import { SyncerError } from '../../base/errors/errors.ts';
import { WireError } from '../wire/cursor.ts';
import {
  decodeRecord,
  FRAME_HEADER_BYTES,
  type Frame,
  measureRecord,
  type RawRecord,
  RecordType,
  readFrame,
  readRecord,
  type WalRecord,
} from './records.ts';

/**
 * Disks write whole sectors, so a torn write leaves at least one of them zeroed (decoder.go
 * minSectorSize).
 */
const SECTOR_BYTES = 512;
/** etcd creates each file with this size (wal.go SegmentSizeBytes). */
const SEGMENT_BYTES = 64_000_000;

export interface WalFileOptions {
  readonly path: string;
  readonly bytes: Buffer;
  /** In the last file a torn tail is not damage: the member was still writing. */
  readonly isLast: boolean;
  /** The checksum to continue from: the one at the end of the previous file, 0 for the first. */
  readonly crc: number;
}

/** A record with the offset of its frame and the running checksum after it. */
interface LocatedRecord {
  readonly at: number;
  readonly record: WalRecord;
  readonly crc: number;
}

/**
 * Yields the records of one file in order, following the rules of ReadAll and decoder.decodeRecord
 * (server/storage/wal). Throws WAL_DAMAGED with the file and offset.
 */
export function* readWalFile(options: WalFileOptions): Generator<LocatedRecord> {
  const { path, bytes, isLast } = options;
  let { crc } = options;
  let at = 0;
  while (at + FRAME_HEADER_BYTES <= bytes.length) {
    const frame = readFrame(bytes, at);
    if (frame === undefined) {
      // A zero length before a valid record is damage, unless the length ends a sector: a torn
      // write may have stored the record's sector but not the previous one.
      const endsSector = (at + FRAME_HEADER_BYTES) % SECTOR_BYTES === 0;
      if (!endsSector && hasWrongFrameLength(bytes, at, 0, crc))
        throw walDamaged(path, at, 'a complete record has a frame length of zero');
      break;
    }
    const end = at + FRAME_HEADER_BYTES + frame.recordBytes + frame.paddingBytes;
    if (end > bytes.length) {
      if (isLast && !hasWrongFrameLength(bytes, at, frame.recordBytes, crc)) break;
      throw walDamaged(path, at, 'a record extends past the end of the file');
    }
    const result = recordAt(bytes, at, frame, crc);
    if (typeof result === 'string') {
      if (
        isLast &&
        isTorn(bytes, at, end) &&
        !hasWrongFrameLength(bytes, at, frame.recordBytes, crc)
      )
        break;
      throw walDamaged(path, at, result);
    }
    crc = result.crc;
    yield { at, record: result.record, crc };
    at = end;
  }
}

/**
 * Reads a previously validated record again, without verifying its checksum. Throws WAL_DAMAGED.
 */
export function rereadRecord(path: string, bytes: Buffer, at: number): WalRecord {
  const frame = at + FRAME_HEADER_BYTES <= bytes.length ? readFrame(bytes, at) : undefined;
  const end = at + FRAME_HEADER_BYTES + (frame?.recordBytes ?? 0);
  if (frame === undefined || end > bytes.length)
    throw walDamaged(path, at, 'the record is no longer at this offset');
  try {
    return decodeRecord(readRecord(bytes.subarray(at + FRAME_HEADER_BYTES, end)));
  } catch (error) {
    throw walDamaged(path, at, String(error));
  }
}

/** Returns the record and the running checksum after it, or a description of the damage. */
function recordAt(
  bytes: Buffer,
  at: number,
  frame: Frame,
  crc: number,
): { readonly record: WalRecord; readonly crc: number } | string {
  const start = at + FRAME_HEADER_BYTES;
  try {
    const raw = readRecord(bytes.subarray(start, start + frame.recordBytes));
    const after = checksumAfter(raw, crc);
    return after === undefined
      ? 'record checksum mismatch'
      : { record: decodeRecord(raw), crc: after };
  } catch (error) {
    if (error instanceof WireError) return error.message;
    throw error;
  }
}

/**
 * Returns the running checksum after a record, or undefined on a mismatch. A crc record sets the
 * checksum, and must match the running one unless that is still 0.
 */
function checksumAfter(raw: RawRecord, before: number): number | undefined {
  if (raw.type === RecordType.Crc) {
    const matches = before === 0 || before === raw.crc;
    return matches ? raw.crc : undefined;
  }
  const crc = crc32c(before, raw.data);
  return crc === raw.crc ? crc : undefined;
}

/**
 * True if the record is complete and valid at the length given by its own fields, but the frame has
 * a different length. That is damage, not an unfinished write.
 */
function hasWrongFrameLength(bytes: Buffer, at: number, framedBytes: number, crc: number): boolean {
  const recordBytes = measureRecord(bytes.subarray(at + FRAME_HEADER_BYTES));
  if (recordBytes === undefined || recordBytes === framedBytes) return false;
  return typeof recordAt(bytes, at, { recordBytes, paddingBytes: 0 }, crc) !== 'string';
}

/** True if the frame's share of any sector is all zeros (decoder.isTornEntry). */
function isTorn(bytes: Buffer, at: number, end: number): boolean {
  for (let from = at + FRAME_HEADER_BYTES; from < end;) {
    const to = Math.min(from - (from % SECTOR_BYTES) + SECTOR_BYTES, end);
    if (bytes.subarray(from, to).every(byte => byte === 0)) return true;
    from = to;
  }
  return false;
}

/**
 * Returns the offset of the zeros that end a file's records after the valid one at `lastAt`, if more
 * data follows. etcd takes that for a torn write, but it can also be damage that hides later entries.
 */
export function findHole(bytes: Buffer, lastAt: number | undefined): number | undefined {
  const start = lastAt === undefined ? 0 : frameEnd(bytes, lastAt);
  // An unfinished write leaves the beginning of one record, and nothing after it.
  const end = frameEnd(bytes, start);
  const zeros = Buffer.alloc(SECTOR_BYTES);
  let hole: number | undefined;
  let hasZeroSector = false;
  for (let at = start; at < bytes.length;) {
    const boundary = at - (at % SECTOR_BYTES) + SECTOR_BYTES;
    const to = Math.min(boundary, at < end ? end : boundary, bytes.length);
    if (zeros.compare(bytes, at, to, 0, to - at) === 0) {
      hole ??= at;
      hasZeroSector ||= to - at === SECTOR_BYTES;
    } else if (hasZeroSector || at >= end) return hole ?? start;
    at = to;
  }
  return undefined;
}

/**
 * True if the last file has lost its end after the valid record at `lastAt`. A torn write keeps the
 * file's size, and a cut among the preallocated zeros loses nothing. etcd also shortens a file when
 * it repairs it, which cannot be told apart.
 */
export function isCutShort(bytes: Buffer, lastAt: number | undefined): boolean {
  const start = lastAt === undefined ? 0 : frameEnd(bytes, lastAt);
  return bytes.length < SEGMENT_BYTES && frameEnd(bytes, start) > bytes.length;
}

function frameEnd(bytes: Buffer, at: number): number {
  const frame = at + FRAME_HEADER_BYTES <= bytes.length ? readFrame(bytes, at) : undefined;
  return at + FRAME_HEADER_BYTES + (frame ? frame.recordBytes + frame.paddingBytes : 0);
}

export function walDamaged(file: string, offset: number, text: string): SyncerError {
  const message = `${file}: offset ${offset}: ${text}`;
  return new SyncerError('WAL_DAMAGED', message, { file, offset });
}

const CRC_TABLE = Uint32Array.from({ length: 256 }, (_, byte) => {
  let rest = byte;
  for (let bit = 0; bit < 8; bit += 1) rest = (rest >>> 1) ^ (rest & 1 ? 0x82f63b78 : 0);
  return rest;
});

/** CRC-32C (Castagnoli), continuing from `before`. Start with 0. */
export function crc32c(before: number, bytes: Uint8Array): number {
  let crc = ~before;
  for (let i = 0; i < bytes.length; i += 1) {
    crc = (crc >>> 8) ^ (CRC_TABLE[(crc ^ (bytes[i] as number)) & 0xff] as number);
  }
  return ~crc >>> 0;
}
