import type { ByteString } from '../../base/model/bytes.ts';
import { int64Size, varintSize, type Writer } from './cursor.ts';

/*
 * Encodes the transactions that etcd-syncer sends to the destination directly as request bytes
 * (etcdserverpb.TxnRequest). The `*Bytes` functions give an operation's size in advance, so that
 * callers can keep a transaction within the destination's request limit.
 *
 *   TxnRequest  1 compare*, 2 success*, 3 failure*
 *   RequestOp   1 range, 2 put, 3 delete_range, 4 txn
 *   Compare     1 result (EQUAL 0, NOT_EQUAL 3),
 *               2 target (VERSION 0, CREATE 1, MOD 2, VALUE 3, LEASE 4),
 *               3 key, 4 version, 5 create_revision, 6 mod_revision, 7 value, 8 lease
 */

/** Encoded size of a length-delimited field with a one-byte tag. */
function fieldBytes(length: number): number {
  return 1 + varintSize(length) + length;
}

function putBytes(key: ByteString, value: Uint8Array, lease: bigint): number {
  const leaseBytes = lease === 0n ? 0 : 1 + int64Size(lease);
  return fieldBytes(key.length) + fieldBytes(value.length) + leaseBytes;
}

function deleteBytes(key: ByteString, rangeEnd: ByteString): number {
  return fieldBytes(key.length) + (rangeEnd === '' ? 0 : fieldBytes(rangeEnd.length));
}

/** Field tags of a TxnRequest's success and failure branches. */
export const SUCCESS = 0x12;
export const FAILURE = 0x1a;

/** Number of bytes that `writePutOp` writes. */
export function putOpBytes(key: ByteString, value: Uint8Array, lease: bigint): number {
  return fieldBytes(fieldBytes(putBytes(key, value, lease)));
}

/** Number of bytes that `writeDeleteOp` writes. */
export function deleteOpBytes(key: ByteString, rangeEnd: ByteString): number {
  return fieldBytes(fieldBytes(deleteBytes(key, rangeEnd)));
}

/** Appends a put to a branch. */
export function writePutOp(
  writer: Writer,
  key: ByteString,
  value: Uint8Array,
  lease: bigint,
  branch = SUCCESS,
): void {
  const length = putBytes(key, value, lease);
  writer.uint(branch).uint(fieldBytes(length)).uint(0x12).uint(length);
  writer.byteStringField(1, key).bytesField(2, value);
  if (lease !== 0n) writer.int64Field(3, lease);
}

/** Number of bytes that `writeBindOp` writes. */
export function bindOpBytes(key: ByteString, lease: bigint): number {
  return fieldBytes(fieldBytes(bindBytes(key, lease)));
}

function bindBytes(key: ByteString, lease: bigint): number {
  return fieldBytes(key.length) + (lease === 0n ? 0 : 1 + int64Size(lease)) + 2;
}

/**
 * Appends to the success branch a put that attaches ("binds") the key to a lease and keeps its
 * value (ignore_value). etcd rejects it if the key does not exist.
 */
export function writeBindOp(writer: Writer, key: ByteString, lease: bigint): void {
  const length = bindBytes(key, lease);
  writer.uint(0x12).uint(fieldBytes(length)).uint(0x12).uint(length);
  writer.byteStringField(1, key);
  if (lease !== 0n) writer.int64Field(3, lease);
  writer.uintField(5, 1);
}

/**
 * Appends to the success branch a put that keeps both value and lease, so that the key only gets a
 * new revision.
 */
export function writeTouchOp(writer: Writer, key: ByteString): void {
  const length = fieldBytes(key.length) + 4;
  writer.uint(0x12).uint(fieldBytes(length)).uint(0x12).uint(length);
  writer.byteStringField(1, key).boolField(5, true).boolField(6, true);
}

/** Appends a delete to a branch. `rangeEnd` is as in a request: '' deletes the single key. */
export function writeDeleteOp(
  writer: Writer,
  key: ByteString,
  rangeEnd: ByteString,
  branch = SUCCESS,
): void {
  const length = deleteBytes(key, rangeEnd);
  writer.uint(branch).uint(fieldBytes(length)).uint(0x1a).uint(length);
  writer.byteStringField(1, key);
  if (rangeEnd !== '') writer.byteStringField(2, rangeEnd);
}

