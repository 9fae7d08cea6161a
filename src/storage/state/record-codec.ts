import { SyncerError } from '../../base/errors/errors.ts';
import { uint48At } from '../../base/model/bytes.ts';
import type { KeyHead, KeyRecord, LeaseRecord } from '../../base/model/changes.ts';

/*
 * Records of the store, big-endian:
 *   key    u48 create revision, u48 mod revision, u48 version, i64 lease, value
 *   lease  i64 TTL, i64 remaining TTL (seconds)
 */
const LEASE_OFFSET = 18;
const KEY_FIELDS_BYTES = 26;
const LEASE_BYTES = 16;

/**
 * @param scratch a buffer to reuse if it is large enough. The result is then valid only until the
 *   next call.
 */
export function encodeKeyRecord(record: KeyRecord, scratch?: Buffer): Buffer {
  const length = KEY_FIELDS_BYTES + record.value.length;
  const bytes =
    scratch !== undefined && length <= scratch.length
      ? scratch.subarray(0, length)
      : Buffer.allocUnsafe(length);
  putUint48(bytes, 0, record.createRevision);
  putUint48(bytes, 6, record.modRevision);
  putUint48(bytes, 12, record.version);
  // Most keys have no lease, and writing a bigint is expensive.
  if (record.lease !== 0n) bytes.writeBigInt64BE(record.lease, LEASE_OFFSET);
  else for (let at = LEASE_OFFSET; at < KEY_FIELDS_BYTES; at += 1) bytes[at] = 0;
  bytes.set(record.value, KEY_FIELDS_BYTES);
  return bytes;
}

/** Like writeUIntBE, but without its argument checks, which cost more than the write itself. */
function putUint48(bytes: Buffer, at: number, value: number): void {
  const high = Math.floor(value / 2 ** 32);
  if (high > 0xffff) throw new RangeError(`${value} does not fit into 48 bits`);
  bytes[at] = high >>> 8;
  bytes[at + 1] = high;
  bytes[at + 2] = value >>> 24;
  bytes[at + 3] = value >>> 16;
  bytes[at + 4] = value >>> 8;
  bytes[at + 5] = value;
}

export function decodeKeyRecord(bytes: Buffer): KeyRecord {
  return { ...decodeKeyHead(bytes), value: bytes.subarray(KEY_FIELDS_BYTES) };
}

/** Decodes a record without its value. The result does not reference `bytes`. */
export function decodeKeyHead(bytes: Buffer): KeyHead {
  if (bytes.length < KEY_FIELDS_BYTES)
    throw new SyncerError('STATE_DAMAGED', 'a key record is truncated');
  return {
    createRevision: uint48At(bytes, 0),
    modRevision: uint48At(bytes, 6),
    version: uint48At(bytes, 12),
    lease: leaseAt(bytes),
  };
}

/** Most keys have no lease, and creating a bigint is expensive. */
function leaseAt(bytes: Buffer): bigint {
  for (let at = LEASE_OFFSET; at < KEY_FIELDS_BYTES; at += 1) {
    if (bytes[at] !== 0) return bytes.readBigInt64BE(LEASE_OFFSET);
  }
  return 0n;
}

export function encodeLeaseRecord(record: LeaseRecord): Buffer {
  const bytes = Buffer.allocUnsafe(LEASE_BYTES);
  bytes.writeBigInt64BE(BigInt(record.ttl), 0);
  bytes.writeBigInt64BE(BigInt(record.remainingTtl), 8);
  return bytes;
}

export function decodeLeaseRecord(bytes: Buffer): LeaseRecord {
  if (bytes.length < LEASE_BYTES)
    throw new SyncerError('STATE_DAMAGED', 'a lease record is truncated');
  return { ttl: Number(bytes.readBigInt64BE(0)), remainingTtl: Number(bytes.readBigInt64BE(8)) };
}
