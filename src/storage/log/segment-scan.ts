import type { FileHandle } from 'node:fs/promises';
import { SyncerError } from '../../base/errors/errors.ts';
import {
  BATCH_MAGIC,
  BATCH_RECORD_BYTES,
  type LogRecord,
  payloadLength,
  RECORD_HEADER_BYTES,
  readRecord,
  SEGMENT_HEADER_BYTES,
  SEGMENT_MAGIC,
} from './records.ts';

const CHUNK_BYTES = 1024 * 1024;

/**
 * Reads the cluster ID from a segment's header. Returns undefined if the header was never written:
 * a crash during creation leaves a short file, and a power failure can also leave one of full size
 * with a zeroed header. Throws LOG_FORMAT.
 */
export async function readSegmentCluster(
  file: FileHandle,
  path: string,
): Promise<bigint | undefined> {
  const header = Buffer.alloc(SEGMENT_HEADER_BYTES);
  const { bytesRead } = await file.read(header, 0, header.length, 0);
  if (bytesRead < header.length || header.every(byte => byte === 0)) return undefined;
  if (!header.subarray(0, SEGMENT_MAGIC.length).equals(SEGMENT_MAGIC)) {
    throw new SyncerError('LOG_FORMAT', `${path} is not a log segment in a supported format`);
  }
  return header.readBigUInt64BE(8);
}

/**
 * Reads a segment's records starting at `offset`, `chunkBytes` at a time. `visit` receives each
 * record and its offset, and returns false to stop. Returns the offset after the last valid record.
 *
 * @param size the file's size, or more
 */
export async function scanSegment(
  file: FileHandle,
  size: number,
  offset: number,
  visit: (record: LogRecord, offset: number) => boolean,
  chunkBytes = CHUNK_BYTES,
): Promise<number> {
  let buffer = Buffer.alloc(0);
  let bufferStart = offset;
  let at = offset;
  for (;;) {
    let length: number | undefined;
    for (;;) {
      const inBuffer = at - bufferStart;
      const available = buffer.length - inBuffer;
      if (available >= RECORD_HEADER_BYTES) {
        length = payloadLength(buffer, inBuffer);
        if (length === undefined) return at;
        if (available >= RECORD_HEADER_BYTES + length) break;
      }
      const wanted = RECORD_HEADER_BYTES + (length ?? 0);
      // A length that exceeds the file is corrupt, so do not allocate memory for it.
      if (at + wanted > size) return at;
      const next = Buffer.allocUnsafe(Math.max(chunkBytes, wanted));
      const { bytesRead } = await file.read(next, 0, Math.min(next.length, size - at), at);
      if (bytesRead < wanted) return at;
      buffer = next.subarray(0, bytesRead);
      bufferStart = at;
    }
    const record = readRecord(buffer, at - bufferStart, length);
    if (record === undefined) return at;
    const start = at;
    at += RECORD_HEADER_BYTES + length;
    if (!visit(record, start)) return at;
  }
}

/**
 * Distinguishes corruption from a torn write. Each write after a segment's first begins with a
 * batch record, which says how much of the file was already fsynced. Returns true if a later one
 * covers `damagedAt`, which means that those bytes were corrupted afterwards.
 */
export async function wasDurable(file: FileHandle, damagedAt: number): Promise<boolean> {
  const { size } = await file.stat();
  const overlap = BATCH_RECORD_BYTES;
  const buffer = Buffer.alloc(CHUNK_BYTES + overlap);
  for (let start = damagedAt; start < size; start += CHUNK_BYTES) {
    const { bytesRead } = await file.read(buffer, 0, buffer.length, start);
    const chunk = buffer.subarray(0, bytesRead);
    for (let found = chunk.indexOf(BATCH_MAGIC); found >= 0;) {
      const at = found - RECORD_HEADER_BYTES;
      if (at >= 0 && at + BATCH_RECORD_BYTES <= chunk.length) {
        const length = payloadLength(chunk, at);
        const record = length === undefined ? undefined : readRecord(chunk, at, length);
        if (record?.kind === 'batch' && record.durableBytes > damagedAt) return true;
      }
      found = chunk.indexOf(BATCH_MAGIC, found + 1);
    }
  }
  return false;
}
