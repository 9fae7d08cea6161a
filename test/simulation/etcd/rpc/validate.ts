import { etcdError } from '../errors.ts';
import { contains, FROM_KEY, type KeyRange } from '../store/store.ts';
import {
  type PutRequest,
  type RangeRequest,
  type RequestOp,
  SORT_TARGETS,
  SortOrder,
  type TxnRequest,
} from '../wire/kv.ts';

/* The checks that a member makes before it proposes or serves a request: v3rpc/key.go. */

const MAX_TXN_OPS = 128;

interface Writes {
  readonly puts: Set<string>;
  readonly deletes: KeyRange[];
}

export function validateKey({ key }: { readonly key: string }): void {
  if (key === '') throw etcdError('emptyKey');
}

export function validateRange(request: RangeRequest): void {
  validateKey(request);
  const isKnownOrder = Object.values<number>(SortOrder).includes(request.sortOrder);
  if (!isKnownOrder || SORT_TARGETS[request.sortTarget] === undefined)
    throw etcdError('invalidSortOption');
}

export function validatePut(request: PutRequest): void {
  validateKey(request);
  if (request.ignoreValue && request.value !== '') throw etcdError('valueProvided');
  if (request.ignoreLease && request.lease !== 0n) throw etcdError('leaseProvided');
}

export function validateTxn(request: TxnRequest): void {
  validateOps(request, MAX_TXN_OPS);
  distinctWrites(request.success);
  distinctWrites(request.failure);
}

function validateOps({ compare, success, failure }: TxnRequest, maxOps: number): void {
  const count = Math.max(compare.length, success.length, failure.length);
  if (count > maxOps) throw etcdError('tooManyOps');
  for (const each of compare) validateKey(each);
  for (const { range, put, deleteRange, txn } of [...success, ...failure]) {
    if (range !== undefined) validateRange(range);
    else if (put !== undefined) validatePut(put);
    else if (deleteRange !== undefined) validateKey(deleteRange);
    else if (txn !== undefined) validateOps(txn, maxOps - count);
    else throw etcdError('keyNotFound');
  }
}

/** checkIntervals. It takes FROM_KEY literally, so an open-ended delete conflicts with no put. */
function distinctWrites(ops: readonly RequestOp[]): Writes {
  const puts = new Set<string>();
  const deletes: KeyRange[] = ops
    .flatMap(({ deleteRange }) => deleteRange ?? [])
    .filter(({ rangeEnd }) => rangeEnd !== FROM_KEY);
  const addPut = (key: string): void => {
    if (puts.has(key) || deletes.some(range => contains(range, key)))
      throw etcdError('duplicateKey');
    puts.add(key);
  };
  for (const { success, failure } of ops.flatMap(({ txn }) => txn ?? [])) {
    const branches = [distinctWrites(success), distinctWrites(failure)];
    for (const key of new Set(branches.flatMap(branch => [...branch.puts]))) addPut(key);
    deletes.push(...branches.flatMap(branch => branch.deletes));
  }
  for (const { put } of ops) if (put !== undefined) addPut(put.key);
  return { puts, deletes };
}
