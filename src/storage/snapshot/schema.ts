import { type ByteString, uint64At } from '../../base/model/bytes.ts';
import type { Writer } from '../../etcd/wire/cursor.ts';

/** The top-level buckets (server/storage/schema/bucket.go; the same in 3.4 to 3.7). */
export const BucketName = {
  Key: 'key' as ByteString,
  Lease: 'lease' as ByteString,
  Alarm: 'alarm' as ByteString,
  Auth: 'auth' as ByteString,
  AuthUsers: 'authUsers' as ByteString,
  AuthRoles: 'authRoles' as ByteString,
  Members: 'members' as ByteString,
  MembersRemoved: 'members_removed' as ByteString,
  Cluster: 'cluster' as ByteString,
  Meta: 'meta' as ByteString,
} as const;

const REVISION_BYTES = 17;
const TOMBSTONE_BYTES = 18;
const SEPARATOR = 0x5f;
const TOMBSTONE_MARK = 0x74;

/**
 * Returns the main revision from a row's key, or -1 if the key is malformed. The format is main u64
 * BE, '_', sub u64 BE, followed by 't' for a tombstone (mvcc revision.go).
 */
export function mainRevision(bytes: Buffer, start = 0, length = bytes.length): number {
  const isTombstone = length === TOMBSTONE_BYTES;
  if (length !== REVISION_BYTES && !isTombstone) return -1;
  if (bytes[start + 8] !== SEPARATOR) return -1;
  if (isTombstone && bytes[start + 17] !== TOMBSTONE_MARK) return -1;
  const main = uint64At(bytes, start);
  return Number.isSafeInteger(main) ? main : -1;
}

/** Returns true if a valid row key of this length marks a tombstone. */
export function isTombstone(length: number): boolean {
  return length === TOMBSTONE_BYTES;
}

/**
 * Decodes a big-endian u64; undefined unless there are exactly eight bytes and the value is a safe
 * integer.
 */
export function decodeUint64(bytes: Buffer): number | undefined {
  if (bytes.length !== 8) return undefined;
  const value = uint64At(bytes, 0);
  return Number.isSafeInteger(value) ? value : undefined;
}

/** Returns the key of the first row of a revision. */
export function encodeRevision(main: number): Buffer {
  const bytes = Buffer.alloc(REVISION_BYTES);
  bytes.writeBigUInt64BE(BigInt(main));
  bytes[8] = SEPARATOR;
  return bytes;
}

/** Reused by `writeRowKey`. A put's key is a tombstone's without the last byte. */
const TOMBSTONE_KEY = Buffer.concat([encodeRevision(0), Uint8Array.of(TOMBSTONE_MARK)]);
const PUT_KEY = TOMBSTONE_KEY.subarray(0, REVISION_BYTES);

/** Writes the key of a row. `sub` counts the earlier rows of its revision. */
export function writeRowKey(writer: Writer, main: number, sub: number, isDelete: boolean): void {
  PUT_KEY.writeUInt32BE(Math.floor(main / 2 ** 32), 0);
  PUT_KEY.writeUInt32BE(main % 2 ** 32, 4);
  PUT_KEY.writeUInt32BE(sub, 13);
  writer.raw(isDelete ? TOMBSTONE_KEY : PUT_KEY);
}
