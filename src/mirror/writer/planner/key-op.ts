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
 * An operation that brings a destination key, or a range of keys, to its state at the source.
 *
 * `expectedLease` is set if the destination's own clients may write the same keys, as in a service
 * registry. It is the lease that the replicated key should have before the operation. A key that is
 * bound to another lease belongs to such a client, and is left alone.
 */
export type KeyOp =
  | {
      readonly kind: 'put';
      readonly value: Uint8Array;
      readonly lease: bigint;
      readonly expectedLease?: bigint;
    }
  | { readonly kind: 'delete'; readonly rangeEnd: ByteString; readonly expectedLease?: bigint };

/**
 * An operation in a transaction: a KeyOp, or `bind`, which changes a key's lease (0 for none) and
 * keeps its value.
 */
export type TxnOp = KeyOp | { readonly kind: 'bind'; readonly lease: bigint };

const DELETE_KEY: KeyOp = { kind: 'delete', rangeEnd: '' as ByteString };

export function deleteOf(expectedLease?: bigint): KeyOp {
  return expectedLease === undefined ? DELETE_KEY : { ...DELETE_KEY, expectedLease };
}

/** Per-operation share of the framing of nested transactions, rounded up. */
const NESTING_BYTES = 1;

/**
 * Returns the put that writes a source record to the destination, or a delete if there is no
 * record.
 *
 * @param liveLease maps the ID of a lease that no longer exists to 0n, and any other to itself
 */
export function opOf(record: KeyRecord | undefined, liveLease: (id: bigint) => bigint): KeyOp {
  if (record === undefined) return DELETE_KEY;
  return { kind: 'put', value: record.value, lease: liveLease(record.lease) };
}

/**
 * Returns the leases (0n for none) that the destination's key may have for the operation to apply,
 * or undefined if it is unconditional.
 */
export function ownedLeases(op: TxnOp): readonly bigint[] | undefined {
  if (op.kind === 'bind' || op.expectedLease === undefined) return undefined;
  if (op.kind === 'delete') return [op.expectedLease];
  return [...new Set([0n, op.expectedLease, op.lease])];
}

/**
 * Merges two operations on one key. The result is the second, with the `expectedLease` of the
 * first, because the destination never sees the state between them.
 */
export function mergeOps(before: KeyOp, op: KeyOp): KeyOp {
  return before.expectedLease === undefined || before.expectedLease === op.expectedLease
    ? op
    : { ...op, expectedLease: before.expectedLease };
}

export function opBytes(key: ByteString, op: TxnOp): number {
  const leases = ownedLeases(op);
  const bytes = unguardedBytes(key, op);
  return leases === undefined ? bytes : guardedOpBytes(key, leases, bytes);
}

/** Bytes of an operation without the compares that check who owns the key. */
export function unguardedBytes(key: ByteString, op: TxnOp): number {
  if (op.kind === 'put') return putOpBytes(key, op.value, op.lease);
  return op.kind === 'delete' ? deleteOpBytes(key, op.rangeEnd) : bindOpBytes(key, op.lease);
}

/** Returns true if this many operations, of this total size, fit into one transaction. */
export function fitsRequest(ops: number, bytes: number, { maxOps, maxBytes }: TxnLimits): boolean {
  return ops <= maxOps && bytes + NESTING_BYTES * ops <= maxBytes;
}

/** Splits operations into transactions that fit, preserving their order. */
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

/** Buffers operations until there are enough for a batch. */
export class OpBuffer {
  readonly #limits: TxnLimits;
  #ops = new Map<ByteString, KeyOp>();
  /** A key that is added twice is counted twice. */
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

  /**
   * Returns and clears the buffered operations. The last one may have pushed them over the limit of
   * a single transaction.
   */
  take(): { readonly ops: ReadonlyMap<ByteString, KeyOp>; readonly bytes: number } {
    const taken = { ops: this.#ops, bytes: this.#bytes };
    this.#ops = new Map();
    this.#bytes = 0;
    return taken;
  }
}
