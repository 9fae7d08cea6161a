import { type ByteString, EMPTY_BYTES } from '../../../base/model/bytes.ts';
import type { Reader } from '../cursor.ts';
import type {
  Compare,
  CompareResult,
  CompareTarget,
  DeleteRangeRequest,
  PutRequest,
  RangeRequest,
  Request,
  RequestOp,
  TxnRequest,
} from '../types.ts';

/*
 * etcdserverpb (api rpc.proto)
 *
 *   PutRequest          1 key, 2 value, 3 lease, 4 prev_kv, 5 ignore_value, 6 ignore_lease
 *   DeleteRangeRequest  1 key, 2 range_end, 3 prev_kv
 *   RangeRequest        1 key, 2 range_end, 3 limit, 4 revision, ... 13
 *   TxnRequest          1 compare*, 2 success*, 3 failure*
 *   RequestOp           oneof 1 range, 2 put, 3 delete_range, 4 txn
 *   Compare 1 result, 2 target, 3 key, oneof 4 version 5 create 6 mod 7 value 8 lease, 64 range_end
 *   CompactionRequest   1 revision, 2 physical
 *
 * In all requests, a known field with the wrong wire type is skipped as unknown. 3.7 does the same
 * and keeps the field in the log. Members up to 3.6 reject such a request before it reaches the
 * log.
 */

const NO_KEY = '' as ByteString;

/** A transaction whose fields have not been decoded yet. */
interface PendingTxn {
  readonly reader: Reader;
  readonly compare: Compare[];
  readonly success: RequestOp[];
  readonly failure: RequestOp[];
}

export function decodePut(reader: Reader): PutRequest {
  let key = NO_KEY;
  let value = EMPTY_BYTES;
  let lease = 0n;
  let prevKv = false;
  let ignoreValue = false;
  let ignoreLease = false;
  while (!reader.done) {
    const tag = reader.tag();
    switch (tag) {
      case 0x0a:
        key = reader.byteString();
        break;
      case 0x12:
        value = reader.slice();
        break;
      case 0x18:
        lease = reader.int64();
        break;
      case 0x20:
        prevKv = reader.bool();
        break;
      case 0x28:
        ignoreValue = reader.bool();
        break;
      case 0x30:
        ignoreLease = reader.bool();
        break;
      default:
        reader.skip(tag);
    }
  }
  return { kind: 'put', key, value, lease, prevKv, ignoreValue, ignoreLease };
}

export function decodeDeleteRange(reader: Reader): DeleteRangeRequest {
  let key = NO_KEY;
  let rangeEnd = NO_KEY;
  let prevKv = false;
  while (!reader.done) {
    const tag = reader.tag();
    if (tag === 0x0a) key = reader.byteString();
    else if (tag === 0x12) rangeEnd = reader.byteString();
    else if (tag === 0x18) prevKv = reader.bool();
    else reader.skip(tag);
  }
  return { kind: 'delete-range', key, rangeEnd, prevKv };
}

/** Keeps only the fields that can affect an entry's outcome. */
export function decodeRange(reader: Reader): RangeRequest {
  let key = NO_KEY;
  let rangeEnd = NO_KEY;
  let revision = 0n;
  while (!reader.done) {
    const tag = reader.tag();
    if (tag === 0x0a) key = reader.byteString();
    else if (tag === 0x12) rangeEnd = reader.byteString();
    else if (tag === 0x20) revision = reader.int64();
    else reader.skip(tag);
  }
  return { kind: 'range', key, rangeEnd, revision };
}

/** Nested transactions are queued instead of decoded recursively: only the source's --max-txn-ops limits their depth. */
export function decodeTxn(outermost: Reader): TxnRequest {
  const pending: PendingTxn[] = [];
  const txn = queueTxn(outermost, pending);
  for (let next = pending.pop(); next !== undefined; next = pending.pop()) {
    const { reader, compare, success, failure } = next;
    while (!reader.done) {
      const tag = reader.tag();
      if (tag === 0x0a) compare.push(decodeCompare(reader.nested()));
      else if (tag === 0x12) success.push(decodeOp(reader.nested(), pending));
      else if (tag === 0x1a) failure.push(decodeOp(reader.nested(), pending));
      else reader.skip(tag);
    }
  }
  return txn;
}

/** Returns an empty transaction, which decodeTxn fills in. */
function queueTxn(reader: Reader, pending: PendingTxn[]): TxnRequest {
  const compare: Compare[] = [];
  const success: RequestOp[] = [];
  const failure: RequestOp[] = [];
  pending.push({ reader, compare, success, failure });
  return { kind: 'txn', compare, success, failure };
}

function decodeOp(reader: Reader, pending: PendingTxn[]): RequestOp {
  let op: RequestOp = { kind: 'none' };
  while (!reader.done) {
    const tag = reader.tag();
    if (tag === 0x0a) op = decodeRange(reader.nested());
    else if (tag === 0x12) op = decodePut(reader.nested());
    else if (tag === 0x1a) op = decodeDeleteRange(reader.nested());
    else if (tag === 0x22) op = queueTxn(reader.nested(), pending);
    else reader.skip(tag);
  }
  return op;
}

const RESULTS: readonly CompareResult[] = ['equal', 'greater', 'less', 'not-equal'];
const TARGETS: readonly CompareTarget[] = ['version', 'create', 'mod', 'value', 'lease'];

/** The oneof field that holds each target's operand (compareKV in etcd's apply). */
const OPERAND_FIELD = { version: 4, create: 5, mod: 6, value: 7, lease: 8, unknown: 0 } as const;

function decodeCompare(reader: Reader): Compare {
  let result = 0;
  let target = 0;
  let key = NO_KEY;
  let rangeEnd = NO_KEY;
  let operandField = 0;
  let operand = 0n;
  let bytes = EMPTY_BYTES;
  while (!reader.done) {
    const tag = reader.tag();
    switch (tag) {
      case 0x08:
        result = reader.int32();
        break;
      case 0x10:
        target = reader.int32();
        break;
      case 0x1a:
        key = reader.byteString();
        break;
      case 0x20:
      case 0x28:
      case 0x30:
      case 0x40:
        operandField = tag >>> 3;
        operand = reader.int64();
        break;
      case 0x3a:
        operandField = 7;
        bytes = reader.slice();
        break;
      case 0x202:
        rangeEnd = reader.byteString();
        break;
      default:
        reader.skip(tag);
    }
  }
  const targetName = TARGETS[target] ?? 'unknown';
  const hasOperand = OPERAND_FIELD[targetName] === operandField;
  return {
    result: RESULTS[result] ?? 'unknown',
    target: targetName,
    key,
    rangeEnd,
    number: hasOperand && targetName !== 'value' ? operand : 0n,
    value: hasOperand && targetName === 'value' ? bytes : EMPTY_BYTES,
  };
}

export function decodeCompaction(reader: Reader): Request {
  let revision = 0n;
  let physical = false;
  while (!reader.done) {
    const tag = reader.tag();
    if (tag === 0x08) revision = reader.int64();
    else if (tag === 0x10) physical = reader.bool();
    else reader.skip(tag);
  }
  return { kind: 'compaction', revision, physical };
}
