import { etcdError } from '../errors.ts';
import type { Input } from '../wire/codec.ts';
import {
  type Compare,
  CompareResult,
  CompareTarget,
  type DeleteRangeRequest,
  type DeleteRangeResponse,
  type KeyValue,
  type PutRequest,
  type PutResponse,
  type RangeRequest,
  type RequestOp,
  type ResponseOp,
  type TxnRequest,
  type TxnResponse,
} from '../wire/kv.ts';
import type { Lease } from '../wire/lease.ts';
import { order, range } from './range.ts';
import { NO_KEY_VALUE, type Store } from './store.ts';

/** By Compare.CompareTarget. */
const COMPARED_FIELDS = ['version', 'createRevision', 'modRevision', 'value', 'lease'] as const;

/**
 * The changes of one request, which share a revision: etcdserver/txn/txn.go. If a method throws,
 * the caller discards `store`.
 */
export class Transaction {
  store: Store;
  /** Compares and checks see none of the request's own changes, even in a nested transaction. */
  readonly #before: Store;
  readonly #leases: ReadonlyMap<bigint, Lease>;
  #changes = 0;

  constructor(store: Store, leases: ReadonlyMap<bigint, Lease>) {
    this.store = store;
    this.#before = store;
    this.#leases = leases;
  }

  put(request: PutRequest): Input<typeof PutResponse> {
    const { key, ignoreValue, ignoreLease } = request;
    this.#requireLease(request.lease);
    const previous = this.store.get(key);
    if ((ignoreValue || ignoreLease) && previous === undefined) throw etcdError('keyNotFound');
    const revision = this.#before.revision + 1;
    const { createRevision, version, value, lease } = previous ?? NO_KEY_VALUE;
    const kv = {
      key,
      createRevision: createRevision || revision,
      modRevision: revision,
      version: version + 1,
      value: ignoreValue ? value : request.value,
      lease: ignoreLease ? lease : request.lease,
    };
    this.#append([kv], false);
    return { header: { revision }, prevKv: request.prevKv ? previous : undefined };
  }

  deleteRange(request: DeleteRangeRequest): Input<typeof DeleteRangeResponse> {
    const deleted = this.store.range(request);
    this.deleteKeys(deleted.map(({ key }) => key));
    const header = { revision: this.store.revision };
    return { header, deleted: deleted.length, prevKvs: request.prevKv ? deleted : [] };
  }

  deleteKeys(keys: readonly string[]): void {
    const tombstones = keys.map(key => ({ ...NO_KEY_VALUE, key }));
    this.#append(tombstones, true);
  }

  txn(request: TxnRequest): TxnResponse {
    return { ...this.#runBranch(request), header: { revision: this.store.revision } };
  }

  #runBranch({ compare, success, failure }: TxnRequest): TxnResponse {
    const succeeded = compare.every(each => holds(each, this.#before));
    const responses = (succeeded ? success : failure).map(op => this.#run(op));
    return { header: {}, succeeded, responses };
  }

  #run({ range: read, put, deleteRange, txn }: RequestOp): ResponseOp {
    if (read !== undefined) {
      this.#checkRange(read);
      return { range: range(this.store, read) };
    }
    if (put !== undefined) {
      const needsKey = put.ignoreValue || put.ignoreLease;
      if (needsKey && this.#before.get(put.key) === undefined) throw etcdError('keyNotFound');
      return { put: this.put(put) };
    }
    if (deleteRange !== undefined) return { deleteRange: this.deleteRange(deleteRange) };
    return { txn: txn && this.#runBranch(txn) };
  }

  /** Unlike a range on its own, one in a transaction takes a negative revision literally. */
  #checkRange({ revision }: RangeRequest): void {
    if (revision > this.#before.revision) throw etcdError('futureRevision');
    if (revision !== 0 && revision < this.#before.compacted) throw etcdError('compacted');
  }

  #requireLease(id: bigint): void {
    if (id !== 0n && !this.#leases.has(id)) throw etcdError('leaseNotFound');
  }

  #append(kvs: readonly KeyValue[], isTombstone: boolean): void {
    const revision = this.#before.revision + 1;
    const rows = kvs.map(kv => ({ revision, sub: this.#changes++, isTombstone, kv }));
    this.store = this.store.append(rows);
  }
}

/** applyCompare. */
function holds(compare: Compare, store: Store): boolean {
  const kvs = store.range(compare);
  if (kvs.length > 0) return kvs.every(kv => holdsFor(compare, kv));
  return compare.target !== CompareTarget.Value && holdsFor(compare, NO_KEY_VALUE);
}

function holdsFor(compare: Compare, kv: KeyValue): boolean {
  const field = COMPARED_FIELDS[compare.target];
  const sign = field === undefined ? 0 : order(kv[field], compare[field]);
  switch (compare.result) {
    case CompareResult.Equal:
      return sign === 0;
    case CompareResult.Greater:
      return sign > 0;
    case CompareResult.Less:
      return sign < 0;
    case CompareResult.NotEqual:
      return sign !== 0;
    default:
      return true;
  }
}
