import type { ByteString } from '../../base/model/bytes.ts';
import { int64Size, varintSize, type Writer } from './cursor.ts';

/*
 * Transactions for the destination, written straight into request bytes (etcdserverpb.TxnRequest):
 *
 *   TxnRequest  1 compare*, 2 success*, 3 failure*
 *   RequestOp   1 range, 2 put, 3 delete_range, 4 txn
 *   Compare     1 result (EQUAL 0, NOT_EQUAL 3), 2 target (VERSION 0, CREATE 1, VALUE 3, LEASE 4), 3 key,
 *               4 version, 5 create_revision, 7 value, 8 lease
 */

/** Bytes of a length-delimited field with a one-byte tag. */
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

/** The lists of operations that a TxnRequest has, as tags. */
export const SUCCESS = 0x12;
export const FAILURE = 0x1a;

/** Bytes that a put takes as an element of a transaction's list. */
export function putOpBytes(key: ByteString, value: Uint8Array, lease: bigint): number {
  return fieldBytes(fieldBytes(putBytes(key, value, lease)));
}

/** Bytes that a delete takes as an element of a transaction's list. */
export function deleteOpBytes(key: ByteString, rangeEnd: ByteString): number {
  return fieldBytes(fieldBytes(deleteBytes(key, rangeEnd)));
}

/** A put as an element of a list. */
export function writePutOp(
  writer: Writer,
  key: ByteString,
  value: Uint8Array,
  lease: bigint,
  list = SUCCESS,
): void {
  const length = putBytes(key, value, lease);
  writer.uint(list).uint(fieldBytes(length)).uint(0x12).uint(length);
  writer.byteStringField(1, key).bytesField(2, value);
  if (lease !== 0n) writer.int64Field(3, lease);
}

/** Bytes that a put without a value takes as an element of a transaction's list. */
export function bindOpBytes(key: ByteString, lease: bigint): number {
  return fieldBytes(fieldBytes(bindBytes(key, lease)));
}

function bindBytes(key: ByteString, lease: bigint): number {
  return fieldBytes(key.length) + (lease === 0n ? 0 : 1 + int64Size(lease)) + 2;
}

/** A put that leaves the value as it is, as an element of the success list. etcd refuses it when the key is not there. */
export function writeBindOp(writer: Writer, key: ByteString, lease: bigint): void {
  const length = bindBytes(key, lease);
  writer.uint(0x12).uint(fieldBytes(length)).uint(0x12).uint(length);
  writer.byteStringField(1, key);
  if (lease !== 0n) writer.int64Field(3, lease);
  writer.uintField(5, 1);
}

/** A put that leaves value and lease as they are, as an element of the success list: the key gets a new revision. */
export function writeTouchOp(writer: Writer, key: ByteString): void {
  const length = fieldBytes(key.length) + 4;
  writer.uint(0x12).uint(fieldBytes(length)).uint(0x12).uint(length);
  writer.byteStringField(1, key).boolField(5, true).boolField(6, true);
}

/** A delete as an element of a list; `rangeEnd` as in a request, '' = the single key. */
export function writeDeleteOp(
  writer: Writer,
  key: ByteString,
  rangeEnd: ByteString,
  list = SUCCESS,
): void {
  const length = deleteBytes(key, rangeEnd);
  writer.uint(list).uint(fieldBytes(length)).uint(0x1a).uint(length);
  writer.byteStringField(1, key);
  if (rangeEnd !== '') writer.byteStringField(2, rangeEnd);
}

/**
 * The beginning of a transaction without compares as an element of the success list; `opsBytes` of elements of
 * its own success list are to follow.
 */
export function writeNestedTxnHead(writer: Writer, opsBytes: number): void {
  writer.uint(0x12).uint(fieldBytes(opsBytes)).uint(0x22).uint(opsBytes);
}

/** Bytes around the operations of a nested transaction. */
export function nestedTxnOverhead(opsBytes: number): number {
  return fieldBytes(fieldBytes(opsBytes)) - opsBytes;
}

/** The compare `value(key) == value` of a TxnRequest. */
export function writeValueCompare(writer: Writer, key: ByteString, value: Uint8Array): void {
  const length = 4 + fieldBytes(key.length) + fieldBytes(value.length);
  writer.uint(0x0a).uint(length).uintField(1, 0).uintField(2, 3);
  writer.byteStringField(3, key).bytesField(7, value);
}

/** The compare `version(key) == version` of a TxnRequest. */
export function writeVersionCompare(writer: Writer, key: ByteString, version: number): void {
  writeCompare(writer, key, VERSION, version);
}

/** The compare `create_revision(key) == revision` of a TxnRequest; 0 = the key does not exist. */
export function writeCreateCompare(writer: Writer, key: ByteString, revision: number): void {
  writeCompare(writer, key, CREATE, revision);
}

const VERSION = { target: 0, field: 4 };
const CREATE = { target: 1, field: 5 };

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

/** Bytes of an operation behind writeGuardHead, itself included, as an element of a transaction's list. */
export function guardedOpBytes(
  key: ByteString,
  leases: readonly bigint[],
  opBytes: number,
): number {
  return fieldBytes(fieldBytes(guardBytes(key, leases) + opBytes));
}

/**
 * Writes the head of a success-list element that runs an operation only if the key is bound to one of `leases`; 0n =
 * bound to none, or absent. The operation must follow as a FAILURE element of `opBytes`, since the compares ask whether
 * the key is bound to another lease.
 */
export function writeGuardHead(
  writer: Writer,
  key: ByteString,
  leases: readonly bigint[],
  opBytes: number,
): void {
  const length = guardBytes(key, leases) + opBytes;
  writer.uint(0x12).uint(fieldBytes(length)).uint(0x22).uint(length);
  for (const lease of leases) {
    writer.uint(0x0a).uint(leaseCompareBytes(key, lease)).uintField(1, 3).uintField(2, 4);
    writer.byteStringField(3, key).int64Field(8, lease);
  }
}

function guardBytes(key: ByteString, leases: readonly bigint[]): number {
  return leases.reduce((sum, lease) => sum + fieldBytes(leaseCompareBytes(key, lease)), 0);
}

function leaseCompareBytes(key: ByteString, lease: bigint): number {
  return 4 + fieldBytes(key.length) + 1 + int64Size(lease);
}
