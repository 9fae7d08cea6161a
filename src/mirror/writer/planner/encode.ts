import type { ByteString } from '../../../base/model/bytes.ts';
import type { TxnLimits } from '../../../config/txn-limits.ts';
import type { Fence } from '../../../etcd/client/write-gate.ts';
import { Writer } from '../../../etcd/wire/cursor.ts';
import {
  FAILURE,
  nestedTxnOverhead,
  SUCCESS,
  writeBindOp,
  writeCreateCompare,
  writeDeleteOp,
  writeGuardHead,
  writeNestedTxnHead,
  writePutOp,
  writeValueCompare,
  writeVersionCompare,
} from '../../../etcd/wire/txn-encode.ts';
import { opBytes, ownedLeases, type TxnOp, unguardedBytes } from './key-op.ts';

interface GuardedTxn {
  readonly checkpointKey: ByteString;
  /**
   * The transaction applies only if the checkpoint key has this version; 0 means that it does not
   * exist.
   */
  readonly guardVersion: number;
  /** With --ha: the transaction also requires that this key was created at this revision. */
  readonly fence?: Fence | undefined;
  /** The value that the checkpoint key must also have; undefined if the version implies it. */
  readonly guardValue?: Uint8Array | undefined;
  readonly checkpoint: Uint8Array;
  readonly ops: ReadonlyMap<ByteString, TxnOp>;
}

/**
 * Encodes a batch as a Txn request with three parts: the guard, the operations, and a put of the
 * checkpoint key, which records replication's progress. The guard compares that key with what the
 * previous batch left, so that a batch applies at most once and in order. Operations that exceed
 * etcd's --max-txn-ops are spread over nested transactions.
 */
export function encodeTxn(txn: GuardedTxn, limits: TxnLimits): Uint8Array {
  const { checkpointKey, guardVersion, guardValue, fence, checkpoint, ops } = txn;
  const lists = groupOps(ops, limits.childOps);
  // Allocate once: growing the buffer would copy the request several times.
  const writer = new Writer(maxRequestSize(txn, lists));
  writeVersionCompare(writer, checkpointKey, guardVersion);
  if (guardValue !== undefined) writeValueCompare(writer, checkpointKey, guardValue);
  if (fence !== undefined) writeCreateCompare(writer, fence.key, fence.createRevision);
  const isNested = ops.size > (lists[0]?.ops ?? 0);
  let list = 0;
  let left = 0;
  for (const [key, op] of ops) {
    if (isNested && left === 0) {
      const next = lists[list] as OpList;
      writeNestedTxnHead(writer, next.bytes);
      left = next.ops;
      list += 1;
    }
    writeOp(writer, key, op);
    left -= 1;
  }
  writePutOp(writer, checkpointKey, checkpoint, 0n);
  return writer.take();
}

/** Consecutive operations that share one nested transaction: their number and encoded size. */
interface OpList {
  readonly ops: number;
  readonly bytes: number;
}

/**
 * Distributes the operations over nested transactions of `childOps` each, or none if that is 0. A
 * single list is written without nesting.
 */
function groupOps(ops: GuardedTxn['ops'], childOps: number): OpList[] {
  const maxOps = childOps === 0 ? Number.POSITIVE_INFINITY : childOps;
  const lists: OpList[] = [];
  let count = 0;
  let bytes = 0;
  for (const [key, op] of ops) {
    count += 1;
    bytes += opBytes(key, op);
    if (count < maxOps) continue;
    lists.push({ ops: count, bytes });
    count = 0;
    bytes = 0;
  }
  if (count > 0) lists.push({ ops: count, bytes });
  return lists;
}

/** An upper bound on the size of the request. */
function maxRequestSize(txn: GuardedTxn, lists: readonly OpList[]): number {
  const { checkpointKey, checkpoint, guardValue, fence } = txn;
  const keys = 3 * checkpointKey.length + (fence?.key.length ?? 0);
  const envelope = keys + checkpoint.length + (guardValue?.length ?? 0);
  const opsBytes = lists.reduce((sum, { bytes }) => sum + bytes + nestedTxnOverhead(bytes), 0);
  return envelope + opsBytes + FIELDS_BYTES;
}

/** Covers the protobuf tags and lengths of the guard and checkpoint, with room to spare. */
const FIELDS_BYTES = 128;

function writeOp(writer: Writer, key: ByteString, op: TxnOp): void {
  // An operation that applies only while its key has one of `leases` goes into a nested
  // transaction. Compares can only be combined with AND, so it tests that the lease is none of
  // them, and the operation is in its failure branch.
  const leases = ownedLeases(op);
  if (leases !== undefined) writeGuardHead(writer, key, leases, unguardedBytes(key, op));
  const list = leases === undefined ? SUCCESS : FAILURE;
  if (op.kind === 'put') writePutOp(writer, key, op.value, op.lease, list);
  else if (op.kind === 'delete') writeDeleteOp(writer, key, op.rangeEnd, list);
  else writeBindOp(writer, key, op.lease);
}
