import type { ByteString } from '../../../base/model/bytes.ts';
import type { KeyRecord } from '../../../base/model/changes.ts';
import type { TxnLimits } from '../../../config/txn-limits.ts';
import {
  bindOpBytes,
  deleteOpBytes,
  guardedOpBytes,
  putOpBytes,
} from '../../../etcd/wire/txn-encode.ts';

/**
 * An operation that brings a key, or the keys of a range, to their state at the source.
 *
 * `was` is set where others may have keys of the same names: the lease that our key has at the destination before the
 * operation, as far as we know. A key that is bound to another lease is somebody else's, and left alone.
 */
export type KeyOp =
  | {
      readonly kind: 'put';
      readonly value: Uint8Array;
      readonly lease: bigint;
      readonly was?: bigint;
    }
  | { readonly kind: 'delete'; readonly rangeEnd: ByteString; readonly was?: bigint };

/** An operation of a transaction: a KeyOp, or `bind`, which gives a key another lease (0 = none) and keeps its value. */
export type TxnOp = KeyOp | { readonly kind: 'bind'; readonly lease: bigint };

const DELETE_KEY: KeyOp = { kind: 'delete', rangeEnd: '' as ByteString };

/** @param was see KeyOp */
export function deleteOf(was?: bigint): KeyOp {
  return was === undefined ? DELETE_KEY : { ...DELETE_KEY, was };
}

/** Framing of nested transactions, spread over their operations, rounded up. */
const NESTING_BYTES = 1;

/**
 * Returns the operation that gives a key the source's record at the destination; a delete when there is no record.
 *
 * @param liveLease see liveLeases
 */
export function opOf(record: KeyRecord | undefined, liveLease: (id: bigint) => bigint): KeyOp {
  if (record === undefined) return DELETE_KEY;
  return { kind: 'put', value: record.value, lease: liveLease(record.lease) };
}

/** The leases under which a key at the destination counts as ours; undefined = it is ours whatever its lease. */
export function leasesOfOurs(op: TxnOp): readonly bigint[] | undefined {
  if (op.kind === 'bind' || op.was === undefined) return undefined;
  if (op.kind === 'delete') return [op.was];
  return [...new Set([0n, op.was, op.lease])];
}

/** Merges two operations on a key into one: the second, with the `was` of the first. */
export function inPlaceOf(before: KeyOp, op: KeyOp): KeyOp {
  return before.was === undefined || before.was === op.was ? op : { ...op, was: before.was };
}

export function opBytes(key: ByteString, op: TxnOp): number {
  const leases = leasesOfOurs(op);
  const bytes = plainBytes(key, op);
  return leases === undefined ? bytes : guardedOpBytes(key, leases, bytes);
}

/** Bytes of an operation without the compares that check who owns the key. */
export function plainBytes(key: ByteString, op: TxnOp): number {
  if (op.kind === 'put') return putOpBytes(key, op.value, op.lease);
  return op.kind === 'delete' ? deleteOpBytes(key, op.rangeEnd) : bindOpBytes(key, op.lease);
}

/** Returns true when so many operations of so many bytes fit into one transaction. */
export function fitsRequest(ops: number, bytes: number, { maxOps, maxBytes }: TxnLimits): boolean {
  return ops <= maxOps && bytes + NESTING_BYTES * ops <= maxBytes;
}

/** Cuts operations into transactions that fit, in order. */
export function splitOps(
  ops: ReadonlyMap<ByteString, KeyOp>,
  limits: TxnLimits,
): ReadonlyMap<ByteString, KeyOp>[] {
  const parts: Map<ByteString, KeyOp>[] = [];
  let part = new Map<ByteString, KeyOp>();
  let bytes = 0;
  for (const [key, op] of ops) {
    const size = opBytes(key, op) + NESTING_BYTES;
    if (part.size > 0 && (part.size >= limits.maxOps || bytes + size > limits.maxBytes)) {
      parts.push(part);
      part = new Map();
      bytes = 0;
    }
    part.set(key, op);
    bytes += size;
  }
  if (part.size > 0) parts.push(part);
  return parts;
}

/** Gathers operations until they are worth a transaction. */
export class OpBuffer {
  readonly #limits: TxnLimits;
  #ops = new Map<ByteString, KeyOp>();
  /** A key that comes twice counts twice. */
  #bytes = 0;

  constructor(limits: TxnLimits) {
    this.#limits = limits;
  }

  get isEmpty(): boolean {
    return this.#ops.size === 0;
  }

  get isFull(): boolean {
    return this.#ops.size >= this.#limits.batchOps || this.#bytes >= this.#limits.batchBytes;
  }

  add(key: ByteString, op: KeyOp): void {
    this.#ops.set(key, op);
    this.#bytes += opBytes(key, op);
  }

  /** Hands over what was gathered; the last one may be too large for a single transaction. */
  take(): { readonly ops: ReadonlyMap<ByteString, KeyOp>; readonly bytes: number } {
    const taken = { ops: this.#ops, bytes: this.#bytes };
    this.#ops = new Map();
    this.#bytes = 0;
    return taken;
  }
}
