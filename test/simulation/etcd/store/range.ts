import { etcdError } from '../errors.ts';
import type { Input } from '../wire/codec.ts';
import {
  type KeyValue,
  type RangeRequest,
  type RangeResponse,
  SORT_TARGETS,
  SortOrder,
} from '../wire/kv.ts';
import type { Store } from './store.ts';

/** executeRange in etcdserver/txn/txn.go. */
export function range(store: Store, request: RangeRequest): Input<typeof RangeResponse> {
  const { limit, sortOrder, countOnly, keysOnly } = request;
  const revision = request.revision > 0 ? request.revision : store.revision;
  if (revision > store.revision) throw etcdError('futureRevision');
  if (revision < store.compacted) throw etcdError('compacted');
  let kvs = store.range(request, revision);
  const count = kvs.length;
  if (countOnly) kvs = [];
  if (hasBounds(request)) kvs = kvs.filter(kv => isWithinBounds(kv, request));
  // With a sort target but no order, etcd applies the limit before it sorts.
  else if (limit > 0 && sortOrder === SortOrder.None) kvs = kvs.slice(0, limit + 1);
  sort(kvs, request);
  const more = limit > 0 && kvs.length > limit;
  if (more) kvs = kvs.slice(0, limit);
  if (keysOnly) kvs = kvs.map(kv => ({ ...kv, value: '' }));
  return { header: { revision: store.revision }, kvs, more, count };
}

export function order<T extends string | number | bigint>(a: T, b: T): number {
  return Number(a > b) - Number(a < b);
}

function hasBounds(request: RangeRequest): boolean {
  const { minModRevision, maxModRevision, minCreateRevision, maxCreateRevision } = request;
  return (minModRevision || maxModRevision || minCreateRevision || maxCreateRevision) !== 0;
}

function isWithinBounds({ modRevision, createRevision }: KeyValue, request: RangeRequest): boolean {
  return (
    modRevision >= request.minModRevision &&
    modRevision <= (request.maxModRevision || Infinity) &&
    createRevision >= request.minCreateRevision &&
    createRevision <= (request.maxCreateRevision || Infinity)
  );
}

function sort(kvs: KeyValue[], { sortOrder, sortTarget }: RangeRequest): void {
  const field = SORT_TARGETS[sortTarget] ?? 'key';
  const sign = sortOrder === SortOrder.Descend ? -1 : 1;
  if (field !== 'key' || sign < 0) kvs.sort((a, b) => sign * order(a[field], b[field]));
}
