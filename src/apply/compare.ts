import { compareBytes } from '../base/model/bytes.ts';
import type { KeyHead, KeyRecord, StateReader } from '../base/model/changes.ts';
import { isSingleKey, requestRange } from '../base/model/ranges.ts';
import type { Compare, TxnRequest } from '../etcd/wire/types.ts';

/** Only a compare of values needs the value. */
type ComparedRecord = KeyHead & Partial<Pick<KeyRecord, 'value'>>;

/**
 * True if a transaction takes its success branch: all its compares hold in the state before it
 * (applyCompares).
 */
export function comparesHold(txn: TxnRequest, state: StateReader): boolean {
  return txn.compare.every(compare => compareHolds(compare, state));
}

/**
 * Evaluates one compare (applyCompare). Every key in the range must satisfy it. If there is no key,
 * a VALUE compare is false regardless of its operator, and the other targets compare against zero.
 */
function compareHolds(compare: Compare, state: StateReader): boolean {
  if (isSingleKey(compare.rangeEnd)) {
    // Reading a value copies it out of the store.
    const { key, target } = compare;
    return recordHolds(compare, target === 'value' ? state.getKey(key) : state.getKeyHead(key));
  }
  const range = requestRange(compare.key, compare.rangeEnd);
  let found = false;
  if (range !== undefined) {
    for (const [, record] of state.scanKeys(range.start, range.end)) {
      found = true;
      if (!recordHolds(compare, record)) return false;
    }
  }
  return found || recordHolds(compare, undefined);
}

function recordHolds(compare: Compare, record: ComparedRecord | undefined): boolean {
  if (compare.target === 'value' && record === undefined) return false;
  return resultHolds(compare, compareRecord(compare, record));
}

/**
 * Compares the record with the operand and returns the sign (compareKV). An unknown target counts
 * as equal.
 */
function compareRecord(compare: Compare, record: ComparedRecord | undefined): number {
  switch (compare.target) {
    case 'version':
      return sign(BigInt(record?.version ?? 0), compare.number);
    case 'create':
      return sign(BigInt(record?.createRevision ?? 0), compare.number);
    case 'mod':
      return sign(BigInt(record?.modRevision ?? 0), compare.number);
    case 'lease':
      return sign(record?.lease ?? 0n, compare.number);
    case 'value':
      return record?.value === undefined ? 0 : compareBytes(record.value, compare.value);
    case 'unknown':
      return 0;
  }
}

function sign(a: bigint, b: bigint): number {
  if (a === b) return 0;
  return a < b ? -1 : 1;
}

/** An unknown operator evaluates to true. */
function resultHolds({ result }: Compare, order: number): boolean {
  switch (result) {
    case 'equal':
      return order === 0;
    case 'not-equal':
      return order !== 0;
    case 'greater':
      return order > 0;
    case 'less':
      return order < 0;
    case 'unknown':
      return true;
  }
}