/**
 * Starts a nested transaction without compares in the success branch. The caller must follow it
 * with `opsBytes` of success operations.
 */
export function writeNestedTxnHead(writer: Writer, opsBytes: number): void {
  writer.uint(0x12).uint(fieldBytes(opsBytes)).uint(0x22).uint(opsBytes);
}

/** Number of bytes that `writeNestedTxnHead` writes. */
export function nestedTxnOverhead(opsBytes: number): number {
  return fieldBytes(fieldBytes(opsBytes)) - opsBytes;
}

/** Writes the compare `value(key) == value`. */
export function writeValueCompare(writer: Writer, key: ByteString, value: Uint8Array): void {
  const length = 4 + fieldBytes(key.length) + fieldBytes(value.length);
  writer.uint(0x0a).uint(length).uintField(1, 0).uintField(2, 3);
  writer.byteStringField(3, key).bytesField(7, value);
}

/** Writes the compare `version(key) == version`. */
export function writeVersionCompare(writer: Writer, key: ByteString, version: number): void {
  writeCompare(writer, key, VERSION, version);
}

/**
 * Writes the compare `create_revision(key) == revision`. A revision of 0 means that the key does
 * not exist.
 */
export function writeCreateCompare(writer: Writer, key: ByteString, revision: number): void {
  writeCompare(writer, key, CREATE, revision);
}

/** Writes the compare `mod_revision(key) == revision`, where 0 likewise means no key. */
export function writeModCompare(writer: Writer, key: ByteString, revision: number): void {
  writeCompare(writer, key, MOD, revision);
}

const EQUAL = 0;
const NOT_EQUAL = 3;

/** Writes a compare of `lease(key)`, which is 0n if the key has no lease or does not exist. */
export function writeLeaseCompare(
  writer: Writer,
  key: ByteString,
  lease: bigint,
  result = EQUAL,
): void {
  writer.uint(0x0a).uint(leaseCompareBytes(key, lease)).uintField(1, result).uintField(2, 4);
  writer.byteStringField(3, key).int64Field(8, lease);
}

const VERSION = { target: 0, field: 4 };
const CREATE = { target: 1, field: 5 };
const MOD = { target: 2, field: 6 };

function writeCompare(
  writer: Writer,
  key: ByteString,
  { target, field }: typeof VERSION,
  value: number,
): void {
  const length = 4 + fieldBytes(key.length) + 1 + varintSize(value);
  writer.uint(0x0a).uint(length).uintField(1, 0).uintField(2, target);
  writer.byteStringField(3, key).uintField(field, value);
}

/** Encoded size of an operation together with the guard that `writeGuardHead` puts around it. */
export function guardedOpBytes(
  key: ByteString,
  leases: readonly bigint[],
  opBytes: number,
): number {
  return fieldBytes(fieldBytes(guardBytes(key, leases) + opBytes));
}

/**
 * Starts a guard: a nested transaction in the success branch that runs an operation only if the key
 * is attached to one of `leases`. This protects a key that another writer has attached to its own
 * lease. 0n matches a key that has no lease or does not exist.
 *
 * Compares can only be combined with AND, so they test that the lease is none of these. The caller
 * must therefore write the operation, `opBytes` long, next and in the FAILURE branch.
 */
export function writeGuardHead(
  writer: Writer,
  key: ByteString,
  leases: readonly bigint[],
  opBytes: number,
): void {
  const length = guardBytes(key, leases) + opBytes;
  writer.uint(0x12).uint(fieldBytes(length)).uint(0x22).uint(length);
  for (const lease of leases) writeLeaseCompare(writer, key, lease, NOT_EQUAL);
}

function guardBytes(key: ByteString, leases: readonly bigint[]): number {
  return leases.reduce((sum, lease) => sum + fieldBytes(leaseCompareBytes(key, lease)), 0);
}

function leaseCompareBytes(key: ByteString, lease: bigint): number {
  return 4 + fieldBytes(key.length) + 1 + int64Size(lease);
}
